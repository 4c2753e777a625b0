package promise

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// This file models a cluster whose members follow a log that lags, is replayed or was rolled back. It runs the real MemberVoter,
// MemberClient, ChangeDelay and RunningExtensions. The other searches have every order of messages, so here an exchange takes no
// time, or does not happen.

// Time passes in steps of beat. A voter keeps each of the three leases for just under one, two and four steps.
const (
	beat      = 510 * ms
	fastLease = 500 * ms
	lanLease  = time.Second
	longLease = 2 * time.Second
)

const holderName = "holder"

// logEntry is one state of the log.
type logEntry struct {
	voters    []string
	config    uint64 // the index of the entry that has set the voters
	lease     time.Duration
	slower    time.Duration // the lease of an earlier profile that has not been confirmed as unused, or 0
	extension time.Duration // of the holder
	holder    Membership
	entry     Entry // under the holder's name
	// isDue reports whether the entry may be appended. nil means always.
	isDue func(*memberWorld) bool
}

func (e logEntry) view(disk time.Duration) View {
	view := View{
		Voters:  VotersCommitted{Index: e.config, Names: e.voters},
		Timing:  Timing{Renew: 100 * ms, Lease: e.lease},
		Longest: LongestLease{Profiles: max(e.lease, e.slower), Disk: disk},
		Members: map[string]Membership{holderName: e.holder},
		Entry:   OwnEntry,
	}
	if e.extension != 0 {
		view.Longest.Extensions = map[string]Extension{holderName: {Lease: e.extension, Index: 1}}
	}
	return view
}

// follower is how far a node has come in the log.
type follower struct {
	seen     int // the entry of its view
	replayTo int // the last entry that it had when its process started
}

type modelVoter struct {
	follower
	*MemberVoter
	stored        int // the last entry that it has, committed or not
	disk          time.Duration
	process       Process
	isKnownAsLost bool // it knows that its disk was rolled back
}

type modelHolder struct {
	follower
	*MemberClient
	extendUntil uptime.Instant
}

// memberWorld is one state of the model.
type memberWorld struct {
	log                 []logEntry
	now                 uptime.Instant
	appended, committed int
	voters              []*modelVoter
	holder              modelHolder
	delay               ChangeDelay
	extensions          RunningExtensions
	processes           uint64         // how many voters have started, so that each numbers its sessions differently
	faults              int            // how many have happened
	mustEndBy           uptime.Instant // when the holder must have lost the address for good
}

// newMemberWorld returns a cluster that has just started, with the log committed up to an entry.
func newMemberWorld(log []logEntry, committed, voters int) *memberWorld {
	w := &memberWorld{log: log, now: uptime.Instant(time.Hour), appended: committed, committed: committed, mustEndBy: uptime.Never}
	w.delay.Elected(w.now, 1)
	w.leaderFollows()
	for i := range voters {
		w.voters = append(w.voters, &modelVoter{follower: follower{committed, committed}, stored: committed, disk: log[committed].lease})
		w.startVoter(i, nil)
		w.register(i)
	}
	w.startHolder(follower{committed, committed})
	return w
}

func (w *memberWorld) newest() View { return w.log[w.committed].view(0) }

func (w *memberWorld) leaderFollows() {
	w.delay.Follow(w.now, w.newest())
	w.extensions.Follow(w.now, w.newest())
}

// endWithinALease records that the holder's lease must not be renewed any more.
func (w *memberWorld) endWithinALease() { w.mustEndBy = min(w.mustEndBy, w.now.Add(w.log[0].lease)) }

func (w *memberWorld) startVoter(i int, saved *VoterState) {
	v := w.voters[i]
	w.processes++
	v.MemberVoter = NewMemberVoter(voterName(i), w.now, 1000*w.processes, saved)
	v.process = OtherProcess
	w.voterFollows(i)
}

// register commits that a voter's process has started, and lets the voter learn of that.
func (w *memberWorld) register(i int) {
	v := w.voters[i]
	v.seen = w.committed
	v.stored = max(v.stored, v.seen)
	v.process = OwnProcess
	w.voterFollows(i)
}

func (w *memberWorld) voterFollows(i int) {
	v := w.voters[i]
	view := w.log[v.seen].view(v.disk)
	view.Process = v.process
	view.IsReplayed = v.seen >= v.replayTo
	w.stepVoter(i, view)
	w.stepVoter(i, Tick{}) // A startup wait may be over as soon as it is known.
	if view.Members[holderName] != Member {
		w.endWithinALease()
	}
}

// stepVoter returns what the voter sends to the holder. Its disk is fast.
func (w *memberWorld) stepVoter(i int, event MemberVoterEvent) (sent []ClientEvent) {
	v := w.voters[i]
	for _, action := range v.Step(w.now, event) {
		switch action := action.(type) {
		case StoreMaxLease:
			v.disk = action.Lease
			w.stepVoter(i, MaxLeaseStored(action))
		case RenewResponse:
			sent = append(sent, action)
		case SendVoters:
			sent = append(sent, action.Voters)
		}
	}
	return sent
}

