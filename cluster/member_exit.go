package cluster

import (
	"errors"

	"vipd/cluster/core"
	"vipd/cluster/core/consensus"
	"vipd/storage"
)

// planReplacement makes resumeMember reset a data directory that lost data. The node then asks the cluster to replace its
// former self, because a voter that has forgotten something must not continue. The caller holds mu.
func (n *Node) planReplacement(id storage.Identity) {
	next := storage.Identity{
		Node:      id.Node,
		ClusterID: id.ClusterID,
		Secret:    id.Secret,
		Accepted:  id.Accepted,
		Listen:    id.Listen,
		Peers:     id.Peers,
		Replaces:  id.Replaces,
	}
	if next.Replaces == "" { // otherwise the node has not learned that the current directory was admitted
		next.Replaces = n.options.Dir.DataDirID()
	}
	n.replacement = &next
}

// replaceDataDir carries out the planned replacement, if there is one. It can be repeated after an error. The caller holds mu,
// and no member is running.
func (n *Node) replaceDataDir() error {
	if n.replacement == nil {
		return nil
	}
	if err := n.options.Dir.DiscardLog(); err != nil {
		return err
	}
	if err := n.options.Dir.ForgetCluster(); err != nil {
		return err
	}
	// The stores must exist before the identity, or their absence would count as damage.
	stores, err := n.options.Dir.OpenRaft(consensus.Logger(n.options.Logger))
	if err == nil {
		err = stores.Close()
	}
	if err := errors.Join(err, n.options.Dir.SaveIdentity(*n.replacement)); err != nil {
		return err
	}
	n.replacement = nil
	return nil
}

// handleExit handles the error with which a member has stopped, and returns it unless the node can continue.
//
// After damage, the node rejoins with a new data directory. When a failed disk works again, it restarts the member. If
// the node was superseded, it records that and stays inactive until it joins, leaves or recovers.
func (n *Node) handleExit(r *running, err error) error {
	var superseded *core.SupersededError
	damaged := errors.Is(err, storage.ErrDamaged)
	recovered := errors.Is(err, core.ErrDiskRecovered)
	if !damaged && !recovered && !errors.As(err, &superseded) {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.member.Load() != r {
		return nil
	}
	id, _, dirErr := n.options.Dir.Identity()
	switch {
	case dirErr != nil, damaged && !hasOtherMembers(id):
		return errors.Join(err, dirErr)
	case damaged:
		n.planReplacement(id)
	case superseded != nil:
		dirErr = n.options.Dir.ChangeIdentity(func(id *storage.Identity) { id.Superseded = superseded.By })
	}
	n.member.Store(nil)
	if dirErr != nil {
		return dirErr
	}
	return n.resumeMember()
}

// hasOtherMembers reports whether the cluster has other members from which this node can get its data back.
func hasOtherMembers(id storage.Identity) bool {
	for _, p := range id.Peers {
		if p.Name != id.Node {
			return true
		}
	}
	return false
}
