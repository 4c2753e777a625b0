package promise

import (
	"net/netip"
	"testing"
)

// started returns a voter that has finished its startup wait, and the time at which it did.
func started(name string) (*Voter, Instant) {
	v, now := NewVoter(name, 1, 1, lan, lan.Lease), Instant(1).Add(lan.PromiseDuration(lan.Lease))
	v.Step(now, LogConfigured{1})
	v.Step(now, Tick{})
	return v, now
}

// talk gives a client an event and then all responses that result.
func talk(now Instant, m *Client, v *Voter, ev ClientEvent, more ...*Voter) {
	for _, action := range m.Step(now, ev) {
		ask, _ := action.(SendRequest)
		for _, to := range append(more, v) {
			if to.name != ask.To {
				continue
			}
			for _, answer := range to.Step(now, ask.Request) {
				if a, ok := answer.(RenewResponse); ok && a.LeaseID == m.id {
					talk(now, m, v, a, more...)
				}
			}
		}
	}
}

// A client that has lost its lease starts new sessions, which releases everything. A host without a fence may still be
// serving at that point.
func TestNothingIsReleasedBeforeItIsRemoved(t *testing.T) {
	v, now := started("n1")
	holder, next := NewClient(7, 0, lan), NewClient(8, 0, lan)
	for rank, m := range []*Client{holder, next} {
		talk(now, m, v, VotersCommitted{1, []string{"n1"}})
		talk(now, m, v, Want{Address: x1, Generation: 1, Rank: rank})
	}
	talk(now, holder, v, Suspended{})
	if v.Owner(x1) != 7 {
		t.Error("somebody else gets the address while the host removes it")
	}
	talk(now, holder, v, Removed{x1})
	if v.Owner(x1) != 8 {
		t.Error("the address is off the host, and nobody else gets it")
	}
}

// A successor acquired a new address first. It yields to the chosen node only as long as it has not served the address.
func TestUnusedAddressGoesToTheChosenOne(t *testing.T) {
	for _, used := range []bool{false, true} {
		v, now := started("n1")
		chosen, next := NewClient(7, 0, lan), NewClient(8, 0, lan)
		talk(now, next, v, VotersCommitted{1, []string{"n1"}})
		talk(now, next, v, Want{Address: x1, Generation: 1, Rank: 1})
		if used {
			talk(now, next, v, Used{[]netip.Addr{x1}})
		}
		talk(now, chosen, v, VotersCommitted{1, []string{"n1"}})
		talk(now, chosen, v, Want{Address: x1, Generation: 1, Rank: Chosen})
		now = now.Add(lan.Renew)
		talk(now, next, v, Tick{})
		talk(now, next, v, Removed{x1})
		if got, want := v.Owner(x1), map[bool]LeaseID{false: 7, true: 8}[used]; got != want {
			t.Errorf("used %t: %d has the address, not %d", used, got, want)
		}
	}
}

// A resumed client does not want an address that its predecessor was waiting for. If it were granted that address
// later, nobody would serve it.
func TestResumedMemberWaitsForNothing(t *testing.T) {
	v, now := started("n1")
	holder, second, third := NewClient(7, 0, lan), NewClient(8, 0, lan), NewClient(9, 0, lan)
	for rank, m := range []*Client{holder, second, third} {
		talk(now, m, v, VotersCommitted{1, []string{"n1"}})
		talk(now, m, v, Want{Address: x1, Generation: 1, Rank: rank})
	}
	second = ResumeClient(lan, second.State())
	second.Keep(func(netip.Addr) bool { return false })
	talk(now, second, v, Tick{})
	talk(now, second, v, Want{Address: x1, Generation: 1, Rank: None})
	talk(now, holder, v, Want{Address: x1, Generation: 1, Rank: None})
	talk(now, holder, v, Removed{x1})
	if got := v.Owner(x1); got != 9 {
		t.Errorf("%d has the address, not 9", got)
	}
}

// A virtual machine is paused while the voters change. Its clock stands still, so only a voter can tell it that the
// grants of the previous configuration have expired.
func TestEarlierVotersPromisesEndWithTheSession(t *testing.T) {
	v, now := started("n1")
	m := NewClient(7, 0, lan)
	talk(now, m, v, VotersCommitted{1, []string{"n1"}})
	talk(now, m, v, Want{Address: x1, Generation: 1})
	ended := v.Step(now.Add(lan.PromiseDuration(lan.Lease)), Tick{})
	m.Step(now, VotersCommitted{2, []string{"n1", "n2"}})
	if !m.addresses[x1].held {
		t.Fatal("the change of the voters interrupts the address")
	}
	for _, action := range ended {
		if a, ok := action.(RenewResponse); ok {
			m.Step(now, a)
		}
	}
	if m.addresses[x1].held {
		t.Error("the member keeps an address that somebody else may have")
	}
}

// With a thousand groups, each client wants only some addresses. The others must cause no traffic.
func TestVotersHearOnlyOfWhatIsWanted(t *testing.T) {
	m := NewClient(7, 0, lan)
	m.Step(1, VotersCommitted{1, []string{"n1"}})
	for _, rank := range []int{None, Leave, None} {
		if actions := m.Step(1, Want{Address: x1, Generation: 1, Rank: rank}); len(actions) > 0 {
			t.Errorf("rank %d: %+v", rank, actions)
		}
	}
	m.Step(1, Want{Address: x1, Generation: 1, Rank: 1})
	m.Step(1, Want{Address: x1, Generation: 1, Rank: Leave})
	if actions := m.Step(1, Want{Address: x1, Generation: 2, Rank: None}); len(actions) > 0 {
		t.Errorf("the voters are told twice that it does not want the address: %+v", actions)
	}
}

// Host n3 was removed without learning of it, and another host now votes under its name. Clients that lag behind the
// log still send requests to the old one.
func TestRemovedVoterPromisesNothing(t *testing.T) {
	names, answering := []string{"n1", "n2", "n3"}, 0
	for i, known := range []uint64{3, 1} { // to the n3 that a member asks. It also reaches one of the others
		other, now := started(names[i])
		n3, _ := started("n3")
		other.Step(now, LogConfigured{3})
		n3.Step(now, LogConfigured{known})
		m := NewClient(LeaseID(i+1), 0, lan)
		talk(now, m, other, VotersCommitted{3, names}, n3)
		talk(now, m, other, Want{Address: x1, Generation: 1, Rank: i}, n3)
		if m.addresses[x1].held {
			answering++
		}
	}
	if answering != 1 {
		t.Errorf("%d members answer for the address", answering)
	}
}

// A voter shortens a lease until its disk has the longer one. That must not look like a long round trip.
func TestShortenedLeaseDoesNotDistortTheRoundTrip(t *testing.T) {
	v, now := started("n1")
	m, longer := NewClient(7, 0, lan), lan
	talk(now, m, v, VotersCommitted{1, []string{"n1"}})
	longer.Lease *= 2
	talk(now.Add(lan.Renew), m, v, TimingChanged{longer})
	if takes := m.RoundTrip("n1"); takes != 0 {
		t.Errorf("answers that come at once take %v", takes)
	}
}
