package leader

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const selectionRetry = 100 * time.Millisecond

// VoterSelectionOptions configure a VoterSelection.
type VoterSelectionOptions struct {
	Self     string // this node's name
	Clock    platform.Clock
	Log      *slog.Logger
	Raft     *consensus.Node
	Reports  *health.Reports
	Proposer *Proposer
	Transfer *Transfer
	MaxLease func() time.Duration // the longest lease that this voter may have granted
}

// VoterSelection makes Raft's configuration follow the cluster's members. New members become learners, removed ones
// leave the configuration, and package placement decides who votes. See voterChangeDelay for the pause between changes.
type VoterSelection struct {
	VoterSelectionOptions
	suspensions *platform.Suspensions
	wake        chan struct{}

	absentSince map[string]promise.Instant // when this leader first saw each member not running
	changeDelay voterChangeDelay
	configIndex uint64        // of the newest committed configuration seen
	maxLease    time.Duration // in the newest state seen
}

// NewVoterSelection returns a VoterSelection. It starts nothing.
func NewVoterSelection(o VoterSelectionOptions) *VoterSelection {
	return &VoterSelection{
		VoterSelectionOptions: o,
		suspensions:           platform.SuspensionsOf(o.Clock),
		wake:                  loop.Subscribe(o.Raft.Commits().Later(), &o.Reports.Changed),
	}
}

