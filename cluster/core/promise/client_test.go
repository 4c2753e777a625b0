package promise

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// started returns a voter that has finished its startup wait, and the time at which it did.
func started(name string) (*Voter, uptime.Instant) {
	v := NewVoter(name, 1, 1, fast, fast.Lease)
	now := uptime.Instant(1).Add(fast.PromiseDuration(fast.Lease))
	v.Step(now, LogConfigured{1})
	v.Step(now, Tick{})
	return v, now
}

// exchange gives a client an event, and then delivers its requests and their responses until none is left.
func exchange(now uptime.Instant, c *Client, voter *Voter, event ClientEvent, moreVoters ...*Voter) {
	deliver(now, c, c.Step(now, event), voter, moreVoters...)
}

// deliver is like exchange, but begins with actions that the client has already returned.
func deliver(now uptime.Instant, c *Client, actions []ClientAction, voter *Voter, moreVoters ...*Voter) {
	for _, action := range actions {
		send, _ := action.(SendRequest)
		for _, v := range append(moreVoters, voter) {
			if v.name != send.To {
				continue
			}
			for _, result := range v.Step(now, send.Request) {
				if response, ok := result.(RenewResponse); ok && response.LeaseID == c.id {
					exchange(now, c, voter, response, moreVoters...)
				}
			}
		}
	}
}

// A client that has lost its lease starts new sessions, which releases everything. A host without a fence may still be
// serving at that point.
func TestNothingIsReleasedBeforeItIsRemoved(t *testing.T) {
	v, now := started("n1")
	holder, next := NewClient(7, 0, fast), NewClient(8, 0, fast)
	for rank, m := range []*Client{holder, next} {
		exchange(now, m, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, m, v, Want{Address: x1, Generation: 1, Rank: rank})
	}
	exchange(now, holder, v, Suspended{})
	if v.Owner(x1) != 7 {
		t.Error("the address was granted to the successor while the holder was still removing it")
	}
	exchange(now, holder, v, Removed{x1})
	if v.Owner(x1) != 8 {
		t.Error("the address has been removed, but was not granted to the successor")
	}
}

// A will frees the address at once. A renewal that it has overtaken does not take the address back, even after a lease.
func TestWill(t *testing.T) {
	v, now := started("n1")
	holder, next := NewClient(7, 0, fast), NewClient(8, 0, fast)
	for rank, m := range []*Client{holder, next} {
		exchange(now, m, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, m, v, Want{Address: x1, Generation: 1, Rank: rank})
	}
	late := holder.Step(now.Add(fast.Renew), Tick{})[0].(SendRequest).Request
	for range 10 {
		for _, request := range []RenewRequest{Will(7, 1, fast.Lease), late} {
			v.Step(now, request)
			if v.Owner(x1) != 8 {
				t.Fatalf("after %+v, the address is granted to client %d", request, v.Owner(x1))
			}
		}
		now = now.Add(fast.Renew)
		exchange(now, next, v, Tick{})
		v.Step(now, Tick{})
	}
}

// Clients wait from the release until the successor has its grant, so a lost release must not cost half a renewal interval.
func TestLostReleaseIsRepeatedSoon(t *testing.T) {
	v, now := started("n1")
	holder := NewClient(7, 0, fast)
	exchange(now, holder, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, holder, v, Want{Address: x1, Generation: 1, Rank: Chosen})
	now = now.Add(fast.Renew)
	exchange(now, holder, v, Want{Address: x1, Generation: 1, Rank: None})
	holder.Step(now, Removed{x1})
	if wait := holder.Deadline().Sub(now); wait > fast.Renew/10 {
		t.Errorf("the release is repeated after %v", wait)
	}
	repeats := 0
	for ; holder.Deadline().Sub(now) < fast.Renew; repeats++ {
		holder.Step(holder.Deadline(), Tick{})
	}
	if repeats > 8 {
		t.Errorf("a voter that does not respond got %d requests within one renewal interval", repeats)
	}
}

