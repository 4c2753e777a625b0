package hold

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/storage"
)

// handle has the machines handle messages that arrived together. Each machine takes one step for all messages: during a storm
// of changes, a step for each would take so long that promises end.
func (k *Keeper) handle(messages []promise.Message) {
	// The log may have got a voter configuration since the last step. The voter has to know it before it promises anything.
	asks := promise.Batch[promise.VoterEvent]{promise.LogConfigured{Index: k.Raft.NewestConfig()}}
	var answers promise.Batch[promise.MemberEvent]
	for _, m := range messages {
		switch m := m.(type) {
		case promise.AskMessage:
			if k.admit(m) {
				asks = append(asks, m.Ask)
			}
		case promise.Answer:
			answers = append(answers, m)
		case promise.SendVoters:
			answers = append(answers, m.Voters)
		}
	}
	if len(asks) > 1 {
		k.stepVoter(asks)
		answers = append(answers, promise.Awake{})
	}
	if len(answers) > 0 {
		k.stepMember(answers)
	}
}

// admit notes that a member asks, and reports whether this voter answers.
func (k *Keeper) admit(m promise.AskMessage) bool {
	if n := k.Raft.View().Nodes[m.Member]; n != nil && n.Leaving || n == nil && k.caughtUp {
		return false // the promises to a removed member have to end, even if it never learns of its removal
	}
	timing := timingOf(k.Raft.View())
	k.mu.Lock()
	if k.now.Sub(k.heardAt[m.Member]) > timing.Lease {
		k.metAt[m.Member] = k.now
	}
	k.heardAt[m.Member], k.heardRun[m.Member], k.askedFor[m.Member] = k.now, m.Ask.Run, m.Ask.Lease
	if m.Ask.Idle {
		k.heardAt[m.Member] = k.now.Add(2 * timing.Idle) // the next question may get lost
	}
	k.mu.Unlock()
	k.names[m.Ask.Run] = m.Member
	// While this host holds groups by VRRP alone, its own member comes first. But two such hosts need each other for a majority.
	return k.mayPromise() && (m.Member == k.Self.Node || !k.Fence.HoldsWithoutLease() || k.now.Sub(k.metAt[m.Member]) > FallbackDelay(timing))
}

// mayPromise reports whether this voter answers at all.
func (k *Keeper) mayPromise() bool {
	return k.voter != nil && !k.replaced.Load() && k.Raft.MayPromise()
}

// startVoter makes the voter, unless there is one that goes on with the former process's promises. It waits for a state that
// names this process. Such a state was committed after the start, so it has the newest voters and the longest lease that
// anybody counts by, whatever the disk has lost.
func (k *Keeper) startVoter(s *state.State) {
	if k.voter == nil && k.named {
		k.voter = promise.NewVoter(k.Self.Node, k.silentFrom, rand.Uint64()>>1, timingOf(s), max(k.Ceiling.Lease(), s.MaxLeaseInUse()))
	}
}

func timingOf(s *state.State) promise.Timing {
	return promise.Timing{Renew: s.Profile.Renew, Lease: s.Profile.Lease, Margin: s.Profile.Margin, Idle: promise.IdleRenew}
}

// sparedBy returns the voters that a member asks only now and then: the witnesses, which may be behind a line that is paid by volume. A
// witness itself claims nothing.
func sparedBy(me *state.Node, s *state.State) promise.Spare {
	witnesses := slices.DeleteFunc(slices.Clone(s.Voters.Names), func(name string) bool { return !s.Nodes[name].IsWitness() })
	return promise.Spare{Voters: witnesses, All: me.IsWitness()}
}

// observeState gives the machines what the replicated state says now.
func (k *Keeper) observeState() {
	s, now := k.Raft.View(), k.now
	if s.Index == 0 {
		return
	}
	voters, me := promise.VotersCommitted{Index: s.Voters.Index, Names: s.Voters.Names}, s.Nodes[k.Self.Node]
	if !slices.Contains(voters.Names, k.Self.Node) {
		k.voterSince.Store(0)
	} else if k.voterSince.Load() == 0 {
		k.voterSince.Store(now)
	}
	k.caughtUp = k.caughtUp || me != nil && me.DataDirID == k.Self.DataDirID && k.Raft.CaughtUp()
	k.noteReplacement(me)
	k.startVoter(s)
	if k.caughtUp {
		k.setTiming(k.timing(s, now))
		k.stepVoter(promise.TimingChanged{Timing: timingOf(s)})
	}
	k.stepMember(sparedBy(me, s))
	if me != nil && !k.Self.MustBeAdmitted(me) { // a copy of the member's data gets to know no voters, so it asks for nothing
		k.stepMember(voters)
	}
	k.stepVoter(voters)
}

// noteReplacement finds out that another process runs under this node's name, with a copy of its data. Two voters of one name
// could promise an address twice, so this one promises nothing any more.
func (k *Keeper) noteReplacement(me *state.Node) {
	is := me != nil && me.DataDirID == k.Self.DataDirID && me.Incarnation == k.Self.Incarnation
	if k.named && !is && me.Live() && !k.replaced.Swap(true) {
		k.Log.Error("another process votes under this node's name, so this one promises nothing any more: " + CopyRemedy)
	}
	k.named = k.named || is
}

