package state

import (
	"cmp"
	"fmt"
	"maps"
)

// Init creates the cluster with its first member.
type Init struct {
	Cluster string  `json:"cluster"`
	Profile Profile `json:"profile"`
	Node    Node    `json:"node"`
}

func (i Init) apply(c *change) error {
	if c.Cluster != "" {
		return fmt.Errorf("%w: its ID is %s", ErrExists, c.Cluster)
	}
	if err := i.Profile.apply(c); err != nil {
		return err
	}
	c.Cluster = i.Cluster
	c.record(Event{Kind: EventCreated, Node: i.Node.Name, Reason: "cluster " + i.Cluster})
	return Join{Node: i.Node}.apply(c)
}

// Join adds a member. For an existing member with the same data directory, it updates the addresses and labels.
type Join struct {
	Node Node `json:"node"`
	// Predecessor is the incarnation whose restart-hold the requesting process has adopted, if any. Only a process on the same machine
	// can do that, so the predecessor is not running any more, although its lease goes on.
	Predecessor string `json:"predecessor,omitempty"`
}

func (j Join) apply(c *change) error {
	n := j.Node
	if n.Name == "" || n.DataDirID == "" {
		return fmt.Errorf("%w: a node needs a name and a data directory ID", ErrInvalid)
	}
	if err := c.checkJoinDuringEviction(n); err != nil {
		return err
	}
	if err := c.CheckNameFree(n.Name, n.DataDirID); err != nil {
		return err
	}
	if c.RunsElsewhere(n) && j.Predecessor != c.Nodes[n.Name].Incarnation {
		return fmt.Errorf("%s may still be alive at %s: %w", n.Name, c.Nodes[n.Name].Address, ErrRunning)
	}
	next := Node{Name: n.Name, DataDirID: n.DataDirID, Wanted: n.Wanted, Joined: c.at}
	if old := c.Nodes[n.Name]; old != nil {
		next = *old
	} else {
		kept := c.takeReplaced(n.Name)
		next.Drained = kept.Drained
		next.Wanted = cmp.Or(n.Wanted, kept.Wanted)
		c.record(Event{Kind: EventJoined, Node: n.Name, Reason: "at " + n.Address})
	}
	next.Gossip = n.Gossip
	next.Address = n.Address
	next.Labels = n.Labels
	next.Leaving = false
	next.RevokeOnRemoval = false
	c.Nodes[n.Name] = &next
	return nil
}

// RunsElsewhere reports whether a member that rejoins from a new address may still be running at its old one. The
// request could then come from a copy of its data directory.
//
// A cluster with two voters is exempt, because it cannot commit the end of the old process before it learns the new
// address. There, the admitting node verifies that nothing responds at the old address.
func (s *State) RunsElsewhere(n Node) bool {
	old := s.Nodes[n.Name]
	return old.Live() && !old.IsAt(n) && len(s.Voters.Names) != 2
}

// CheckNameFree returns an error that wraps ErrWrongDataDir if the name belongs to a member with another data
// directory.
func (s *State) CheckNameFree(name, dataDirID string) error {
	switch old := s.Nodes[name]; {
	case old == nil || old.DataDirID == dataDirID:
		return nil
	case old.Leaving:
		return fmt.Errorf("%w: %s is still being removed; try again shortly, or check `vipctl status` on a member",
			ErrWrongDataDir, name)
	}
	return fmt.Errorf("%w: %s is already a member, with a different data directory; "+
		"if that host was wiped or replaced, first run `vipctl remove %s` on a member", ErrWrongDataDir, name, name)
}

// Leave starts the removal of a member. The member keeps its vote until it has left Raft's configuration, after which
// the leader commits Remove. Leave does nothing for an unknown node, so it can be retried.
type Leave struct {
	Node string `json:"node"`
	// DataDirID is set if a reinstalled host is replacing the member. It must then match the member's data directory,
	// and the member must not be running.
	DataDirID string `json:"data_dir_id,omitempty"`
	// Evict also starts an [Eviction], even if the node has been removed already.
	Evict bool `json:"evict,omitempty"`
}

func (l Leave) apply(c *change) error {
	if l.DataDirID == "" {
		c.takeReplaced(l.Node) // an operator's removal forgets the settings
	}
	if l.Evict {
		c.evict(l.Node)
	}
	if c.Nodes[l.Node] == nil {
		return nil
	}
	n, err := c.node("remove", l.Node)
	switch {
	case err != nil:
		return err
	case l.DataDirID != "" && n.DataDirID != l.DataDirID:
		return fmt.Errorf("replace %s: %w", l.Node, ErrWrongDataDir)
	case l.DataDirID != "" && n.Live():
		return fmt.Errorf("replace %s: %w", l.Node, ErrRunning)
	}
	if l.DataDirID != "" {
		c.keepReplaced(n.Name, NodeSettings{Drained: n.Drained, Wanted: n.Wanted})
	}
	if !n.Leaving {
		c.record(Event{Kind: EventLeaving, Node: l.Node})
	}
	n.Leaving = true
	if n.IsWitness() && l.DataDirID == "" {
		n.RevokeOnRemoval = true
	}
	return nil
}

// Remove deletes a member whose daemon is not running. It does nothing for an unknown node.
type Remove struct {
	Node string `json:"node"`
}

func (r Remove) apply(c *change) error {
	n := c.Nodes[r.Node]
	if n == nil {
		return nil
	}
	if n.Live() {
		return fmt.Errorf("remove %s: %w", r.Node, ErrRunning)
	}
	if n.RevokeOnRemoval {
		c.revoke(r.Node)
	}
	delete(c.Nodes, r.Node)
	delete(c.Recorded, r.Node)
	c.forgetLosses(func(l Loss) bool { return l.Node == r.Node })
	c.recordVoters()
	c.record(Event{Kind: EventRemoved, Node: r.Node})
	return nil
}

// Recover continues the cluster under a new ID from a single member, after quorum was lost permanently. All other
// members are marked as leaving. They keep their groups until their leases have expired.
type Recover struct {
	Cluster string `json:"cluster"` // the new ID
	Node    string `json:"node"`    // the surviving member
}

func (r Recover) apply(c *change) error {
	if _, err := c.node("recover from", r.Node); err != nil {
		return err
	}
	c.Cluster = r.Cluster
	for name, n := range c.Nodes {
		next := *n
		next.Leaving = name != r.Node
		c.Nodes[name] = &next
	}
	c.record(Event{Kind: EventRecovery, Node: r.Node, Reason: "quorum was lost; the cluster continues as " + r.Cluster})
	return nil
}

// NodeSettings are what an operator has set for a node. They survive the replacement of its data directory.
type NodeSettings struct {
	Drained bool `json:"drained,omitempty"`
	Wanted  Role `json:"wanted,omitempty"`
}

// keepReplaced remembers the settings of a node that is about to rejoin with a new data directory.
func (c *change) keepReplaced(node string, settings NodeSettings) {
	replaced := map[string]NodeSettings{}
	maps.Copy(replaced, c.Replaced)
	replaced[node] = settings
	c.Replaced = replaced
}

// takeReplaced returns and forgets the settings that keepReplaced remembered for a node, if any.
func (c *change) takeReplaced(node string) NodeSettings {
	settings := c.Replaced[node]
	c.Replaced = maps.Clone(c.Replaced)
	delete(c.Replaced, node)
	if len(c.Replaced) == 0 {
		c.Replaced = nil // as after decoding a snapshot
	}
	return settings
}