// A quorum has acknowledged a release, but the third voter has missed it. The client is settled when that voter has
// acknowledged it too, or after one lease. That limit also applies to the long lease of a restart-hold.
func TestSettledAwaitsEveryVoter(t *testing.T) {
	for _, returns := range []bool{true, false} {
		n1, now := started("n1")
		n2, _ := started("n2")
		n3, _ := started("n3")
		holder := NewClient(7, 0, fast)
		exchange(now, holder, n1, VotersCommitted{1, []string{"n1", "n2", "n3"}}, n2, n3)
		exchange(now, holder, n1, Want{Address: x1, Generation: 1, Rank: Chosen}, n2, n3)
		for _, p := range holder.peers {
			p.expiry = now.Add(time.Minute)
		}
		exchange(now, holder, n1, Want{Address: x1, Generation: 1, Rank: None}, n2)
		exchange(now, holder, n1, Removed{x1}, n2)
		if holder.Settled(now) {
			t.Fatal("settled, although n3 still grants the address")
		}
		if returns {
			now = now.Add(fast.Renew)
			exchange(now, holder, n1, Tick{}, n2, n3)
		} else {
			exchange(now.Add(fast.Lease/2), holder, n1, Tick{}, n2)
			now = now.Add(fast.Lease)
		}
		if !holder.Settled(now) {
			t.Errorf("not settled; n3 has returned: %t", returns)
		}
	}
}

// A successor acquired a new address first. It yields to the chosen node only as long as it has not served the address.
func TestUnusedAddressGoesToTheChosenNode(t *testing.T) {
	for _, used := range []bool{false, true} {
		v, now := started("n1")
		chosen, next := NewClient(7, 0, fast), NewClient(8, 0, fast)
		exchange(now, next, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, next, v, Want{Address: x1, Generation: 1, Rank: 1})
		if used {
			exchange(now, next, v, Used{[]netip.Addr{x1}})
		}
		exchange(now, chosen, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, chosen, v, Want{Address: x1, Generation: 1, Rank: Chosen})
		now = now.Add(fast.Renew)
		exchange(now, next, v, Tick{})
		exchange(now, next, v, Removed{x1})
		if got, want := v.Owner(x1), map[bool]LeaseID{false: 7, true: 8}[used]; got != want {
			t.Errorf("used %t: the owner is %d, want %d", used, got, want)
		}
	}
}

// A holder that yields keeps its address until some other client claims it, at whatever rank.
func TestYieldingHolderWaitsForAClaimant(t *testing.T) {
	v, now := started("n1")
	holder, next := NewClient(7, 0, fast), NewClient(8, 0, fast)
	renew := func() {
		now = now.Add(fast.Renew)
		exchange(now, holder, v, Tick{})
		exchange(now, holder, v, Removed{x1}) // has an effect only if the address has been revoked
	}
	exchange(now, holder, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, holder, v, Want{Address: x1, Generation: 2, Rank: Chosen})
	exchange(now, holder, v, Want{Address: x1, Generation: 2, Rank: Leave, Yield: true})
	renew()
	if v.Owner(x1) != 7 {
		t.Error("the holder released the address although no other client claims it")
	}
	exchange(now, next, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, next, v, Want{Address: x1, Generation: 1, Rank: 3})
	renew()
	if v.Owner(x1) != 8 {
		t.Error("the holder did not yield to the claimant")
	}
}

// A yielding claim does not challenge a holder, even from a newer assignment. It is granted when no other claim is left.
func TestYieldingClaimComesLast(t *testing.T) {
	v, now := started("n1")
	holder, last := NewClient(7, 0, fast), NewClient(8, 0, fast)
	exchange(now, holder, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, holder, v, Want{Address: x1, Generation: 1, Rank: 3})
	exchange(now, last, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, last, v, Want{Address: x1, Generation: 2, Rank: Chosen, Yield: true})

	now = now.Add(fast.Renew)
	exchange(now, holder, v, Tick{})
	exchange(now, holder, v, Removed{x1}) // has an effect only if the address has been revoked
	if v.Owner(x1) != 7 {
		t.Error("the holder gave the address to a yielding claimant")
	}
	exchange(now, holder, v, Want{Address: x1, Rank: None})
	exchange(now, holder, v, Removed{x1})
	if v.Owner(x1) != 8 {
		t.Error("the only claimant was not granted the address")
	}
}

// A resumed client does not want an address that its predecessor was waiting for. If it were granted that address
// later, nobody would serve it.
func TestResumedClientWithdrawsWaitingClaims(t *testing.T) {
	v, now := started("n1")
	holder, second, third := NewClient(7, 0, fast), NewClient(8, 0, fast), NewClient(9, 0, fast)
	for rank, m := range []*Client{holder, second, third} {
		exchange(now, m, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, m, v, Want{Address: x1, Generation: 1, Rank: rank})
	}
	second = ResumeClient(fast, second.State())
	second.Keep(func(netip.Addr) bool { return false })
	exchange(now, second, v, Tick{})
	exchange(now, second, v, Want{Address: x1, Generation: 1, Rank: None})
	exchange(now, holder, v, Want{Address: x1, Generation: 1, Rank: None})
	exchange(now, holder, v, Removed{x1})
	if got := v.Owner(x1); got != 9 {
		t.Errorf("the owner is %d, want 9", got)
	}
}

