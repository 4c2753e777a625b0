package cluster

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/api"
	"vipd/cluster/placement"
)

// Leave makes this node leave its cluster.
func (n *Node) Leave(ctx context.Context, r api.LeaveRequest, progress api.Progress) (api.None, error) {
	m := n.current()
	if w := n.blocked.Load(); w != nil {
		return api.None{}, errors.New("this node cannot leave its cluster while it waits for " + w.For)
	}
	if m == nil {
		return api.None{}, errors.Join(n.abandon(), n.removeFence())
	}
	if copies := m.ForeignAddresses(); len(copies) > 0 && len(m.View().Nodes) > 1 && !r.Force {
		c := copies[0]
		return api.None{}, fmt.Errorf("%s is on %s of this host, and vipd did not put it there: once the node has left, the host would answer for it in addition to "+
			"the holder; remove it from the host's configuration, and from the interface with `%s`; or use --force",
			c.First.Addr(), c.Interface, c.Removal())
	}
	switch {
	case m.Keyring.Outdated() && r.Force:
	case m.Keyring.Outdated():
		return api.None{}, errors.New("the cluster's secret was rotated while this node was off, so it cannot ask the others to remove it; use --force " +
			"to forget the cluster here, and `vipctl remove " + m.Self.Node + "` on a member; or let it join again: `vipctl token` on a member, `vipctl join -` here")
	case m.RemovedByOthers(ctx):
	case len(m.View().Nodes) > 1:
		if err := placement.CheckRemovable(m.View(), m.Self.Node); err != nil {
			return api.None{}, err
		}
		if !r.Force {
			if err := n.admin.CheckLeave(m); err != nil {
				return api.None{}, err
			}
		}
		if err := m.Leave(ctx, progress); err != nil {
			return api.None{}, err
		}
	case !r.Force && len(m.View().Nodes) == 0:
		return api.None{}, errors.New("this node has not heard yet who is in the cluster, as after a start without a leader; try again, or use --force to " +
			"forget the cluster here, and `vipctl remove " + m.Self.Node + "` on a member")
	case !r.Force:
		return api.None{}, fmt.Errorf("this is the last node of cluster %s: its groups would be gone with it; use --force to dissolve the cluster", m.Identity.ClusterID)
	}
	return api.None{}, errors.Join(n.options.Dir.SetLeft(true), n.abandon(), n.removeFence())
}

// removeFence removes the fence of a node that is no longer a member.
func (n *Node) removeFence() error {
	if !n.options.Fence {
		return nil
	}
	return n.options.Kernel.RemoveFence()
}
