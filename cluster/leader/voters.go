package leader

import (
	"context"
	"errors"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/placement"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

const selectionRetry = 100 * time.Millisecond

// VoterSelection makes Raft's configuration follow the replicated members. New members become learners, removed ones
// leave the configuration, and package placement says who votes. Between two changes of the voters it waits as long as
// the promises need, see voterChangeDelay.
type VoterSelection struct {
	health.Base
	Raft      *consensus.Node
	ceiling   hold.Ceiling // of the leases that this voter may have granted
	proposer  *Proposer
	transfer  *Transfer
	suspended *machine.Suspensions
	wake      chan struct{}

	absentSince map[string]promise.Instant // by member that is off: since when this leader knows that

	changeDelay  voterChangeDelay
	configIndex  uint64        // of the newest committed configuration that changeDelay knows
	longestLease time.Duration // that any member may count by, in the newest state that changeDelay knows
}

// NewVoterSelection returns a VoterSelection. It starts nothing.
func NewVoterSelection(b health.Base, raft *consensus.Node, ceiling hold.Ceiling, proposer *Proposer, transfer *Transfer) *VoterSelection {
	return &VoterSelection{
		Base: b, Raft: raft, ceiling: ceiling, proposer: proposer, transfer: transfer, suspended: machine.SuspensionsOf(b.Clock),
		wake: loop.Subscribe(raft.Commits().Later(), &b.Reports.Changed),
	}
}

// Run keeps the configuration up to date until ctx ends, which is when this node no longer leads.
func (s *VoterSelection) Run(ctx context.Context) error {
	s.begin(s.Raft.View())
	defer s.changeDelay.Deposed()
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

func (s *VoterSelection) step(ctx context.Context) time.Duration {
	view := s.Raft.View()
	if view.Cluster == "" {
		return loop.UntilTick()
	}
	s.updateChangeDelay(view)
	if version, _ := s.proposer.UsableVersion(view, state.CommandVersion); version > view.Version {
		s.setVersion(ctx, version)
	}
	if s.Raft.NewestConfig() != view.Voters.Index {
		return selectionRetry // a change is under way
	}
	change, wait := s.nextChange(ctx, view, s.Raft.Servers())
	if change == nil {
		return wait
	}
	if err := change(); err != nil {
		if !errors.Is(err, state.ErrNotLeader) {
			s.Log.Warn("cannot change Raft's configuration", "error", err)
		}
		return selectionRetry
	}
	return 0
}

// begin forgets what an earlier leadership of this node knew. The wait between two changes of the voters begins
// again, since the previous leader may have made one a moment ago.
func (s *VoterSelection) begin(view *state.State) {
	s.absentSince = map[string]promise.Instant{}
	s.configIndex, s.longestLease = view.Voters.Index, view.MaxLeaseInUse()
	s.changeDelay.Elected(s.Clock.Now())
}

// updateChangeDelay tells changeDelay about members and committed configurations.
func (s *VoterSelection) updateChangeDelay(view *state.State) {
	now := s.Clock.Now()
	s.observeMembers(view, now)
	if view.Voters.Index > s.configIndex {
		s.configIndex = view.Voters.Index
		s.changeDelay.Committed(now)
	}
	// A node may end its extended lease in the log as soon as only a usual lease is left of it. That rest still has to pass.
	if longest := view.MaxLeaseInUse(); longest < s.longestLease {
		s.changeDelay.Committed(now)
	}
	s.longestLease = view.MaxLeaseInUse()
}

// observeMembers notes since when members have been off.
func (s *VoterSelection) observeMembers(view *state.State, now promise.Instant) {
	for name, n := range view.Nodes {
		if _, known := s.absentSince[name]; n.Live() {
			delete(s.absentSince, name)
		} else if !known {
			s.absentSince[name] = now
		}
	}
}

// nextChange returns the change of the configuration that is due, or nil and when to look again.
func (s *VoterSelection) nextChange(ctx context.Context, view *state.State, servers map[string]state.Role) (func() error, time.Duration) {
	blocked := false
	for name, role := range servers {
		if n := view.Nodes[name]; n != nil && !n.Leaving {
			continue
		}
		if role == state.Voter {
			if !placement.SafeWithout(s.members(view, servers), name) {
				blocked = true // until another member has left, is back, or votes
				continue
			}
			if !s.mayChangeVoters(view) {
				return nil, selectionRetry
			}
			if name == s.Self.Node {
				s.transferLeadership(ctx)
				return nil, selectionRetry
			}
		}
		s.Log.Info("removing a member from the configuration", "member", name, "role", role)
		return func() error { return s.Raft.RemoveServer(name) }, 0
	}
	for name, n := range view.Nodes {
		switch {
		case servers[name] != "" || n.Leaving && n.Live(): // a leaving member is removed when its daemon has ended
		case n.Leaving:
			return func() error { return s.remove(ctx, name) }, 0
		default:
			s.Log.Info("adding a learner", "member", name, "address", n.Address)
			return func() error { return s.Raft.AddLearner(name, n.Address) }, 0
		}
	}
	change, wait := s.nextVoterChange(ctx, view, servers)
	if blocked {
		wait = selectionRetry
	}
	return change, wait
}

// remove takes a member out of the state, after it has left Raft's configuration.
func (s *VoterSelection) remove(ctx context.Context, name string) error {
	result, err := s.proposer.proposeHere(ctx, state.Command{At: time.Now(), Remove: &state.Remove{Node: name}})
	return errors.Join(err, result.Err)
}

// setVersion records the version of commands that all members read. It is needed when a member cannot be asked.
func (s *VoterSelection) setVersion(ctx context.Context, version int) {
	result, err := s.proposer.proposeHere(ctx, state.Command{At: time.Now(), SetVersion: &state.SetVersion{Version: version}})
	if err = errors.Join(err, result.Err); err != nil && !errors.Is(err, state.ErrNotLeader) {
		s.Log.Warn("cannot record which version of commands all members read", "error", err)
	}
}

// nextVoterChange returns the change of the voters that is due, or nil and when to look again.
func (s *VoterSelection) nextVoterChange(ctx context.Context, view *state.State, servers map[string]state.Role) (func() error, time.Duration) {
	change := placement.NextVoterChange(s.members(view, servers), view.Voting.Limit)
	if change == (placement.VoterChange{}) {
		return nil, loop.UntilTick()
	}
	if !s.mayChangeVoters(view) {
		return nil, selectionRetry
	}
	switch {
	case change.TransferFirst:
		s.transferLeadership(ctx)
		return nil, selectionRetry
	case change.Demote != "":
		s.Log.Info("making a voter a learner", "member", change.Demote, "reason", change.Reason)
		return func() error { return s.Raft.DemoteVoter(change.Demote) }, 0
	}
	s.Log.Info("promoting a learner to voter", "member", change.Promote, "reason", change.Reason)
	return func() error { return s.Raft.AddVoter(change.Promote, view.Nodes[change.Promote].Address) }, 0
}

// members returns the servers of Raft's configuration as package placement needs them.
func (s *VoterSelection) members(view *state.State, servers map[string]state.Role) []placement.VotingMember {
	now := s.Clock.Now()
	var members []placement.VotingMember
	for name, role := range servers {
		n := view.Nodes[name]
		m := placement.VotingMember{Name: name, IsVoter: role == state.Voter, IsLeader: name == s.Self.Node, Leaving: n == nil || n.Leaving, Live: n.Live()}
		if n != nil {
			m.Role = n.Wanted
			// A node whose disk was set back does not count as running, but it follows the log until the others remove it.
			m.Live = m.Live || n.Leaving && s.applied(name) >= view.Index
		}
		m.Ready = m.Live && s.applied(name) >= view.Voters.Index && s.Raft.Reaches(name)
		since, gone := s.absentSince[name]
		m.Dead = gone && now.Sub(since) >= view.Voting.ReplaceDelay()
		members = append(members, m)
	}
	return members
}

// applied returns up to where a member has reported to have applied the log.
func (s *VoterSelection) applied(node string) uint64 {
	said, _ := s.Reports.Of(node)
	return said.Applied
}

// transferLeadership hands the leadership to another voter, since a leader does not remove itself from the voters.
func (s *VoterSelection) transferLeadership(ctx context.Context) {
	s.Log.Info("passing the leadership on, to stop voting")
	s.transfer.TransferToAny(ctx)
}

// mayChangeVoters reports whether the voters may change now.
func (s *VoterSelection) mayChangeVoters(view *state.State) bool {
	if s.suspended.Since() != 0 {
		s.changeDelay.Committed(s.Clock.Now()) // how much of the wait has passed is unknown
	}
	return s.changeDelay.Over(s.Clock.Now(), max(view.MaxLeaseInUse(), s.ceiling.Lease()), view.Profile.Margin)
}