// A virtual machine is paused while the voters change. Its clock stands still, so only a voter can tell it that the
// grants of the previous configuration have expired.
func TestCarriedGrantsEndWithTheSession(t *testing.T) {
	v, now := started("n1")
	m := NewClient(7, 0, fast)
	exchange(now, m, v, VotersCommitted{1, []string{"n1"}})
	exchange(now, m, v, Want{Address: x1, Generation: 1})
	ended := v.Step(now.Add(fast.PromiseDuration(fast.Lease)), Tick{})
	m.Step(now, VotersCommitted{2, []string{"n1", "n2"}})
	if !m.addresses[x1].held {
		t.Fatal("the change of the voters interrupted the address")
	}
	for _, action := range ended {
		if a, ok := action.(RenewResponse); ok {
			m.Step(now, a)
		}
	}
	if m.addresses[x1].held {
		t.Error("the client still holds an address that may have been granted to another")
	}
}

// With a thousand groups, each client wants only some addresses. The others must cause no traffic.
func TestUnwantedAddressesCauseNoRequests(t *testing.T) {
	m := NewClient(7, 0, fast)
	m.Step(1, VotersCommitted{1, []string{"n1"}})
	for _, rank := range []int{None, Leave, None} {
		if actions := m.Step(1, Want{Address: x1, Generation: 1, Rank: rank}); len(actions) > 0 {
			t.Errorf("rank %d: got actions %+v, want none", rank, actions)
		}
	}
	m.Step(1, Want{Address: x1, Generation: 1, Rank: 1})
	m.Step(1, Want{Address: x1, Generation: 1, Rank: Leave})
	if actions := m.Step(1, Want{Address: x1, Generation: 2, Rank: None}); len(actions) > 0 {
		t.Errorf("the claim was withdrawn twice: %+v", actions)
	}
}

// Host n3 was removed without learning of it, and another host now votes under its name. Clients that lag behind the
// log still send requests to the old one.
func TestRemovedVoterGrantsNothing(t *testing.T) {
	names := []string{"n1", "n2", "n3"}
	holders := 0
	// The first client reaches n1 and the new n3. The second reaches n2 and the removed n3.
	for i, configOfN3 := range []uint64{3, 1} {
		other, now := started(names[i])
		n3, _ := started("n3")
		other.Step(now, LogConfigured{3})
		n3.Step(now, LogConfigured{configOfN3})
		c := NewClient(LeaseID(i+1), 0, fast)
		exchange(now, c, other, VotersCommitted{3, names}, n3)
		exchange(now, c, other, Want{Address: x1, Generation: 1, Rank: i}, n3)
		if c.addresses[x1].held {
			holders++
		}
	}
	if holders != 1 {
		t.Errorf("the address has %d holders, want 1", holders)
	}
}

// A voter shortens a lease until its disk has the longer one. That must not look like a long round trip.
func TestShortenedLeaseDoesNotDistortTheRoundTrip(t *testing.T) {
	v, now := started("n1")
	m, longer := NewClient(7, 0, fast), fast
	exchange(now, m, v, VotersCommitted{1, []string{"n1"}})
	longer.Lease *= 2
	exchange(now.Add(fast.Renew), m, v, TimingChanged{longer})
	if got := m.RoundTrip("n1"); got != 0 {
		t.Errorf("the round trip of immediate responses is %v, want 0", got)
	}
}

// When the lease becomes longer, a voter grants the old length until its disk has the new one. A voter in its startup wait
// may accept the new length at once, but grants nothing, so its response must not postpone the next renewal.
func TestRenewalFollowsTheGrantsThatExpireFirst(t *testing.T) {
	own, now := started("n0")
	slow, _ := started("n1")
	waiting := NewVoter("n2", now, 1, wan, wan.Lease)
	waiting.Step(now, LogConfigured{1})
	own.Step(now, Batch[VoterEvent]{TimingChanged{Timing: wan}, MaxLeaseStored{Lease: wan.Lease}})
	c := NewClient(7, 0, fast)
	step := func(event ClientEvent) { exchange(now, c, own, event, slow, waiting) }
	step(VotersCommitted{1, []string{"n0", "n1", "n2"}})
	step(Want{Address: x1, Generation: 1})
	step(TimingChanged{Timing: Timing{Renew: 200 * time.Millisecond, Lease: time.Second, Margin: fast.Margin}})
	for range 10 {
		now = c.Deadline()
		step(Tick{})
		if !c.addresses[x1].held {
			t.Fatal("the client has given up its address, although all voters respond")
		}
	}
}