// Run keeps the configuration up to date until ctx ends. Call it each time this node becomes the leader.
func (s *VoterSelection) Run(ctx context.Context) error {
	s.reset(s.Raft.View())
	defer s.changeDelay.Deposed()
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

// reset forgets what this node observed in an earlier term.
func (s *VoterSelection) reset(view *state.State) {
	s.absentSince = map[string]promise.Instant{}
	s.configIndex = view.Voters.Index
	s.maxLease = view.MaxLeaseInUse()
	s.changeDelay.Elected(s.Clock.Now())
}

// step makes at most one change, and returns the delay until the next step.
func (s *VoterSelection) step(ctx context.Context) time.Duration {
	view := s.Raft.View()
	if view.Cluster == "" {
		return loop.UntilTick()
	}
	s.observeMembers(view, s.Clock.Now())
	s.updateChangeDelay(view)
	if version, _ := s.Proposer.UsableVersion(view, state.CommandVersion); version > view.Version {
		s.setVersion(ctx, version)
	}
	if s.Raft.NewestConfig() != view.Voters.Index {
		return selectionRetry // the previous change is not committed yet
	}
	change, delay := s.nextChange(ctx, view, s.Raft.Servers())
	if change == nil {
		return delay
	}
	if err := change(); err != nil {
		if !errors.Is(err, state.ErrNotLeader) {
			s.Log.Warn("cannot change the Raft configuration", "error", err)
		}
		return selectionRetry
	}
	return 0
}

// observeMembers records since when members have not been running.
func (s *VoterSelection) observeMembers(view *state.State, now promise.Instant) {
	for name, node := range view.Nodes {
		if node.Live() {
			delete(s.absentSince, name)
		} else if _, known := s.absentSince[name]; !known {
			s.absentSince[name] = now
		}
	}
}

// updateChangeDelay restarts the delay after a change of the voters. It does the same when the longest lease in use has
// become shorter, because a node may end its extended lease in the log while a normal lease is still left of it.
func (s *VoterSelection) updateChangeDelay(view *state.State) {
	if view.Voters.Index > s.configIndex || view.MaxLeaseInUse() < s.maxLease {
		s.changeDelay.Restart(s.Clock.Now())
	}
	s.configIndex = view.Voters.Index
	s.maxLease = view.MaxLeaseInUse()
}

// mayChangeVoters reports whether the delay since the last change is over.
func (s *VoterSelection) mayChangeVoters(view *state.State) bool {
	if s.suspensions.Since() != 0 {
		s.changeDelay.Restart(s.Clock.Now()) // after a suspend, the clock no longer tells how much time has passed
	}
	return s.changeDelay.Over(s.Clock.Now(), max(view.MaxLeaseInUse(), s.MaxLease()), view.Profile.Margin)
}

// nextChange returns the configuration change that is due, or nil and the delay until the next check.
func (s *VoterSelection) nextChange(
	ctx context.Context, view *state.State, servers map[string]state.Role,
) (change func() error, delay time.Duration) {
	removalBlocked := false
	for name, role := range servers {
		if node := view.Nodes[name]; node != nil && !node.Leaving {
			continue
		}
		if role == state.Voter {
			if !placement.SafeWithout(s.members(view, servers), name) {
				removalBlocked = true // until another member has left, returned or been promoted
				continue
			}
			if !s.mayChangeVoters(view) {
				return nil, selectionRetry
			}
			if name == s.Self {
				s.transferLeadership(ctx)
				return nil, selectionRetry
			}
		}
		s.Log.Info("removing a member from the configuration", "member", name, "role", role)
		return func() error { return s.Raft.RemoveServer(name) }, 0
	}
	for name, node := range view.Nodes {
		switch {
		case servers[name] != "":
		case !node.Leaving:
			s.Log.Info("adding a learner", "member", name, "address", node.Address)
			return func() error { return s.Raft.AddLearner(name, node.Address) }, 0
		case !node.Live(): // a leaving member stays in the state until its daemon has stopped
			return func() error { return s.commit(ctx, state.Command{Remove: &state.Remove{Node: name}}) }, 0
		}
	}
	change, delay = s.nextVoterChange(ctx, view, servers)
	if removalBlocked {
		delay = selectionRetry
	}
	return change, delay
}

// nextVoterChange returns the promotion or demotion that is due, or nil and the delay until the next check.
func (s *VoterSelection) nextVoterChange(
	ctx context.Context, view *state.State, servers map[string]state.Role,
) (func() error, time.Duration) {
	change := placement.NextVoterChange(s.members(view, servers), view.Voting.Limit)
	switch {
	case change == (placement.VoterChange{}):
		return nil, loop.UntilTick()
	case !s.mayChangeVoters(view):
		return nil, selectionRetry
	case change.TransferFirst:
		s.transferLeadership(ctx)
		return nil, selectionRetry
	case change.Demote != "":
		s.Log.Info("demoting a voter to learner", "member", change.Demote, "reason", change.Reason)
		return func() error { return s.Raft.DemoteVoter(change.Demote) }, 0
	default:
		s.Log.Info("promoting a learner to voter", "member", change.Promote, "reason", change.Reason)
		return func() error { return s.Raft.AddVoter(change.Promote, view.Nodes[change.Promote].Address) }, 0
	}
}

// members describes the servers of Raft's configuration for package placement.
func (s *VoterSelection) members(view *state.State, servers map[string]state.Role) []placement.VotingMember {
	now := s.Clock.Now()
	var members []placement.VotingMember
	for name, role := range servers {
		node := view.Nodes[name]
		report, _ := s.Reports.Of(name)
		m := placement.VotingMember{
			Name:     name,
			IsVoter:  role == state.Voter,
			IsLeader: name == s.Self,
			Leaving:  node == nil || node.Leaving,
			Live:     node.Live(),
		}
		if node != nil {
			m.Role = node.Wanted
			// A node that is being replaced is not registered as running, but it follows the log until its removal.
			m.Live = m.Live || (node.Leaving && report.Applied >= view.Index)
		}
		m.Ready = m.Live && report.Applied >= view.Voters.Index && s.Raft.Reaches(name)
		since, absent := s.absentSince[name]
		m.Dead = absent && now.Sub(since) >= view.Voting.ReplaceDelay()
		members = append(members, m)
	}
	return members
}

// transferLeadership steps down, because a leader does not take away its own vote.
func (s *VoterSelection) transferLeadership(ctx context.Context) {
	s.Log.Info("transferring leadership in order to stop voting")
	s.Transfer.TransferToAny(ctx)
}

// setVersion records the command version that all members support, so that it stays usable while one of them is down.
func (s *VoterSelection) setVersion(ctx context.Context, version int) {
	err := s.commit(ctx, state.Command{SetVersion: &state.SetVersion{Version: version}})
	if err != nil && !errors.Is(err, state.ErrNotLeader) {
		s.Log.Warn("cannot raise the cluster's command version", "error", err)
	}
}

func (s *VoterSelection) commit(ctx context.Context, cmd state.Command) error {
	cmd.At = time.Now()
	result, err := s.Proposer.appendToLog(ctx, cmd)
	return errors.Join(err, result.Err)
}
