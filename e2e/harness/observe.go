package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/lab"
)

// Leader waits for a leader that also has a lease. The lease rules out a deposed leader that has not noticed yet.
func (c *Cluster) Leader(ctx context.Context) (leader *Node, err error) {
	err = c.awaitNode(ctx, "there is a leader", func(n *Node, s api.Status) error {
		if s.Leader != n.Name {
			return fmt.Errorf("%s is not the leader", n)
		}
		leader = n
		return nil
	})
	return leader, err
}

// Quorate waits for a node that has a lease.
func (c *Cluster) Quorate(ctx context.Context) (quorate *Node, err error) {
	err = c.awaitNode(ctx, "a node has a lease", func(n *Node, _ api.Status) error {
		quorate = n
		return nil
	})
	return quorate, err
}

// awaitNode waits until a node that has a lease satisfies a condition.
func (c *Cluster) awaitNode(ctx context.Context, what string, condition func(*Node, api.Status) error) error {
	return Await(ctx, what, func(ctx context.Context) error {
		errs := []error{errors.New("no node is running")}
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			s, err := n.pollStatus(ctx)
			switch {
			case err != nil:
			case !s.Quorum:
				err = fmt.Errorf("%s has no lease", n)
			default:
				err = condition(n, s)
			}
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// Holder waits until the leader reports that a group has a holder and that all other nodes have released it, and
// returns the holder.
func (c *Cluster) Holder(ctx context.Context, group string) (holder *Node, err error) {
	err = c.AwaitGroup(ctx, group, "is held", func(g api.GroupStatus) bool {
		holder = c.Node(g.Holder)
		return holder != nil && g.Settled()
	})
	return holder, err
}

// AwaitHolder waits until n holds a group and all other nodes have released it.
func (c *Cluster) AwaitHolder(ctx context.Context, group string, n *Node) error {
	return c.AwaitGroup(ctx, group, "is held by "+n.Name, func(g api.GroupStatus) bool {
		return g.Holder == n.Name && g.Settled()
	})
}

// AwaitGroup waits until the leader's status of a group satisfies condition. what describes the condition in errors.
func (c *Cluster) AwaitGroup(ctx context.Context, group, what string, condition func(api.GroupStatus) bool) error {
	return c.awaitNode(ctx, group+" "+what, func(n *Node, s api.Status) error {
		if s.Leader != n.Name {
			return fmt.Errorf("%s is not the leader", n)
		}
		i := slices.IndexFunc(s.Groups, func(g api.GroupStatus) bool { return g.Name == group })
		if i < 0 {
			return fmt.Errorf("%s knows no group %s", n, group)
		}
		if !condition(s.Groups[i]) {
			return fmt.Errorf("status on %s = %+v", n, s.Groups[i])
		}
		return nil
	})
}

// AwaitHealthy waits until all running nodes have a lease, agree on the leader, and see each other as alive.
func (c *Cluster) AwaitHealthy(ctx context.Context) error {
	return Await(ctx, "the cluster is healthy", func(ctx context.Context) error {
		var leader string
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			s, err := n.Status(ctx)
			switch {
			case err != nil:
				return err
			case !s.Quorum:
				return fmt.Errorf("%s has no lease: %q", n, s.Conditions)
			case s.Leader == "" || (leader != "" && leader != s.Leader):
				return fmt.Errorf("%s reports leader %q, but other nodes report %q", n, s.Leader, leader)
			}
			leader = s.Leader
			if err := c.checkAllAlive(n, s); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *Cluster) checkAllAlive(by *Node, s api.Status) error {
	for _, n := range c.Nodes {
		i := slices.IndexFunc(s.Nodes, func(ns api.NodeStatus) bool { return ns.Name == n.Name })
		if n.Running() && (i < 0 || s.Nodes[i].State != "alive") {
			return fmt.Errorf("%s does not see %s alive", by, n)
		}
	}
	return nil
}

// Logs returns the last bytes of each daemon's log, formatted for a test's output.
func (c *Cluster) Logs(bytes int64) string {
	var b strings.Builder
	for _, n := range c.Nodes {
		fmt.Fprintf(&b, "--- vipd on %s (node %s)\n%s\n", n.Host, n, n.Log(bytes))
	}
	return b.String()
}

// HostsOf returns the hosts of the given nodes, for use with [lab.Lab.Partition].
func HostsOf(nodes ...*Node) []*lab.Host {
	hosts := make([]*lab.Host, len(nodes))
	for i, n := range nodes {
		hosts[i] = n.Host
	}
	return hosts
}

// HasCondition reports whether a status has a condition with the given code whose message contains text.
func HasCondition(s api.Status, code condition.Code, text string) bool {
	return slices.ContainsFunc(s.Conditions.WithCode(code), func(c condition.Condition) bool {
		return strings.Contains(c.Message(), text)
	})
}
