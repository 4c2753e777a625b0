package cluster

import (
	"context"
	"errors"
	"fmt"

	"vipd/cluster/api"
	"vipd/cluster/core/membership"
	"vipd/cluster/wiring"
)

// Leave removes this node from its cluster, deletes the cluster's data and removes the fence. The daemon keeps running.
func (n *Node) Leave(ctx context.Context, r api.LeaveRequest, progress api.Progress) (api.None, error) {
	m := n.current()
	if w := n.blocked.Load(); w != nil {
		return api.None{}, errors.New("this node cannot leave its cluster while it waits for " + w.For)
	}
	if m == nil {
		return api.None{}, n.forgetEverything()
	}
	if !r.Force {
		if err := checkNoForeignAddresses(m); err != nil {
			return api.None{}, err
		}
	}
	if err := n.deregister(ctx, m, r.Force, progress); err != nil {
		return api.None{}, err
	}
	return api.None{}, errors.Join(n.options.Dir.SetLeft(true), n.forgetEverything())
}

// forgetEverything stops the member, and removes all that this host has of its cluster.
func (n *Node) forgetEverything() error {
	return errors.Join(n.forgetCluster(), n.options.Dir.ForgetSpecification(), n.removeFence())
}

// checkNoForeignAddresses fails if another program has added a virtual IP to this host. Only the fence keeps the host
// from serving that address beside its holder.
func checkNoForeignAddresses(m *wiring.Member) error {
	foreign := m.ForeignAddresses()
	if len(foreign) == 0 || len(m.View().Nodes) <= 1 {
		return nil
	}
	first := foreign[0]
	return fmt.Errorf("%s is on %s of this host, but vipd did not add it, so leaving would cause split brain; "+
		"remove it from the host's configuration and run `%s`, or use --force",
		first.First.Addr(), first.Interface, first.Removal())
}

// deregister makes the cluster remove this node. If the other members are unreachable, or there are none, it succeeds
// only with force.
func (n *Node) deregister(ctx context.Context, m *wiring.Member, force bool, progress api.Progress) error {
	switch {
	case m.Keyring.Outdated() && force:
		return nil
	case m.Keyring.Outdated():
		return fmt.Errorf("this node missed a rotation of the cluster secret, so it cannot ask the other members "+
			"to remove it; use --force here and run `vipctl remove %s` on a member, "+
			"or join again (`vipctl token` on a member, `vipctl join -` here)", m.Self.Node)
	case m.RemovedByOthers(ctx):
		return nil
	case len(m.View().Nodes) > 1:
		if err := membership.CheckRemovable(m.View(), m.Self.Node); err != nil {
			return err
		}
		if !force {
			if err := n.admin.CheckLeave(); err != nil {
				return err
			}
		}
		return m.Leave(ctx, progress)
	case force:
		return nil
	case len(m.View().Nodes) == 0:
		return fmt.Errorf("this node does not know the cluster's members yet, probably because there is no leader; "+
			"try again, or use --force here and run `vipctl remove %s` on a member", m.Self.Node)
	}
	return fmt.Errorf("this is the last node of cluster %s, so its groups would be lost; "+
		"use --force to dissolve the cluster", m.Identity.ClusterID)
}

// removeFence removes the fence of a node that is no longer a member.
func (n *Node) removeFence() error {
	if !n.options.Fence {
		return nil
	}
	return n.options.Kernel.RemoveFence()
}
