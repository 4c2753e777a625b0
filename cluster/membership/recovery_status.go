package membership

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// askLimit bounds how long members may take to answer.
const recoveryQueryTimeout = 2 * time.Second

// LogPosition is a member's last log entry and the leader that it knows.
type RecoveryStatus struct {
	Term   uint64 `json:"term"` // of the last entry
	Index  uint64 `json:"index"`
	Leader string `json:"leader,omitempty"` // empty: none is known
	// SetBack says that its disk was set back. Such a voter elects at most one that has everything.
	SetBack bool `json:"set_back,omitempty"`
}

// LogPositionOf returns the position of this node.
func RecoveryStatusOf(raft *consensus.Node) (p RecoveryStatus) {
	last := raft.LastPersisted()
	p.Term, p.Index = last.Term, last.Index
	if raft.HasLeader() {
		p.Leader, _ = raft.Leader()
	}
	p.SetBack = raft.RolledBack() != nil
	return p
}

// AskMembers asks the members of a state for their positions. self is this node, which has raft.
func QueryMembers(ctx context.Context, view *state.State, self string, raft *consensus.Node, calls *trust.CallClient) []RecoveryMember {
	ctx, cancel := context.WithTimeout(ctx, recoveryQueryTimeout)
	defer cancel()
	members := make([]RecoveryMember, len(view.Nodes))
	var asking sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		is := &members[i]
		is.Name, is.Role = name, string(view.RoleOf(name))
		asking.Go(func() {
			at, err := RecoveryStatusOf(raft), error(nil)
			if name != self {
				err = calls.Call(ctx, view.Nodes[name].Address, "standing", struct{}{}, &at)
			}
			var unreachable *url.Error
			switch {
			case err == nil:
				is.Answers, is.Term, is.Index, is.Leader, is.SetBack = true, at.Term, at.Index, at.Leader, at.SetBack
			case !errors.As(err, &unreachable):
				is.Problem = err.Error()
			}
		})
	}
	asking.Wait()
	return members
}
