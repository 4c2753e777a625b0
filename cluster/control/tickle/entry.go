package tickle

import (
	"maps"
	"slices"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
	"vipd/vip/connections"
)

// entry is an address that has connections on this host, or had them in the list that was last sent.
type entry struct {
	list   connections.List
	sentTo []process // those that have the current list
	// isReleased is set if the address has left the host. Its list no longer changes then, even if the service stops.
	isReleased bool
	servedAt   uptime.Instant // when a released address was last seen served, or 0 if that was before this process
	isClosed   bool           // the sockets of a released address have been closed
}

// process identifies a running daemon. A daemon that restarts loses its lists.
type process struct{ node, incarnation string }

func processOf(n *state.Node) process { return process{n.Name, n.Incarnation} }

// isMissingOn reports whether a node lacks the current list.
func (e *entry) isMissingOn(n *state.Node) bool { return !slices.Contains(e.sentTo, processOf(n)) }

// newHolder returns the node that has reported serving a released address since it left this host, or "".
func (e *entry) newHolder(cluster health.Cluster) string {
	if !e.isReleased {
		return ""
	}
	holder := cluster.HolderOf(cluster.State.GroupOf(e.list.Local).Name)
	if holder == cluster.Self || !cluster.ReportedAt(holder).After(e.servedAt) {
		return ""
	}
	return holder
}

// recipients returns the nodes that should have the list: the new holder, or else the first other node in line.
//
// The line is empty if a check passes only on the holder, like that for a database's primary. Any host that the group
// allows can then be the next.
func (e *entry) recipients(cluster health.Cluster) (recipients []*state.Node) {
	view := cluster.State
	g := view.GroupOf(e.list.Local)
	isOtherHost := func(n *state.Node) bool { return n.Live() && !n.IsWitness() && n.Name != cluster.Self }
	assignment := view.Assignments[g.Name]
	for _, name := range append([]string{e.newHolder(cluster), assignment.Holder}, assignment.Next...) {
		if n := view.Nodes[name]; isOtherHost(n) {
			return []*state.Node{n}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if n := view.Nodes[name]; isOtherHost(n) && g.Excludes(n) == "" && len(recipients) < maxRecipients {
			recipients = append(recipients, n)
		}
	}
	return recipients
}
