package hold

import (
	"errors"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// soon is longer than a round of questions, and shorter than a lease.
const soon = 150 * time.Millisecond

// hostsHolding returns hosts of which a has 1 and 2, and the others are next in line.
func hostsHolding(t testing.TB, names ...string) *hosts {
	s := newHosts(t, names...)
	for place, name := range names {
		s.lets(name, 1, place, "1 2")
	}
	s.expect("after the start", time.Second, "a: 1 2")
	return s
}

func TestOnlyVoterPromisesItselfWhatItWants(t *testing.T) {
	s := hostsHolding(t, "a")
	clustertest.Diff(t, "datagrams", 0, len(s.sent))
	a := s.members["a"]
	clustertest.Diff(t, "owner", "a", a.OwnerOf(ips("1")[0]))
	clustertest.Diff(t, "in touch, and settled", true, a.InTouch() && a.Settled())
}

func TestNextInLineTakesOver(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.members["a"].dead = true
	s.expect("while a may answer still", soon, "a: 1 2")
	s.expect("when a's promises are over", 2*soon, "b: 1 2")
	s.start("a", nil)
	s.expect("when a is back", time.Second, "b: 1 2")
}

// A host that hears nobody falls silent by itself, and says so to its daemon.
func TestHolderThatIsCutOff(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	a.down = true
	told := loop.Subscribe(&a.Changed)
	s.expect("when a is cut off", 3*soon, "b: 1 2")
	clustertest.Diff(t, "a knows that it is out of touch", []int{1, 0}, []int{len(told), min(1, len(a.Fence.Promised()))})
	clustertest.Diff(t, "for how long it knows", true, !a.InTouch() && a.OutOfTouchFor() > 0 && a.OutOfTouchFor() < 3*soon)
	a.down = false
	s.expect("when a is heard again", time.Second, "b: 1 2")
}

// A planned move interrupts nothing for longer than a few datagrams take.
func TestPlannedMove(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.lets("b", 2, promise.Chosen, "1")
	s.lets("a", 2, 1, "1")
	s.expect("after a move of 1", 10*time.Millisecond, "a: 2, b: 1")
}

// The holder's address reconciler may be held up. The fence is not.
func TestPlannedMoveFromABusyHost(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.members["a"].late = true
	s.lets("b", 2, promise.Chosen, "1")
	s.expect("after a move of 1", 10*time.Millisecond, "a: 2, b: 1")
}

// Somebody who is not next in line gets an address that nobody before him wants any more.
func TestAddressIsGivenBack(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.lets("a", 1, promise.None, "1")
	s.lets("b", 1, promise.None, "1")
	s.expect("when a and b do not want 1", soon, "a: 2, c: 1")
	s.lets("a", 1, promise.Leave, "2")
	s.lets("b", 1, promise.None, "2")
	s.lets("c", 1, promise.None, "2")
	s.expect("when nobody wants 2, and a keeps it until then", soon, "a: 2, c: 1")
	s.lets("b", 2, promise.Chosen, "2")
	s.expect("when somebody is chosen", soon, "b: 2, c: 1")
}

// A restart of all voters at once interrupts nobody: each knows what the process before it promised.
func TestVotersResumeTheirPromises(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	for _, name := range []string{"b", "c"} {
		s.start(name, nil)
		clustertest.Diff(t, name+" promises nothing yet", false, s.members[name].Silent())
	}
	s.expect("when b and c have started again", time.Second, "a: 1 2")

	b := s.members["b"]
	b.memory = parttest.Memory{} // as after a reboot
	s.start("b", nil)
	clustertest.Diff(t, "b promises nothing after a reboot", true, b.Silent())
	s.expect("when b has rebooted", time.Second, "a: 1 2")
}

// The next process of a voter would find what was saved last. So the voter promises nothing any more when it cannot replace that.
func TestVoterThatCannotSave(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	b := s.members["b"]
	b.Keeper.memory.to = &stuckMemory{}
	s.lets("c", 2, promise.Chosen, "1")
	s.expect("after a move of 1", time.Second, "a: 2, c: 1")
	clustertest.Diff(t, "b promises 1 and 2 to", []string{"", ""}, []string{b.OwnerOf(ips("1")[0]), b.OwnerOf(ips("2")[0])})
	clustertest.Diff(t, "errors that end it", 1, len(b.Fatal))
}

type stuckMemory struct{ parttest.Memory }

func (*stuckMemory) Save([]byte) error { return machine.ErrFormerStays }

// The next process on a host has its addresses at once, since the voters know that the one before is dead.
func TestNextProcessOfTheHolder(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	clustertest.Check(t, a.kernel.Shut())
	clustertest.Check(t, a.kernel.Restore())
	s.start("a", nil)
	s.expect("after a restart of a", soon, "a: 1 2")
}

// Under a restart-hold the kernel answers on, and the next process goes on with the promises.
func TestNextProcessAdoptsThePromises(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	former, until := a.Promises(), a.Fence.HeldUntil()
	a.dead = true
	s.expect("without a process", soon/3, "a: 1 2")
	s.adopt("a", former, "1 2", until)
	for range 10 {
		s.expect("with the next one", soon, "a: 1 2")
	}
}

// Somebody removed one of the addresses meanwhile. The next process gives it back.
func TestNextProcessAdoptsAPart(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	clustertest.Check(t, a.kernel.Block(ips("1")))
	s.lets("a", 1, promise.Leave, "1") // as the chosen one, it might get it anew
	s.adopt("a", a.Promises(), "2", a.Fence.HeldUntil())
	s.expect("after a restart", time.Second, "a: 2, b: 1")
}

// After a suspension the clock says nothing about promises from before.
func TestSuspendedHolder(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	a.clock.slept = time.Minute
	s.run(time.Millisecond)
	clustertest.Diff(t, "what a answers for at once", "", a.kernel.passes())
	s.expect("a moment later", soon, "b: 1 2")
}

// Without a fence an address is given back when it is off the host.
func TestGivenBackWithoutAFence(t *testing.T) {
	s := newHosts(t, "a")
	a := s.members["a"]
	a.Fence = NewFence(a.Clock, NoFence(), clustertest.Quiet())
	want := func(rank int) { a.Claim([]promise.Want{{Address: ips("1")[0], Line: 1, Rank: rank}}) }
	want(promise.Chosen)
	s.run(time.Second)
	clustertest.Diff(t, "promised to a", "1", text(addresses(a)))
	want(promise.None)
	clustertest.Diff(t, "permitted", "", text(addresses(a)))
	a.OffHost(ips("1"))
	clustertest.Diff(t, "owner while the host has it", "a", a.OwnerOf(ips("1")[0]))
	a.OffHost(nil)
	clustertest.Diff(t, "owner then", "", a.OwnerOf(ips("1")[0]))
}

// A restart may take longer than the profile's lease.
func TestExtendedLease(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	a.RequestUntil(a.clock.in(10 * time.Second))
	s.run(time.Second)
	clustertest.Diff(t, "a longer lease before the log permits it", true, a.Fence.HeldUntil().Sub(a.clock.now) <= state.Fast.Lease)
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 20 * time.Second}}))
	s.run(time.Second)
	if left := a.Fence.HeldUntil().Sub(a.clock.now); left < 7*time.Second || left > 8*time.Second {
		t.Errorf("promised for %v", left)
	}
	clustertest.Diff(t, "a voter that starts anew waits for it", true, s.members["b"].disk.Longest > 8*time.Second)
	a.dead = true
	clustertest.Diff(t, "it is over", false, a.ExtendedLeaseOver())
	s.expect("without a process", 6*time.Second, "a: 1 2")
	s.expect("when that is over", 3*time.Second, "b: 1 2")
}