func (w *memberWorld) startHolder(from follower) {
	var previous LeaseID
	if w.holder.MemberClient != nil {
		previous = w.holder.id
	}
	w.holder.follower = from
	w.holder.MemberClient = NewMemberClient(holderName, NewClient(previous+1, previous, ProvisionalTiming(0)))
	w.holderFollows()
	w.holder.Step(w.now, chosen)
}

func (w *memberWorld) holderFollows() {
	h := &w.holder
	view := w.log[h.seen].view(0)
	view.Entry = w.log[h.seen].entry
	view.IsReplayed = h.seen >= h.replayTo
	w.perform(h.Follow(w.now, view, h.extendUntil))
	if view.Entry != OwnEntry {
		w.endWithinALease()
	}
}

// perform removes what the holder revokes, and returns its requests.
func (w *memberWorld) perform(actions []ClientAction) (requests []SendRequest) {
	for _, action := range actions {
		switch action := action.(type) {
		case Revoke:
			w.holder.Step(w.now, Removed(action))
		case SendRequest:
			requests = append(requests, action)
		}
	}
	return requests
}

// renew lets the holder and the given voters exchange messages until they agree. All other messages are lost.
func (w *memberWorld) renew(voters ...int) {
	const rounds = 4 // for a session, a lease, a grant, and a longer lease that the voter had to store first
	for range rounds {
		w.holder.makeRenewalDue()
		for _, r := range w.perform(w.holder.Step(w.now, Tick{})) {
			for _, i := range voters {
				if r.To == voterName(i) {
					w.deliver(i, r.Request)
				}
			}
		}
	}
}

func (w *memberWorld) deliver(i int, request RenewRequest) {
	v := w.voters[i]
	renewals := Renewals{List: []Renewal{{holderName, request}}, LogConfig: w.log[v.stored].config, MayPromise: !v.isKnownAsLost}
	for _, response := range w.stepVoter(i, renewals) {
		w.perform(w.holder.Step(w.now, response))
	}
}

func (w *memberWorld) passTime() {
	w.now = w.now.Add(beat)
	for i := range w.voters {
		w.stepVoter(i, Tick{})
	}
	w.perform(w.holder.Step(w.now, Tick{}))
}

// mayCommit reports whether the next entry is in the log, and a quorum of its voters has it if it changes them.
func (w *memberWorld) mayCommit() bool {
	if w.committed == w.appended {
		return false
	}
	next := w.log[w.committed+1]
	stored := 0
	for i, v := range w.voters {
		if slices.Contains(next.voters, voterName(i)) && v.stored > w.committed {
			stored++
		}
	}
	return next.config == w.log[w.committed].config || stored >= Quorum(len(next.voters))
}

// problem describes the invariant that the state violates, or returns "".
func (w *memberWorld) problem(isLogComplete bool) string {
	if left := w.holder.LatestExpiry().Sub(w.now); isLogComplete && left > w.newest().Longest.InUse() {
		return fmt.Sprintf("split brain is possible: the holder has a lease of %v, which no leader would wait for", left)
	}
	if !w.holder.addresses[x1].held || !w.now.Before(w.holder.deadline) {
		return ""
	}
	if !w.now.Before(w.mustEndBy) {
		return "the holder keeps a lease that it should have lost"
	}
	names, free := w.log[w.committed].voters, 0
	for i, v := range w.voters {
		if voter := v.Voter(); slices.Contains(names, voterName(i)) && voter != nil && !voter.InStartupWait() && voter.Owner(x1) == 0 {
			free++
		}
	}
	if free >= Quorum(len(names)) {
		return "split brain: the holder serves, and a quorum would grant the address to another node"
	}
	return ""
}

// key is equal for states that have the same future. Instants are relative, and equal once they are too old to matter.
func (w *memberWorld) key() string {
	var b []byte
	add := func(values ...any) { b = fmt.Appendln(b, values...) }
	until := func(t uptime.Instant) time.Duration { return max(0, min(t, w.now.Add(time.Minute)).Sub(w.now)) }
	since := func(t uptime.Instant) time.Duration { return min(w.now.Sub(t), longLease+beat) }

	add(w.appended, w.committed, w.faults, until(w.mustEndBy))
	if w.appended+1 < len(w.log) {
		add(since(w.delay.since), since(w.extensions.byNode[holderName].seenAt))
	}
	h, a := w.holder, w.holder.addresses[x1]
	add(h.follower, h.extendUntil == 0, until(h.extendUntil), h.isCurrent, h.voters.Index, h.hasLease, a.held, until(a.carriedUntil))
	for i, v := range w.voters {
		add(v.follower, v.stored, v.disk, v.process, v.isKnownAsLost, v.registration, v.isCurrent)
		if p := h.peers[voterName(i)]; p != nil {
			add(until(p.expiry), a.granted&p.bit != 0)
		}
		if v.voter == nil {
			add(since(v.forgotAt))
			continue
		}
		add(until(v.voter.grantAfter), v.voter.maxLease, v.voter.timing.Lease)
		for _, id := range slices.Sorted(maps.Keys(v.voter.sessions)) {
			s := v.voter.sessions[id]
			add(id == h.id, until(s.expiry), s.lease, v.voter.Owner(x1) == id)
		}
	}
	return string(b)
}
