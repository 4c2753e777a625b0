package history

import (
	"cmp"
	"slices"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/explain"
)

// Explainer adds to the history why other nodes have taken groups over from this one. They know only that its lease
// expired. A [consensus.Syncer] commits the explanation.
type Explainer struct {
	Self   state.Identity
	Health *health.Store
	// LastLoss returns this node's current or most recent loss of quorum.
	LastLoss func() explain.QuorumLoss

	explained *state.State // the last state whose history needed no explanation from this node
}

// Due returns the command that the state lacks, or nil.
func (e *Explainer) Due(view *state.State) *state.Command {
	if view == e.explained || !view.IsUnexplained(e.Self.Node) {
		e.explained = view
		return nil
	}
	cluster := e.Health.Cluster()
	if !e.Self.IsRegisteredIn(view) || cluster.Own().Stopping {
		return nil // The commands that record a start and a stop carry an explanation of their own.
	}
	if why := explanation(cluster, e.LastLoss()); why.Cause != "" {
		return &state.Command{Explain: &state.Explain{Why: why}}
	}
	return nil
}

// explanation returns why other nodes have recently taken over groups from this one. It returns the zero Reason while the
// node has no quorum, because the cause is not certain until then.
func explanation(cluster health.Cluster, loss explain.QuorumLoss) state.Reason {
	own := cluster.Own()
	justFailed := slices.IndexFunc(own.Untested, func(group string) bool {
		a := cluster.State.Assignments[group]
		return a != nil && a.Reason.Cause == state.NodeFailed && a.Reason.Node == cluster.Self && own.GroupProblems[group] != ""
	})
	switch {
	case justFailed >= 0: // The successor was quicker than this node's report.
		return state.Reason{Cause: state.NodeUnhealthy, Node: cluster.Self, Detail: own.GroupProblems[own.Untested[justFailed]]}
	case loss.Why.Cause != "" && loss.Until == 0:
		return state.Reason{}
	case loss.EndedWithin(cluster.Now, time.Minute):
		return loss.Why
	}
	detail := cmp.Or(own.LinkProblem(), "it gave the group up")
	return state.Reason{Cause: state.NodeUnhealthy, Node: cluster.Self, Detail: detail}
}