func TestWhoWasHeard(t *testing.T) {
	s := hostsHolding(t, "a", "b")
	a := s.members["a"]
	s.members["b"].down = true
	s.run(time.Second)
	if silent := a.SilentFor("b"); silent < time.Second || silent > time.Second+state.Fast.Renew {
		t.Errorf("b was heard %v ago", silent)
	}
	clustertest.Diff(t, "a votes for longer than a second, and than a minute", []bool{true, false}, []bool{a.VoterLongerThan(time.Second), a.VoterLongerThan(time.Minute)})
}

// The only question of an idle member within some seconds may get lost. It does not count as silent for that.
func TestIdleMemberIsNotSilent(t *testing.T) {
	s := hostsHolding(t, "a", "b")
	a := s.members["a"]
	s.members["b"].down = true
	a.Receive(promise.AskMessage{Member: "b", Ask: promise.Ask{Run: 1, Number: 1, Idle: true}})
	s.run(promise.IdleRenew + time.Second)
	clustertest.Diff(t, "silent after one lost question", time.Duration(0), a.SilentFor("b"))
	s.run(promise.IdleRenew)
	clustertest.Diff(t, "silent after two", true, a.SilentFor("b") > 0)
}

// The session of a member's former process ends when the next one is idle already.
func TestIdleMemberIsNotSilentWhenItsFormerProcessIs(t *testing.T) {
	s := hostsHolding(t, "a", "b")
	a := s.members["a"]
	s.members["b"].down = true
	a.Receive(promise.AskMessage{Member: "b", Ask: promise.Ask{Run: 1, Number: 1, Idle: true}})
	s.run(2 * state.Fast.Lease)
	clustertest.Diff(t, "silent", time.Duration(0), a.SilentFor("b"))
}

