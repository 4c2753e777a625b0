package serving

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/uptime"
)

const (
	// successorTimeout is how long a holder waits for the successor that the log names before it corrects the log. It
	// waits at least two leases, because a successor behind a cut link needs one to prove that it is alive.
	successorTimeout = 2 * time.Second

	// recoveryTime is how long it can take to elect a leader and place the groups after quorum has returned.
	recoveryTime = 3 * time.Second
)

// Takeover records that this node has started to serve a group.
type Takeover struct {
	Group      string
	Generation uint64
	At         uptime.Instant
	// Gap is an upper bound for the downtime before the takeover. It is 0 if there was none, or if it is unknown.
	Gap time.Duration
	// After is the loss of quorum that preceded the takeover, or zero.
	After explain.QuorumLoss
	// Continues is set if the node has merely been assigned or granted the group again, and no other has served it.
	Continues bool
	// From and Why describe a move that the log lacks, because the group has left this node again before a commit. They are zero
	// for any other.
	From string
	Why  state.Reason
}

// takeoverInput is what the takeover tracker needs to know in one step.
type takeoverInput struct {
	now     uptime.Instant
	view    *state.State
	node    string
	waiting []state.Holding // addresses that are assigned to this node and not granted yet
	served  []state.Holding
	// preparing has the groups that are granted in full and wait for their prepare script.
	preparing []string
	// leaving has the groups that a successor has claimed, or that are being handed over for another reason.
	leaving map[string]bool
	// downtimeSince returns an upper bound for the time since a failed node last served its groups.
	downtimeSince func(node string) time.Duration
	// quorumLoss is this node's last loss of quorum.
	quorumLoss explain.QuorumLoss
	// heldElsewhere reports whether another node has held a group after an instant.
	heldElsewhere func(group string, after uptime.Instant) bool
	// whyYielded returns why the assigned holder of a group reports that it is ineligible, or a zero Reason.
	whyYielded func(group string) state.Reason
}

// outageOf returns the loss of quorum that has just ended, if no node has held the group since. In that case no other
// node had a quorum either, or it would have taken the group.
func (in takeoverInput) outageOf(group string) explain.QuorumLoss {
	recent := in.quorumLoss.EndedWithin(in.now, 2*in.view.Profile.Lease+recoveryTime)
	// Two leases after the loss began, any node that still held the group had a quorum.
	if recent && !in.heldElsewhere(group, min(in.quorumLoss.Until, in.quorumLoss.Since.Add(2*in.view.Profile.Lease))) {
		return in.quorumLoss
	}
	return explain.QuorumLoss{}
}

// takeoverTracker follows the groups that this node has in full. A successor takes a group over before the Raft log
// says so; the tracker decides which of these moves have to be written to the log, and which to the history. It performs
// no I/O, and is safe for concurrent use.
type takeoverTracker struct {
	mu           sync.Mutex
	tenures      map[string]*tenure        // by group
	waitingSince map[string]uptime.Instant // by group that is assigned to this node and not here in full
	// inheritedAt has the groups to which a change of the specification has passed an address that this node was serving.
	inheritedAt map[string]uptime.Instant
}

// tenure is one uninterrupted period in which this node has a group.
type tenure struct {
	Takeover                       // Generation is that of the assignment by which the node has the group
	spec         *state.Group      // as of the last step
	served       bool              // false while the group is being prepared
	recorded     uint64            // the last generation that was passed to the history
	supersededAt uptime.Instant    // since when a newer assignment names another node, or 0
	supersededBy uint64            // the generation of that assignment
	before       *state.Assignment // at the start of the tenure
	yielded      state.Reason      // why the previous holder gave the group up by itself, if it did
}

func newTakeoverTracker() *takeoverTracker {
	return &takeoverTracker{
		tenures:      map[string]*tenure{},
		waitingSince: map[string]uptime.Instant{},
		inheritedAt:  map[string]uptime.Instant{},
	}
}

