package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// recoveryQueryTimeout is how long a member may take to respond before it counts as unreachable.
const recoveryQueryTimeout = 2 * time.Second

// RecoveryStatus is a member's response to the "recovery-status" call.
type RecoveryStatus struct {
	Term   uint64 `json:"term"` // of the last log entry
	Index  uint64 `json:"index"`
	Leader string `json:"leader,omitempty"` // empty if the member knows no leader
	// Voters are the voters in the member's newest configuration. It votes for no other candidate.
	Voters []string `json:"voters,omitempty"`
	// CannotVote is set if the member's disk was rolled back or has failed.
	CannotVote bool `json:"cannot_vote,omitempty"`
	// Required is a committed entry that a candidate needs for the member's vote, even if the member lacks that entry.
	Required consensus.LogPosition `json:"required,omitzero"`
	// Witness is set if the member has only the keys of a witness, and so cannot run a recovery. The member's role in the state
	// does not show that: a witness is a learner until it is promoted, and an operator can give it another role.
	Witness bool `json:"witness,omitempty"`
}

// RecoveryStatusOf returns the status of a running node.
func RecoveryStatusOf(raft *consensus.Node, keys *trust.Keyring) RecoveryStatus {
	last := raft.LastPersisted()
	status := RecoveryStatus{
		Term:       last.Term,
		Index:      last.Index,
		Voters:     raft.VoterNames(),
		CannotVote: raft.RolledBack() != nil || raft.DiskErr() != nil,
		Required:   raft.RequiredEntry(),
		Witness:    keys.IsWitness(),
	}
	if raft.HasLeader() {
		status.Leader, _ = raft.Leader()
	}
	return status
}

// QueryMembers returns the status of every member of a state, sorted by name. own is the status of the node self.
func QueryMembers(
	ctx context.Context, calls *trust.CallClient, view *state.State, self string, own RecoveryStatus,
) []RecoveryMember {
	ctx, cancel := context.WithTimeout(ctx, recoveryQueryTimeout)
	defer cancel()
	members := make([]RecoveryMember, len(view.Nodes))
	var queries sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		m := &members[i]
		m.Name = name
		m.Role = string(view.RoleOf(name))
		if name == self {
			m.setStatus(own)
			continue
		}
		queries.Go(func() {
			var status RecoveryStatus
			err := calls.Call(ctx, view.Nodes[name].Address, "recovery-status", struct{}{}, &status)
			var other *trust.WrongClusterError
			switch {
			case err == nil:
				m.setStatus(status)
			case errors.As(err, &other) && Supersedes(other.Peer, other.Own):
				m.Successor = other.Peer
			case !errors.As(err, new(*url.Error)):
				m.Problem = err.Error()
			}
		})
	}
	queries.Wait()
	return members
}

// LogState is the state at the end of a log, including uncommitted entries. It is the response to the "log-state" call.
type LogState struct {
	Position consensus.LogPosition `json:"position"`
	Snapshot []byte                `json:"snapshot"` // as written by state.State.Encode
}

// LogStateOf returns the state at the end of a running node's log.
func LogStateOf(raft *consensus.Node) (LogState, error) {
	s, position, err := raft.StateAtLogEnd()
	if err != nil {
		return LogState{}, err
	}
	var snapshot bytes.Buffer
	err = s.Encode(&snapshot)
	return LogState{Position: position, Snapshot: snapshot.Bytes()}, err
}

// FetchLogState returns the state at the end of another member's log.
func FetchLogState(ctx context.Context, calls *trust.CallClient, from *state.Node) (*RecoveryBase, error) {
	var response LogState
	if err := calls.Call(ctx, from.Address, "log-state", struct{}{}, &response); err != nil {
		return nil, fmt.Errorf("fetch the newest state from %s: %w", from.Name, err)
	}
	s, err := state.Decode(bytes.NewReader(response.Snapshot))
	if err != nil {
		return nil, fmt.Errorf("decode the state of %s: %w", from.Name, err)
	}
	return &RecoveryBase{State: s, Position: response.Position}, nil
}