// Two hosts were cut off from each other, and VRRP left a group to each. Neither promises the other one anything at first. But then they
// have to be a majority again.
func TestPairMeetsAgain(t *testing.T) {
	s := newHosts(t, "a", "b")
	a, b := s.members["a"], s.members["b"]
	b.down = true
	s.run(time.Second)
	for number, h := range map[string]*memberHost{"1": a, "2": b} {
		h.late = true
		h.Fence.AllowWithoutLease(h.clock.in(time.Hour))
		h.Fence.Pass(ips(number))
	}
	b.down = false
	s.run(time.Second)
	clustertest.Diff(t, "a majority answers at first", []bool{false, false}, []bool{a.InTouch(), b.InTouch()})
	s.run(minDelay)
	clustertest.Diff(t, "a majority answers", []bool{true, true}, []bool{a.InTouch(), b.InTouch()})
}

// Another process votes under this node's name, with a copy of its data.
func TestReplacedVoterPromisesNothing(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{Started: &state.Started{Process: state.Process{Node: "b", Incarnation: "copy"}, DataDirID: "i-b", Previous: s.raft.View().Nodes["b"].Incarnation}}))
	for _, h := range s.members {
		h.update(h.observeState)
	}
	clustertest.Diff(t, "replaced", true, s.members["b"].Replaced())
	clustertest.Diff(t, "replaced as well", false, s.members["a"].Replaced())
	s.sent = nil
	s.members["b"].Receive(promise.AskMessage{Member: "a", Ask: promise.Ask{Run: 1, Number: 1, Voters: s.raft.View().Voters.Index}})
	clustertest.Diff(t, "answers", 0, len(s.sent))
}

// The promises to a removed member end, even if it never learns that it was removed.
func TestRemovedMemberIsNotAnswered(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	removed := *s.raft.View()
	removed.Nodes = map[string]*state.Node{"b": s.raft.View().Nodes["b"], "c": s.raft.View().Nodes["c"]}
	s.raft.Set(&removed)
	s.expect("without a", 3*soon, "b: 1 2")
}