// update returns the takeovers that are new to the history: those that the log has confirmed since the last call, and those
// that it never will.
func (t *takeoverTracker) update(in takeoverInput) []Takeover {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followAddresses(in)
	isWaiting := map[string]bool{}
	for _, h := range in.waiting {
		isWaiting[h.Group] = true
		if t.waitingSince[h.Group] == 0 {
			t.waitingSince[h.Group] = in.now
		}
	}

	isServed := map[string]bool{} // has every group that is here in full
	for _, group := range in.preparing {
		isServed[group] = false
	}
	for _, h := range in.served {
		if !isWaiting[h.Group] && len(h.Addresses) == len(in.view.Groups[h.Group].Addresses) {
			isServed[h.Group] = true
		}
	}

	var confirmed []Takeover
	for _, group := range slices.Sorted(maps.Keys(isServed)) {
		if t.tenures[group] == nil {
			t.tenures[group] = t.begin(in, group)
		}
		if takeover, ok := t.tenures[group].update(in, isServed[group]); ok {
			confirmed = append(confirmed, takeover)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(t.tenures)) {
		if _, isHere := isServed[group]; isHere {
			continue
		}
		// Clients saw this move, so it belongs in the history, although the group has left before the log named this node.
		if ended := t.tenures[group]; ended.served && ended.recorded == 0 && ended.Generation != 0 {
			ended.From, ended.Why = cmp.Or(ended.before.Holder, ended.before.Last), ended.reason(ended.before)
			confirmed = append(confirmed, ended.Takeover)
		}
		delete(t.tenures, group)
	}
	maps.DeleteFunc(t.waitingSince, func(group string, _ uptime.Instant) bool { return !isWaiting[group] })
	return confirmed
}

// followAddresses notes the groups that have inherited an address from a group that this node holds. The caller holds mu.
func (t *takeoverTracker) followAddresses(in takeoverInput) {
	maps.DeleteFunc(t.inheritedAt, func(_ string, at uptime.Instant) bool { return in.now.Sub(at) > recoveryTime })
	for name, tenure := range t.tenures {
		former := tenure.spec
		tenure.spec = in.view.Groups[name]
		if tenure.spec == former {
			continue
		}
		for _, address := range former.Addresses {
			if heir := in.view.GroupOf(address.Prefix.Addr()); heir != nil && heir.Name != name {
				t.inheritedAt[heir.Name] = in.now
			}
		}
	}
}

// begin returns the tenure of a group that has just arrived. The caller holds mu.
func (t *takeoverTracker) begin(in takeoverInput, group string) *tenure {
	a := in.view.Assignments[group]
	takeover := Takeover{Group: group, Generation: a.Generation, At: in.now}
	if since := t.waitingSince[group]; since != 0 {
		if hadEarlierHolder(in.view, group) {
			takeover.Gap = in.now.Sub(since)
		}
	} else if a.Holder != "" && a.Holder != in.node {
		takeover.Gap = in.downtimeSince(a.Holder)
	}
	if a.Holder != in.node || a.Reason.Cause.IsNodeFailure() || in.view.WasServed(a) {
		takeover.After = in.outageOf(group)
	}
	// A node that has inherited a group's addresses has not taken them over. It hands them to the assigned holder, as it would
	// after an earlier assignment.
	if _, isInherited := t.inheritedAt[group]; isInherited && a.Holder != in.node {
		takeover.Generation = 0
	}
	result := &tenure{Takeover: takeover, spec: in.view.Groups[group], before: a}
	if a.Holder != "" && a.Holder != in.node {
		result.yielded = in.whyYielded(group)
	}
	return result
}

// unrecorded returns the moves to this node that the log lacks: the node took the groups over as a successor, or the
// node that was assigned them since has failed or has not claimed them.
func (t *takeoverTracker) unrecorded(view *state.State, node string, now uptime.Instant) []state.Move {
	t.mu.Lock()
	defer t.mu.Unlock()
	var moves []state.Move
	for _, group := range slices.Sorted(maps.Keys(t.tenures)) {
		tenure := t.tenures[group]
		a := view.Assignments[group]
		if a == nil || a.Holder == node {
			continue
		}
		// The assigned holder has failed, perhaps before this node had learned of that assignment. If this node waited,
		// the leader would choose a new holder, and the group could move a second time.
		orphaned := a.Holder == "" && a.Place(node) > 0
		// Each assignment gets its own timeout. Otherwise this node and the leader could overrule each other in a loop.
		isSuperseded := tenure.supersededAt != 0 && tenure.supersededBy == a.Generation
		successorOverdue := isSuperseded && now.Sub(tenure.supersededAt) > max(successorTimeout, 2*view.Profile.Lease)
		if a.Generation != tenure.Generation && !successorOverdue && !orphaned {
			continue
		}
		reason := tenure.reason(a)
		i := slices.IndexFunc(moves, func(m state.Move) bool { return m.Reason == reason })
		if i < 0 {
			i = len(moves)
			moves = append(moves, state.Move{To: node, Reason: reason, Fault: reason.Cause != state.LacksRole})
		}
		moves[i].Groups = append(moves[i].Groups, state.Expected{Group: group, Generation: a.Generation})
	}
	return moves
}

// update returns the takeover once per generation, when the group is served and the log names this node.
func (t *tenure) update(in takeoverInput, served bool) (Takeover, bool) {
	if !t.served {
		// The prepare script adds to the downtime.
		if t.Gap > 0 {
			t.Gap += in.now.Sub(t.At)
		}
		t.At = in.now
		t.served = served
	}
	a := in.view.Assignments[t.Group]
	if a.Holder != in.node {
		if in.leaving[t.Group] { // The successor is not overdue, but waits for a unit to stop.
			t.supersededAt, t.supersededBy = 0, 0
		} else if a.Generation != t.Generation && a.Generation != t.supersededBy {
			t.supersededAt = in.now
			t.supersededBy = a.Generation
		}
		return Takeover{}, false
	}
	t.Generation = a.Generation
	t.supersededAt = 0
	if !t.served || t.recorded == a.Generation {
		return Takeover{}, false
	}
	takeover := t.Takeover
	t.recorded = a.Generation
	t.Continues = true
	t.Gap = 0
	t.After = explain.QuorumLoss{}
	return takeover, true
}

// reason returns why the voters granted the group to this node instead of the holder in a. That holder adds the
// details to the history when it is back.
func (t *tenure) reason(a *state.Assignment) state.Reason {
	switch {
	case t.After.Since != 0:
		return state.Reason{Cause: state.QuorumLost}
	case a.Holder == "":
		return a.Reason.Lost()
	case a.Holder == t.yielded.Node:
		return t.yielded
	}
	return state.Reason{Cause: state.NodeFailed, Node: a.Holder}
}

// hadEarlierHolder reports whether any node held a group before its current holder.
func hadEarlierHolder(view *state.State, group string) bool {
	return slices.ContainsFunc(view.History, func(e *state.Event) bool {
		return e.Kind == state.EventHolder && e.Group == group && e.From != ""
	})
}
