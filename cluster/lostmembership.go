package cluster

import (
	"errors"

	"vipd/cluster/consensus"
	"vipd/cluster/member"
	"vipd/storage"
)

// newInstance turns this data directory into that of a new instance, which asks the cluster to take the place of the former
// one. A disk that lost data needs that, because a voter must not forget anything. The caller holds mu, and nothing uses the
// directory.
func (n *Node) newInstance(id storage.Identity) error {
	next := storage.Identity{
		Node: id.Node, ClusterID: id.ClusterID, Secret: id.Secret, Accepted: id.Accepted, Listen: id.Listen, Peers: id.Peers, Replaces: id.Replaces,
	}
	if next.Replaces == "" { // otherwise the cluster has not admitted this instance
		next.Replaces = n.options.Dir.DataDirID()
	}
	if err := n.options.Dir.DiscardLog(); err != nil {
		return err
	}
	if err := n.options.Dir.ForgetCluster(); err != nil {
		return err
	}
	stores, err := n.options.Dir.OpenRaft(consensus.Logger(n.options.Logger)) // a directory with an identity must have them
	if err == nil {
		err = stores.Close()
	}
	return errors.Join(err, n.options.Dir.SaveIdentity(next))
}

// ended continues after a membership that ended with an error, if its cause has a remedy. Otherwise it returns the error.
//
// If the disk is damaged, the node joins again as a new instance. If the cluster was recovered without this node, that is written
// down, and the node takes no part in anything until it joins again or leaves.
func (n *Node) ended(r *running, err error) error {
	var dropped *member.SupersededError
	damaged := errors.Is(err, storage.ErrDamaged)
	recovered := errors.Is(err, member.ErrDiskRecovered)
	if !damaged && !recovered && !errors.As(err, &dropped) {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.member.Load() != r {
		return nil
	}
	id, _, failed := n.options.Dir.Identity()
	switch {
	case failed != nil, damaged && !hasOtherMembers(id):
		return errors.Join(err, failed)
	case damaged:
		failed = n.newInstance(id)
	case dropped != nil:
		failed = n.options.Dir.ChangeIdentity(func(id *storage.Identity) { id.Superseded = dropped.By })
	}
	n.member.Store(nil)
	if failed != nil {
		return failed
	}
	return n.resume()
}

// hasOtherMembers reports whether a cluster has members that still have what this disk lost.
func hasOtherMembers(id storage.Identity) bool {
	for _, p := range id.Peers {
		if p.Name != id.Node {
			return true
		}
	}
	return false
}