// A retained address is revoked when its grants expire. The fence has a single deadline, so the grant of another address
// would otherwise open it for both.
func TestRetainDoesNotProlongAGrant(t *testing.T) {
	voter, now := started("n0")
	c := NewClient(7, 0, fast)
	exchange(now, c, voter, VotersCommitted{1, []string{"n0"}})
	exchange(now, c, voter, Want{Address: x1, Generation: 1, Retain: true})
	if !c.addresses[x1].held {
		t.Fatal("the client has not acquired the address")
	}
	if actions := c.Step(now.Add(fast.Lease), Tick{}); !slices.Contains(actions, ClientAction(Revoke{x1})) {
		t.Errorf("actions at the end of the lease = %v, want a revocation", actions)
	}
}

// A new voter has granted one of two addresses to a rival, so the holder cannot renew that one. The fence has a single
// deadline and closes before it, and the other address must not suffer from that.
func TestExpiringAddressLeavesTheFenceOpen(t *testing.T) {
	for _, timing := range []Timing{fast, lan, wan} {
		former, now := started("n0")
		added, _ := started("n1")
		for _, v := range []*Voter{former, added} {
			v.Step(now, Batch[VoterEvent]{TimingChanged{Timing: timing}, MaxLeaseStored{Lease: timing.Lease}})
		}
		holder, rival := NewClient(7, 0, timing), NewClient(8, 0, timing)
		other := x1.Next()
		exchange(now, holder, former, VotersCommitted{1, []string{"n0"}})
		exchange(now, holder, former, Want{Address: x1, Generation: 1, Retain: true})
		exchange(now, holder, former, Want{Address: other, Generation: 1})
		former.Step(now, LogConfigured{2})
		added.Step(now, LogConfigured{2})
		exchange(now, rival, added, VotersCommitted{2, []string{"n0", "n1"}}, former)
		exchange(now, rival, added, Want{Address: x1, Generation: 2, Rank: Chosen}, former)
		exchange(now, holder, former, VotersCommitted{2, []string{"n0", "n1"}}, added)

		fenceClosesAt := now.Add(fence.Timeout(timing.Lease))
		for now = holder.Deadline(); now.Before(fenceClosesAt); now = holder.Deadline() {
			exchange(now, rival, added, Tick{}, former)
			exchange(now, holder, former, Tick{}, added)
		}
		if holder.addresses[x1].held {
			t.Errorf("lease %v: the expiring address is still held when the fence closes", timing.Lease)
		}
		if !holder.addresses[other].held {
			t.Errorf("lease %v: the other address was given up too", timing.Lease)
		}
	}
}

// However much is left of an address's grants when the client acquires it, the client gives it up before the fence closes.
func TestHeadStartPrecedesTheFence(t *testing.T) {
	for _, timing := range []Timing{fast, lan, wan} {
		c := NewClient(7, 0, timing)
		for left := timing.Renew / 2; left <= timing.Lease; left += 100 * time.Microsecond {
			if heldFor := left - c.headStartFor(left); heldFor >= fence.Timeout(left) {
				t.Errorf("lease %v, %v left: the client keeps the address for %v, but the fence closes after %v",
					timing.Lease, left, heldFor, fence.Timeout(left))
				break
			}
		}
	}
}

// The timing becomes slower. A voter that grants nothing extends the lease before the other two extend the address, whose
// grants are short only by the new standard.
func TestSlowerTimingKeepsTheAddresses(t *testing.T) {
	own, now := started("n0")
	late, _ := started("n1")
	waiting := NewVoter("n2", now, 1, wan, wan.Lease)
	waiting.Step(now, LogConfigured{1})
	own.Step(now, Batch[VoterEvent]{TimingChanged{Timing: wan}, MaxLeaseStored{Lease: wan.Lease}})
	c := NewClient(7, 0, fast)
	exchange(now, c, own, VotersCommitted{1, []string{"n0", "n1", "n2"}}, late, waiting)
	exchange(now, c, own, Want{Address: x1, Generation: 1}, late, waiting)
	exchange(now.Add(fast.Renew), c, own, TimingChanged{Timing: wan}, waiting)
	if !c.addresses[x1].held {
		t.Error("the client has given up an address whose grants are as fresh as usual")
	}
}

