package promise

import (
	"net/netip"
	"testing"
)

// started returns a voter that promises addresses, and when it began to.
func started(name string) (*Voter, Instant) {
	v, now := NewVoter(name, 1, 1, lan, lan.Lease), Instant(1).Add(lan.PromiseDuration(lan.Lease))
	v.Step(now, LogConfigured{1})
	v.Step(now, Tick{})
	return v, now
}

// talk has a member handle an event, and everything that the voters answer.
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

// A member that lost its promises begins anew, which gives everything back. A host without a fence may still answer then.
func TestNothingIsGivenBackBeforeItIsRemoved(t *testing.T) {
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

// The next in line got a new address first. While it has not answered for it, the chosen one gets it, and afterwards nobody does.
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

// A process goes on with the run of the one before, which waited for an address. The next process does not want it. It must not
// get it when the holder gives it up, for nobody would answer.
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

// A virtual machine is paused while the voters change. Its clock stands still. So it learns from a voter, not by its clock, that
// what the earlier voters promised is over.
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

// With a thousand groups, each member wants only some of the addresses. What it does not want costs nobody a datagram.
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

// The host n3 was removed, lives on, and does not know that. Another host votes under its name. Members that are behind in the log
// still ask the former one.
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

// A voter shortens a lease until its disk has the longer one. A member that took that for a late answer asked for a longer one still.
func TestShortenedLeaseIsNoLateAnswer(t *testing.T) {
	v, now := started("n1")
	m, longer := NewClient(7, 0, lan), lan
	talk(now, m, v, VotersCommitted{1, []string{"n1"}})
	longer.Lease *= 2
	talk(now.Add(lan.Renew), m, v, TimingChanged{longer})
	if takes := m.RoundTrip("n1"); takes != 0 {
		t.Errorf("answers that come at once take %v", takes)
	}
}
