package hold

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// takeover is what this node knows of a group that it has in full.
type takeover struct {
	serial     uint64           // of the assignment by which it has the group
	at         promise.Instant  // since when it has it
	gap        time.Duration    // for how long at most nobody answered before
	outage     lease.QuorumLoss // in which there was no majority, so that gap is unknown; zero: there was one
	recorded   uint64           // serial by which the history has it
	superseded promise.Instant  // since when the log names another holder by a newer decision; 0: it does not
}

// noteTakeovers notes which groups are here in full. It returns the takeovers that the log has and the history does not have
// yet.
func (r *Reconciler) noteTakeovers(view *state.State, allocation state.Allocation, held []state.Holding) (fresh []health.Takeover) {
	now := r.Clock.Now()
	waits := map[string]bool{}
	for _, h := range allocation.Waiting {
		waits[h.Group] = true
		if r.waitingSince[h.Group] == 0 {
			r.waitingSince[h.Group] = now
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	here := map[string]bool{}
	for _, h := range held {
		a := view.Assignments[h.Group]
		if waits[h.Group] || len(h.Addresses) < len(view.Groups[h.Group].Addresses) {
			continue
		}
		here[h.Group] = true
		t := r.takeovers[h.Group]
		if t == nil {
			t = &takeover{serial: a.Generation, at: now}
			switch since := r.waitingSince[h.Group]; {
			case since != 0:
				if wasHeld(view, h.Group) {
					t.gap = now.Sub(since)
				}
			case a.Holder != "" && a.Holder != r.Self.Node:
				t.gap = r.Keeper.MaxDowntime(a.Holder)
			}
			if a.Holder != r.Self.Node || a.Reason.Cause.IsNodeFailure() || hadIt(view, a) {
				t.outage = r.outage(h.Group, view.Profile.Lease)
			}
			r.takeovers[h.Group] = t
		}
		switch {
		case a.Holder == r.Self.Node:
			t.serial, t.superseded = a.Generation, 0
			if t.recorded != a.Generation {
				fresh = append(fresh, health.Takeover{Group: h.Group, Generation: a.Generation, At: t.at, Gap: t.gap, After: t.outage})
				t.recorded, t.gap, t.outage = a.Generation, 0, lease.QuorumLoss{}
			}
		case a.Generation != t.serial && t.superseded == 0:
			t.superseded = now
		}
		delete(r.waitingSince, h.Group)
	}
	maps.DeleteFunc(r.takeovers, func(group string, _ *takeover) bool { return !here[group] })
	maps.DeleteFunc(r.waitingSince, func(group string, _ promise.Instant) bool { return !waits[group] })
	return fresh
}

// wasHeld reports whether any node had a group before its present holder.
func wasHeld(view *state.State, group string) bool {
	return slices.ContainsFunc(view.History, func(e *state.Event) bool { return e.Kind == state.EventHolder && e.Group == group && e.From != "" })
}

// hadIt reports whether the holder of an assignment has answered for the group already, since it got that assignment.
func hadIt(view *state.State, a *state.Assignment) bool {
	return slices.ContainsFunc(view.History, func(e *state.Event) bool {
		return e.Kind == state.EventActive && e.Group == a.Group && e.Generation == a.Generation
	})
}

// patience is how long a holder waits for the successor that the log names, before it has the log corrected.
const patience = 2 * time.Second

// Unrecorded returns moves to this node that the log does not have yet: the voters gave it the groups as the next in line, or the holder
// that was chosen since does not come.
func (r *Reconciler) Unrecorded(view *state.State) (moves []state.Move) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.takeovers)) {
		t, a := r.takeovers[name], view.Assignments[name]
		if a != nil && a.Holder != r.Self.Node && (a.Generation == t.serial || t.superseded != 0 && r.Clock.Now().Sub(t.superseded) > patience) {
			why := whyItCame(t, a)
			i := slices.IndexFunc(moves, func(m state.Move) bool { return m.Reason == why })
			if i < 0 {
				i, moves = len(moves), append(moves, state.Move{To: r.Self.Node, Reason: why, Fault: true})
			}
			moves[i].Groups = append(moves[i].Groups, state.Expected{Group: name, Generation: a.Generation})
		}
	}
	return moves
}

// whyItCame returns why the voters gave a group to this node. The former holder itself says what became of it, when it is
// back.
func whyItCame(t *takeover, a *state.Assignment) state.Reason {
	switch {
	case t.outage.Since != 0:
		return state.Reason{Cause: state.QuorumLost}
	case a.Holder == "":
		return a.Reason.Lost()
	}
	return state.Reason{Cause: state.NodeFailed, Node: a.Holder}
}

// outage returns the time without a majority that this node has just had, if nobody has held a group since. Then no other
// node had a majority either: otherwise the group would be there, and not come here now.
func (r *Reconciler) outage(group string, length time.Duration) lease.QuorumLoss {
	if back := r.Keeper.Status().LastLoss; back.EndedWithin(r.Clock.Now(), 2*length+settling) && !r.Reports.HasHeld(group, back.Until) {
		return back
	}
	return lease.QuorumLoss{}
}

// settling is how long it takes to elect a leader, and to have it choose the holders, after a majority is back.
const settling = 3 * time.Second