// A member that is elsewhere than the state says may be a copy of its data.
func TestMovedMemberAsksForNothing(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	clustertest.Check(t, a.kernel.Shut())
	clustertest.Check(t, a.kernel.Restore())
	a.moved = true
	s.start("a", nil)
	s.expect("when a has moved", time.Second, "b: 1 2")
	clustertest.Diff(t, "a is in touch", false, a.InTouch())
	a.moved, a.Self.Address = false, "a:2"
	a.update(a.observeState)
	s.lets("a", 2, promise.Chosen, "1")
	s.expect("when it was admitted there", time.Second, "a: 1, b: 2")
}

// After a restart-hold that was given up, a node without addresses says that its long promises are over. What it takes next, it
// holds by them.
func TestExtendedLeaseIsNotOver(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	c := s.members["c"]
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{ExtendLease: &state.ExtendLease{Node: "c", Lease: time.Minute}}))
	c.RequestUntil(c.clock.in(time.Minute))
	s.run(time.Second)
	c.RequestUntil(0)
	s.run(time.Second)
	if c.ExtendedLeaseOver() { // the registrar writes that down
		s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{ExtendLease: &state.ExtendLease{Node: "c"}}))
	}
	s.lets("c", 2, promise.Chosen, "1")
	s.run(time.Second)
	if left := c.Fence.HeldUntil().Sub(c.clock.now); left > s.raft.View().MaxLeaseInUse() {
		t.Errorf("c answers for %v more, and the leader changes the voters every %v", left, s.raft.View().MaxLeaseInUse())
	}
}

// The next process after a restart-hold does not want an address that the one before was in line for. The voters never learn that.
func TestAdoptedMemberLeavesTheLine(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	s.lets("b", 2, promise.Chosen, "2")
	s.expect("after a move", soon, "a: 1, b: 2")
	b := s.members["b"]
	former, until := b.Promises(), b.Fence.HeldUntil()
	s.adopt("b", former, "2", until)
	s.lets("b", 1, promise.None, "1") // its link for 1 is dead now
	s.expect("after the restart", soon, "a: 1, b: 2")
	s.members["a"].dead = true
	s.expect("when a is dead", time.Second, "b: 2, c: 1")
}

// Some voters promised the addresses for longer, and the others' disks did not follow. When fewer hosts vote, those may be a majority.
func TestExtendedLeaseOfAMinorityIsNotOver(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	for _, name := range []string{"b", "c"} {
		s.members[name].Ceiling = fullCeiling{&s.members[name].disk}
	}
	a := s.members["a"]
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 20 * time.Second}}))
	a.RequestUntil(a.clock.in(10 * time.Second))
	s.run(time.Second)
	a.RequestUntil(0)
	s.run(time.Second)
	clustertest.Diff(t, "a majority has promised it for longer", false, a.BackedUntil().Sub(a.clock.now) > state.Fast.Lease)
	clustertest.Diff(t, "it is over", false, a.ExtendedLeaseOver())
	s.run(8 * time.Second)
	clustertest.Diff(t, "it is over then", true, a.ExtendedLeaseOver())
}

type fullCeiling struct{ *parttest.Ceiling }

func (fullCeiling) Set(time.Duration) error { return errors.New("no space left") }

// The daemon hangs when its extended lease ends. Afterwards it asks for the profile's.
func TestExtendedLeaseEndsUnseen(t *testing.T) {
	s := hostsHolding(t, "a", "b", "c")
	a := s.members["a"]
	s.raft.Set(clustertest.Grow(t, s.raft.View(), state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: 20 * time.Second}}))
	a.RequestUntil(a.clock.in(5 * time.Second))
	s.run(3 * time.Second)
	a.dead = true
	s.run(3 * time.Second)
	a.dead = false
	s.run(3 * time.Second)
	clustertest.Diff(t, "it is over", true, a.ExtendedLeaseOver())
}
