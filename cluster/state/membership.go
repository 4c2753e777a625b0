package state

import "fmt"

func (i Init) apply(c *change) error {
	if c.Cluster != "" {
		return fmt.Errorf("%w: its id is %s", ErrExists, c.Cluster)
	}
	if err := i.Profile.apply(c); err != nil {
		return err
	}
	c.Cluster = i.Cluster
	c.record(Event{Kind: EventFounded, Node: i.Node.Name, Reason: "cluster " + i.Cluster})
	return Join{Node: i.Node}.apply(c)
}

func (j Join) apply(c *change) error {
	n := j.Node
	if n.Name == "" || n.DataDirID == "" {
		return fmt.Errorf("%w: a node needs a name and an instance", ErrInvalid)
	}
	next := Node{Name: n.Name, DataDirID: n.DataDirID, Wanted: n.Wanted, Joined: c.at}
	if err := c.CheckNameFree(n.Name, n.DataDirID); err != nil {
		return err
	}
	if old := c.Nodes[n.Name]; old != nil {
		if next = *old; c.RunsElsewhere(n) {
			return fmt.Errorf("%s may still be alive at %s: %w", n.Name, old.Address, ErrRunning)
		}
	}
	if c.Nodes[n.Name] == nil {
		c.record(Event{Kind: EventJoined, Node: n.Name, Reason: "at " + n.Address})
	}
	next.Gossip, next.Address, next.Labels, next.Leaving = n.Gossip, n.Address, n.Labels, false
	c.Nodes[n.Name] = &next
	return nil
}

// RunsElsewhere reports whether a member that asks from a new address may still run at its former one: a copy of its data
// directory on another host would ask for the same. With two voters, the end of the former process could not be committed
// before the new address is known. So there the node that admits the member makes sure that nobody answers at the former
// address.
func (s *State) RunsElsewhere(n Node) bool {
	old := s.Nodes[n.Name]
	return old != nil && old.Live() && !old.IsAt(n) && len(s.Voters.Names) != 2
}

// CheckNameFree returns why a data directory cannot join under a name, or nil if it can.
func (s *State) CheckNameFree(name, instance string) error {
	switch old := s.Nodes[name]; {
	case old == nil || old.DataDirID == instance:
		return nil
	case old.Leaving:
		return fmt.Errorf("%w: %s was a member and is not out of the cluster yet; try again in a while, or see `vipctl status` there", ErrWrongDataDir, name)
	}
	return fmt.Errorf("%w: %s is a member already, with another data directory; if that host was wiped or replaced, take the old one out with `vipctl remove %s` on a member first", ErrWrongDataDir, name, name)
}

func (l Leave) apply(c *change) error {
	n, err := c.node("remove", l.Node)
	switch {
	case err != nil:
		return nil
	case l.DataDirID != "" && n.DataDirID != l.DataDirID:
		return fmt.Errorf("replace %s: %w", l.Node, ErrWrongDataDir)
	case l.DataDirID != "" && n.Live():
		return fmt.Errorf("replace %s: %w", l.Node, ErrRunning)
	}
	if !n.Leaving {
		c.record(Event{Kind: EventLeaving, Node: l.Node})
	}
	n.Leaving = true
	return nil
}

func (r Remove) apply(c *change) error {
	n := c.Nodes[r.Node]
	if n == nil {
		return nil
	}
	if n.Live() {
		return fmt.Errorf("remove %s: %w", r.Node, ErrRunning)
	}
	delete(c.Nodes, r.Node)
	delete(c.Recorded, r.Node)
	c.recordVoters()
	c.record(Event{Kind: EventRemoved, Node: r.Node})
	return nil
}

// Recover begins a new generation of the cluster with one member, after the majority of the voters was lost. All
// other members are removed; what they hold stays theirs until their promises have ended.
type Recover struct {
	Cluster string `json:"cluster"` // its new id
	Node    string `json:"node"`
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
	c.record(Event{Kind: EventRescued, Node: r.Node, Reason: "the majority of the voters was lost; the cluster continues as " + r.Cluster})
	return nil
}