// CopyRemedy tells an operator what to do when two processes use one node's data.
const CopyRemedy = "a copy of this node's data directory is in use on another host; stop the copy, remove its data directory, and restart vipd here"

func (k *Keeper) stepMember(ev promise.MemberEvent) {
	var shut []netip.Addr
	var open []promise.Open
	until, changed := promise.Instant(0), false
	actions := k.member.Step(k.now, ev)
	for _, action := range actions {
		switch a := action.(type) {
		case promise.Shut:
			shut = append(shut, a.Address)
		case promise.Until:
			until, changed = a.End, true
		case promise.Open:
			open = append(open, a)
		}
	}
	// First the fence drops what is not promised any more, and only then it may stay open for longer.
	silenced := len(shut) > 0 && k.Fence.Revoke(shut)
	if changed {
		k.Fence.SetUntil(until)
	}
	if used := k.Fence.Promise(open); len(used) > 0 {
		k.stepMember(promise.Used{Addresses: used})
	}
	for _, action := range actions {
		if a, ok := action.(promise.SendAsk); ok {
			k.send(a.To, promise.AskMessage{Member: k.Self.Node, Ask: a.Ask})
		}
	}
	if silenced {
		k.giveBack(shut)
	} else {
		k.leaving = append(k.leaving, shut...)
	}
	k.noteMajority()
}

// giveBack tells the voters that this host does not answer for addresses any more.
func (k *Keeper) giveBack(ips []netip.Addr) {
	if len(ips) == 0 {
		return
	}
	events := make(promise.Batch[promise.MemberEvent], len(ips))
	for i, ip := range ips {
		events[i] = promise.Removed{Address: ip}
	}
	k.stepMember(events)
}

// noteMajority publishes until when a majority of the voters answers.
func (k *Keeper) noteMajority() {
	now, before, until := k.now, k.BackedUntil(), k.member.BackedUntil()
	if voters := k.member.CountsBy(); voters != k.countsBy {
		k.countsBy, k.byFormer = voters, before
	}
	if until == 0 { // it gave everything back, or a new voter has not answered yet
		until = min(max(now, k.byFormer), before)
	}
	is := now.Before(until)
	if is {
		k.Ceiling.SetAnswered(storage.Answered{At: time.Now(), Boot: k.Boot})
	}
	k.backedUntil.Store(until)
	if left := before.Sub(now); left > 0 && until > before {
		k.Counters.LeaseRenewed(left, k.lease())
	}
	k.settled.Store(k.member.Settled())
	if is != k.inTouch {
		own, _ := k.Reports.Of(k.Self.Node)
		k.contact.note(now, is, before, k.lease(), own.LinkProblem())
		if k.inTouch = is; !is {
			k.Log.Warn("no majority of the voters answers, so this node answers for no address by their promise")
			k.regained.Store(never)
			k.Counters.LeaseLost()
		} else {
			k.Log.Info("a majority of the voters answers")
			k.regained.Store(now)
		}
		k.Changed.Notify()
		k.Reports.Outdated.Notify()
	}
}

func (k *Keeper) stepVoter(ev promise.VoterEvent) {
	if k.voter == nil {
		return
	}
	for _, action := range k.voter.Step(k.now, ev) {
		switch a := action.(type) {
		case promise.Save:
			if err := k.memory.save(k.voter.Memory(), k.Log); err != nil {
				k.Fatal.Report(fmt.Errorf("save what this voter promises: %w", err))
				k.voter, k.silentFrom = nil, k.now // the next process would not know of a promise that is made from now on
				return
			}
		case promise.StoreLongest:
			k.persist(a)
		case promise.Answer:
			if a.Session == 0 {
				k.expectAsk(a.Run)
			}
			k.send(k.names[a.Run], a)
		case promise.SendVoters:
			k.send(k.names[a.To], a)
		}
	}
}

// expectAsk notes that a process should ask at once, since its session has ended. The session of a former process may end long after the
// next one has begun to ask.
func (k *Keeper) expectAsk(run promise.Run) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if name := k.names[run]; k.heardRun[name] == run {
		k.heardAt[name] = min(k.heardAt[name], k.now)
	}
}

// send sends a message to a node. One to this node itself is handled when the step is done.
func (k *Keeper) send(to string, m promise.Message) {
	if to == k.Self.Node {
		k.toSelf = append(k.toSelf, m)
		return
	}
	k.Peers.Send(to, m)
}

// persist writes in a goroutine of its own. After an error the voter is never told, so it promises nothing that depends on
// the write, which is safe.
func (k *Keeper) persist(a promise.StoreLongest) {
	k.writers.Go(func() {
		if err := k.Ceiling.Set(a.Lease); err != nil {
			k.Fatal.Report(err)
			return
		}
		k.update(func() { k.stepVoter(promise.LongestStored{Lease: a.Lease}) })
	})
}
