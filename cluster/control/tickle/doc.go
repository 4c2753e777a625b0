// Package tickle tells the clients of a group that their TCP connections have died with a change of the holder.
//
// The [Publisher] of the holder sends a list of its connections to the next node in line. The [Tickler] of that node keeps
// the list in memory, and tickles the clients as soon as it serves the addresses; see package connections. A node that
// loses a group sends a last list, and closes its sockets once another node holds the group.
//
// A failover never waits for any of this, and a wrong or stale list does no harm. README.md has the limits.
package tickle

import (
	"vipd/cluster/control/serving"
	"vipd/cluster/loop"
	"vipd/vip/connections"
)

const (
	// MaxConnections is the number of connections that a holder lists at most, for all its groups together.
	MaxConnections = 1 << 17
	// connectionsPerCall keeps a call so small that encoding or decoding it takes about a millisecond.
	connectionsPerCall = 4096
)

// Part is a piece of the list of one address. A call between nodes carries several.
type Part struct {
	connections.List
	// Continues is set unless this is the first part of a list, which replaces the previous list of the address.
	Continues bool `json:"continues,omitempty"`
}

// Holder says what this node serves, like [serving.Reconciler].
type Holder interface {
	Active() serving.ActiveGroups
	ActiveChanged() *loop.Topic
}
