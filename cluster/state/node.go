package state

import (
	"net/netip"
	"time"
)

// Node is a member of the cluster.
type Node struct {
	Name      string `json:"name"`
	DataDirID string `json:"data_dir_id"` // random id of its data directory
	Gossip    string `json:"gossip"`      // host:port of memberlist
	Address   string `json:"address"`     // host:port of Raft and node-to-node calls
	// Run is the random id of the process that runs as this member; empty: none does, as far as the cluster knows.
	Incarnation string `json:"incarnation,omitempty"`
	// ExtendedLease is the lease that the node may ask for beyond the profile's; 0: none.
	ExtendedLease time.Duration `json:"extended_lease,omitempty"`
	Drained       bool          `json:"drained,omitempty"` // an operator wants it to hold nothing
	// Labels are those of its node file, such as rack: a. Groups may select nodes by them.
	Labels  map[string]string `json:"labels,omitempty"`
	Leaving bool              `json:"leaving,omitempty"` // being removed: it holds nothing, and votes until Raft's configuration is without it
	Wanted  Role              `json:"wanted,omitempty"`  // the role that an operator chose
	Joined  time.Time         `json:"joined"`
}

// Member returns a node by its name and data directory; nil: it is no member.
func (s *State) Member(name, instance string) *Node {
	if n := s.Nodes[name]; n != nil && n.DataDirID == instance {
		return n
	}
	return nil
}

// IPs returns the addresses at which the other nodes reach this one.
func (n *Node) IPs() (ips []netip.Addr) {
	for _, address := range []string{n.Gossip, n.Address} {
		if at, err := netip.ParseAddrPort(address); err == nil {
			ips = append(ips, at.Addr().Unmap().WithZone(""))
		}
	}
	return ips
}

// IsAt reports whether the node is at the addresses that it says.
func (n *Node) IsAt(says Node) bool { return n.Gossip == says.Gossip && n.Address == says.Address }

// IsWitness reports whether the node votes and holds nothing. It may be called on nil.
func (n *Node) IsWitness() bool { return n != nil && n.Wanted == Witness }

// Live reports whether the node's daemon runs, as far as the cluster knows. It may be called on nil.
func (n *Node) Live() bool { return n != nil && n.Incarnation != "" }

func (d Drain) apply(c *change) error {
	n, err := c.node("drain", d.Node)
	if err != nil {
		return err
	}
	if n.Drained != d.On {
		c.record(Event{Kind: map[bool]Kind{true: EventDrained, false: EventUndrained}[d.On], Node: d.Node})
	}
	n.Drained = d.On
	return nil
}