// The timing becomes faster while the responses to a renewal are in flight. Near the end of those long grants, a voter that
// grants nothing extends the lease before the other two extend the address.
func TestFasterTimingKeepsTheAddresses(t *testing.T) {
	own, now := started("n0")
	late, _ := started("n1")
	waiting := NewVoter("n2", now, 1, lan, wan.Lease)
	waiting.Step(now, LogConfigured{1})
	for _, v := range []*Voter{own, late} {
		v.Step(now, Batch[VoterEvent]{TimingChanged{Timing: lan}, MaxLeaseStored{Lease: lan.Lease}})
	}
	c := NewClient(7, 0, lan)
	exchange(now, c, own, VotersCommitted{1, []string{"n0", "n1", "n2"}}, late, waiting)
	exchange(now, c, own, Want{Address: x1, Generation: 1}, late, waiting)

	now = now.Add(lan.Renew)
	inFlight := c.Step(now, Tick{})
	c.Step(now, TimingChanged{Timing: fast})
	deliver(now, c, inFlight, own, late, waiting)

	exchange(now.Add(lan.Lease-fast.Renew), c, own, Tick{}, waiting)
	if !c.addresses[x1].held {
		t.Error("the client has given up an address whose grants last for another renewal interval")
	}
}

// A holder asks a new voter twice, and both responses arrive together. Its claims must follow at once, and must be repeated
// soon if they are lost, because the grants of the former voters are running out.
func TestHolderHurriesToClaimAtANewVoter(t *testing.T) {
	own, now := started("n1")
	added, _ := started("n2")
	holder := NewClient(7, 0, fast)
	exchange(now, holder, own, VotersCommitted{1, []string{"n1"}})
	exchange(now, holder, own, Want{Address: x1, Generation: 1})
	voters := VotersCommitted{2, []string{"n1", "n2"}}
	added.Step(now, voters)

	// responsesTo gives the holder an event, and returns the new voter's responses without delivering them.
	responsesTo := func(event ClientEvent) (responses Batch[ClientEvent]) {
		for _, action := range holder.Step(now, event) {
			if send, ok := action.(SendRequest); ok && send.To == added.name {
				for _, result := range added.Step(now, send.Request) {
					if response, ok := result.(RenewResponse); ok {
						responses = append(responses, response)
					}
				}
			}
		}
		return responses
	}
	first := responsesTo(voters)
	now = holder.Deadline()
	second := responsesTo(Tick{})
	responsesTo(slices.Concat(first, second))
	if added.Owner(x1) != 7 {
		t.Error("the holder did not send its claims as soon as it had a session")
	}
	if wait := holder.Deadline().Sub(now); wait > fast.Renew/8 {
		t.Errorf("the holder repeats its claims only after %v", wait)
	}
}

// The clients of a group wait from its release until the successor has its grants, however many other groups move too.
func TestLargeMoveTakesOneRoundTrip(t *testing.T) {
	v, now := started("n1")
	holder, successor := NewClient(7, 0, fast), NewClient(8, 0, fast)
	var addresses []netip.Addr
	for ip := x1; len(addresses) < 10*PerDatagram+1; ip = ip.Next() {
		addresses = append(addresses, ip)
	}
	forEach := func(event func(netip.Addr) ClientEvent) (events Batch[ClientEvent]) {
		for _, ip := range addresses {
			events = append(events, event(ip))
		}
		return events
	}
	want := func(rank int) ClientEvent {
		return forEach(func(ip netip.Addr) ClientEvent { return Want{Address: ip, Generation: 1, Rank: rank} })
	}
	for rank, c := range []*Client{holder, successor} {
		exchange(now, c, v, VotersCommitted{1, []string{"n1"}})
		exchange(now, c, v, want(rank))
	}
	exchange(now, holder, v, want(None))

	var requests Batch[VoterEvent]
	for _, action := range holder.Step(now, forEach(func(ip netip.Addr) ClientEvent { return Removed{ip} })) {
		if send, ok := action.(SendRequest); ok {
			requests = append(requests, send.Request)
		}
	}
	var responses Batch[ClientEvent]
	for _, action := range v.Step(now, requests) {
		if response, ok := action.(RenewResponse); ok {
			responses = append(responses, response)
		}
	}
	acquired := slices.DeleteFunc(successor.Step(now, responses), func(a ClientAction) bool { _, is := a.(Acquire); return !is })
	if len(acquired) != len(addresses) || successor.AwaitsGrants(now) {
		t.Errorf("the successor has %d of %d addresses; awaits more: %t", len(acquired), len(addresses), successor.AwaitsGrants(now))
	}
}
