package migrate

import (
	"slices"

	"vipd/cluster/core/state"
)

// applyWithRuns applies a command of dd323a0d, which called a node's process its run.
func (r *replay) applyWithRuns(cmd oldCommand) {
	switch {
	case cmd.Started != nil:
		r.started(*cmd.Started)
	case cmd.Ended != nil:
		r.ended(*cmd.Ended)
	case cmd.Explain != nil:
		if why := state.Reason(cmd.Explain.Why); r.explain(why) {
			r.record(state.Event{Kind: state.EventReturned, Node: why.Node, Why: why})
		}
	case cmd.Assign != nil:
		var assign state.Assign
		for _, m := range cmd.Assign.Moves {
			m.Move.Reason = state.Reason(m.Reason)
			assign.Moves = append(assign.Moves, m.Move)
		}
		r.delegate(state.Command{Assign: &assign})
	case cmd.SetLines != nil:
		r.delegate(state.Command{SetSuccessors: cmd.SetLines})
	case cmd.ExtendLease != nil:
		r.delegate(state.Command{ExtendLease: &state.ExtendLease{Node: cmd.ExtendLease.Node, Lease: cmd.ExtendLease.Lease}})
	case cmd.Restore != nil:
		cmd.Restore.LastGeneration = cmd.Restore.LastSerial
		r.delegate(state.Command{Restore: &cmd.Restore.Restore})
	default:
		r.delegate(cmd.Command)
	}
}

func (r *replay) started(cmd oldStarted) {
	n := r.Member(cmd.Node, cmd.Instance)
	if n == nil || n.Incarnation == cmd.Run || n.Incarnation != cmd.Former {
		return
	}
	n.Incarnation = cmd.Run
	e := state.Event{Kind: state.EventStarted, Node: cmd.Node, Why: state.Reason(cmd.Why)}
	r.explain(e.Why)
	switch e.Why.Cause {
	case state.DaemonKilled:
		kinds := []state.Kind{state.EventStarted, state.EventReturned, state.EventStopped, state.EventLost}
		i := lastIndex(r.History, func(e *state.Event) bool { return e.Node == cmd.Node && slices.Contains(kinds, e.Kind) })
		if i >= 0 && r.History[i].Kind == state.EventStopped {
			e.Why = state.Reason{}
		}
	case state.DaemonStalled, state.HostSuspended, state.VMPaused, state.NodePartitioned:
		e.Kind = state.EventReturned
	}
	r.record(e)
}

// ended relies on the fact that a node which stops names only itself.
func (r *replay) ended(cmd oldEnded) {
	for _, run := range cmd.Runs {
		if n := r.Nodes[run.Node]; n == nil || n.Incarnation != run.Run {
			continue
		}
		why := state.Reason{Cause: state.NodeStopped, Node: run.Node}
		if cmd.Silent {
			why.Cause = state.NodeFailed
			r.record(state.Event{Kind: state.EventLost, Node: run.Node, Reason: "a majority of the voters does not hear it"})
		} else {
			r.explain(why)
			r.record(state.Event{Kind: state.EventStopped, Node: run.Node})
		}
		r.unregister(run.Node, why, cmd.Silent)
	}
}

// unregister records that a node's process has ended, and takes its groups from it.
func (r *replay) unregister(node string, why state.Reason, isFault bool) {
	r.Nodes[node].Incarnation = ""
	r.Nodes[node].ExtendedLease = 0
	for _, group := range r.AssignedTo(node) {
		a := r.Assignments[group]
		a.Holder, a.Last, a.Since, a.Reason = "", node, r.at, why
		r.faults[group] = isFault
	}
}

// explain replaces the cause of a node's failure wherever it is unknown, and reports whether the history had such a failure.
func (r *replay) explain(why state.Reason) (found bool) {
	replace := func(old *state.Reason) bool {
		if why.Cause == "" || old.Cause != state.NodeFailed || old.Node != why.Node {
			return false
		}
		old.Cause, old.Detail, old.For = why.Cause, why.Detail, why.For
		return true
	}
	for _, e := range r.History {
		if replace(&e.Why) {
			found = true
			e.Fault = e.Fault && why.Cause != state.NodeStopped
		}
	}
	if found {
		for _, a := range r.Assignments {
			replace(&a.Reason)
		}
	}
	return found
}
