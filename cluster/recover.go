package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/leader"
	"vipd/cluster/member"
	"vipd/cluster/membership"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// Recover makes the cluster continue from this node alone. Without Yes it returns the plan and changes nothing.
func (n *Node) Recover(ctx context.Context, r api.RecoverRequest, progress api.Progress) (api.RecoverResult, error) {
	m, err := n.joined()
	if err != nil {
		return api.RecoverResult{}, err
	}
	if m.Keyring.IsWitness() {
		return api.RecoverResult{}, trust.ErrWitness
	}
	if r.DownFor < 0 {
		return api.RecoverResult{}, fmt.Errorf("down for %v makes no sense", r.DownFor)
	}
	// The recovery commits all entries of the log. View may lack some: after a start, this node does not know what is committed.
	view, _, err := m.Raft.StateAtLogEnd()
	if err != nil {
		return api.RecoverResult{}, err
	}
	s := membership.RecoverySituation{Self: m.Self.Node, Leased: m.HasLease(), Lost: r.Lost, Members: membership.QueryMembers(ctx, view, m.Self.Node, m.Raft, m.Calls)}
	if err := ctx.Err(); err != nil {
		return api.RecoverResult{}, err // members that have not answered yet would look lost
	}
	result := api.RecoverResult{Cluster: m.Identity.ClusterID, Node: s.Self}
	if result.Members, result.Unconfirmed, err = membership.DecideRecovery(s); err != nil {
		return api.RecoverResult{}, err
	}
	result.Wait = max(state.MaxLease-r.DownFor, m.Stores.Ceiling.Lease(), view.MaxLeaseInUse())
	if !r.Yes {
		return result, nil
	}
	if len(result.Unconfirmed) > 0 {
		return result, fmt.Errorf("nothing was done: %v may not be lost; name each with --lost, which says "+
			"that it is off and will not run again with its data, or bring it back", result.Unconfirmed)
	}
	result.Next, result.Done = membership.NextClusterID(m.Identity.ClusterID, fmt.Sprintf("%04x", rand.N(1<<16))), true
	progress("continuing as cluster " + result.Next + ", from this node alone")
	own := s.Members[slices.IndexFunc(s.Members, func(is membership.RecoveryMember) bool { return is.Name == s.Self })]
	return result, n.continueAlone(m, result.Next, leader.CommandBy(ctx, m.Self.Node), own, result.Wait)
}

// continueAlone stops this member and starts it again as the only voter of the cluster's next generation.
func (n *Node) continueAlone(m *member.Member, next, by string, own membership.RecoveryMember, wait time.Duration) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.member.Load(); r == nil || r.Member != m {
		return errors.New("this node's membership changed meanwhile; try again")
	}
	err := n.stopMember()
	id, _, failed := n.options.Dir.Identity()
	if err == nil { // first, since the lost voters may have promised more than this one remembers: without a memory it waits
		err = n.options.Memory.Save(nil)
	}
	if err == nil && failed == nil {
		id.ClusterID, id.Recovers = next, by
		err = n.disk().Begin(id, own, wait)
	}
	if failed == nil {
		failed = n.resume()
	}
	if failed != nil {
		n.fail(failed)
	}
	return errors.Join(err, failed)
}

// disk returns the data directory for a recovery.
func (n *Node) disk() membership.RecoveryDisk {
	return membership.RecoveryDisk{Dir: n.options.Dir, Address: n.options.ClusterAddress(), Log: n.options.Logger}
}
