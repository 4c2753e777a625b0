package state

import (
	"net/netip"
	"time"
)

// Node is a member of the cluster.
type Node struct {
	Name string `json:"name"`
	// DataDirID is the random ID of the node's data directory. It tells a reinstalled host from the original.
	DataDirID string `json:"data_dir_id"`
	// Gossip is the host:port for memberlist.
	Gossip string `json:"gossip"`
	// Address is the host:port for Raft and RPCs.
	Address string `json:"address"`
	// Incarnation is the random ID of the daemon process that runs as this member. It is empty if the daemon has
	// stopped or was declared failed.
	Incarnation string `json:"incarnation,omitempty"`
	// ExtendedLease is the lease that the node may request during a restart-hold. It is 0 at other times.
	ExtendedLease time.Duration `json:"extended_lease,omitempty"`
	// ExtendedAt is the Raft index of the command that set ExtendedLease last. It tells two restart-holds apart.
	ExtendedAt uint64 `json:"extended_at,omitempty"`
	// ProfileIndex is that of the latest profile that the node has confirmed; see [ConfirmProfile].
	ProfileIndex uint64 `json:"profile_index,omitempty"`
	// Drained is set while an operator wants the node to hold no groups.
	Drained bool `json:"drained,omitempty"`
	// Labels come from the node file. Group.Selector matches them.
	Labels map[string]string `json:"labels,omitempty"`
	// Leaving is set while the node is being removed. It holds no groups, but votes until it has left Raft's
	// configuration.
	Leaving bool `json:"leaving,omitempty"`
	// Wanted is the role that an operator chose, or Auto.
	Wanted Role      `json:"wanted,omitempty"`
	Joined time.Time `json:"joined"`
	// RevokeOnRemoval is set on a leaving witness, unless it only replaces its data directory and keeps its keys.
	RevokeOnRemoval bool `json:"revoke_on_removal,omitempty"`
}

// IPs returns the IP addresses at which other nodes reach n. The result may contain duplicates.
func (n *Node) IPs() []netip.Addr {
	var ips []netip.Addr
	for _, address := range []string{n.Gossip, n.Address} {
		if at, err := netip.ParseAddrPort(address); err == nil {
			ips = append(ips, at.Addr().Unmap().WithZone(""))
		}
	}
	return ips
}

// IsAt reports whether n has the same network addresses as other.
func (n *Node) IsAt(other Node) bool { return n.Gossip == other.Gossip && n.Address == other.Address }

// IsWitness reports whether n is a witness. It returns false for a nil Node.
func (n *Node) IsWitness() bool { return n != nil && n.Wanted == Witness }

// Live reports whether the cluster considers n's daemon to be running. It returns false for a nil Node.
func (n *Node) Live() bool { return n != nil && n.Incarnation != "" }

// Drain makes a node give up all its groups, or allows it to hold groups again.
type Drain struct {
	Node string `json:"node"`
	On   bool   `json:"on"`
}

func (d Drain) apply(c *change) error {
	n, err := c.node("drain", d.Node)
	if err != nil {
		return err
	}
	switch {
	case d.On && !n.Drained:
		c.record(Event{Kind: EventDrained, Node: d.Node})
	case !d.On && n.Drained:
		c.record(Event{Kind: EventUndrained, Node: d.Node})
	}
	n.Drained = d.On
	return nil
}
