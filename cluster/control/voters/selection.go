package voters

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
)

const selectionRetry = 100 * time.Millisecond

// Raft is the part of [consensus.Node] that a [Selection] reads.
type Raft interface {
	Commits() *loop.Topic
	NewestConfig() uint64
	Servers() map[string]state.Role
	Reaches(peer string) bool
	SharesLog(peer string) bool
}

// Configuration changes Raft's configuration, like [membership.Configuration]. It refuses a change that is unsafe.
type Configuration interface {
	MayChangeVoters() bool
	AddLearner(name string) error
	Promote(name string) error
	Demote(name string) error
	Remove(name string) error
}

// Options configure a Selection.
type Options struct {
	Log           *slog.Logger
	Raft          Raft
	Configuration Configuration
	Health        *health.Store
	// Commit commits a command. It fails unless this node leads.
	Commit func(context.Context, state.Command) error
	// TransferLeadership offers leadership to the other voters, and reports whether there are any.
	TransferLeadership func(context.Context) bool
}

// Selection makes Raft's configuration follow the cluster's members. New members become learners, removed ones leave
// the configuration, and [NextChange] decides who votes.
type Selection struct {
	Options
	wake chan struct{}

	absentSince map[string]uptime.Instant // when this leader first saw each member not running
}

// NewSelection returns a Selection. It starts nothing.
func NewSelection(o Options) *Selection {
	return &Selection{
		Options:     o,
		wake:        loop.Subscribe(o.Raft.Commits().Later(), &o.Health.Changed),
		absentSince: map[string]uptime.Instant{},
	}
}

// Run keeps the configuration up to date until ctx ends. Call it each time this node becomes the leader.
func (s *Selection) Run(ctx context.Context) error {
	clear(s.absentSince)
	loop.Run(ctx, s.wake, func() time.Duration { return s.step(ctx) })
	return nil
}

// step makes at most one change, and returns the delay until the next step.
func (s *Selection) step(ctx context.Context) time.Duration {
	cluster := s.Health.Cluster()
	view := cluster.State
	if view.Cluster == "" {
		return loop.UntilTick()
	}
	s.observeMembers(view, cluster.Now)
	if s.Raft.NewestConfig() != view.Voters.Index {
		return selectionRetry // the previous change is not committed yet
	}
	change, delay := s.nextChange(ctx, cluster, s.Raft.Servers())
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
func (s *Selection) observeMembers(view *state.State, now uptime.Instant) {
	for name, node := range view.Nodes {
		if node.Live() {
			delete(s.absentSince, name)
		} else if _, known := s.absentSince[name]; !known {
			s.absentSince[name] = now
		}
	}
}

// mayChangeVoters reports whether a change of the voters is safe now, and would not interrupt a holder.
//
// After a change, a holder relies on the grants of the former voters only until the new ones respond. A voter in its startup
// wait responds but grants nothing, so the leader lets every such wait end first. The exceptions are a voter that is leaving
// and one that the leader cannot reach: their wait may never end, and the change may be the one that removes them.
func (s *Selection) mayChangeVoters(cluster health.Cluster) bool {
	for _, name := range cluster.State.Voters.Names {
		node := cluster.State.Nodes[name]
		isAwaited := node.Live() && !node.Leaving && s.isReachable(cluster, name)
		if isAwaited && !isPastStartupWait(cluster, name) {
			return false
		}
	}
	return s.Configuration.MayChangeVoters()
}

// isReachable reports whether a member's reports arrive, and it responds to Raft's requests.
func (s *Selection) isReachable(cluster health.Cluster, name string) bool {
	return cluster.IsCurrent(name) && s.Raft.Reaches(name)
}

// isCaughtUp reports whether a member has applied the leader's log up to the newest configuration. After a rollback of the
// leader, a member may have applied another log instead. That member is then ahead of the leader, or rejects its entries.
func (s *Selection) isCaughtUp(cluster health.Cluster, name string) bool {
	applied := cluster.Report(name).Applied
	followsLeader := applied <= cluster.State.Index && s.Raft.SharesLog(name)
	return followsLeader && applied >= cluster.State.Voters.Index
}

// isPastStartupWait reports whether the registered daemon of a live member has reported the end of its startup wait.
func isPastStartupWait(cluster health.Cluster, name string) bool {
	report := cluster.Report(name)
	return report.Incarnation == cluster.State.Nodes[name].Incarnation && !report.StartupWait
}

// nextChange returns the configuration change that is due, or nil and the delay until the next check.
func (s *Selection) nextChange(
	ctx context.Context, cluster health.Cluster, servers map[string]state.Role,
) (change func() error, delay time.Duration) {
	view := cluster.State
	removalBlocked := false
	for name, role := range servers {
		if node := view.Nodes[name]; node != nil && !node.Leaving {
			continue
		}
		if role == state.Voter {
			if !safeWithout(s.members(cluster, servers), name) {
				removalBlocked = true // until another member has left, returned or been promoted
				continue
			}
			if !s.mayChangeVoters(cluster) {
				return nil, selectionRetry
			}
			if name == cluster.Self {
				s.transferLeadership(ctx)
				return nil, selectionRetry
			}
		}
		s.Log.Info("removing a member from the configuration", "member", name, "role", role)
		return func() error { return s.Configuration.Remove(name) }, 0
	}
	for name, node := range view.Nodes {
		switch {
		case servers[name] != "":
		case !node.Leaving:
			s.Log.Info("adding a learner", "member", name, "address", node.Address)
			return func() error { return s.Configuration.AddLearner(name) }, 0
		case !node.Live(): // a leaving member stays in the state until its daemon has stopped
			return func() error { return s.Commit(ctx, state.Command{Remove: &state.Remove{Node: name}}) }, 0
		}
	}
	change, delay = s.nextVoterChange(ctx, cluster, servers)
	if removalBlocked {
		delay = selectionRetry
	}
	return change, delay
}

// nextVoterChange returns the promotion or demotion that is due, or nil and the delay until the next check.
func (s *Selection) nextVoterChange(
	ctx context.Context, cluster health.Cluster, servers map[string]state.Role,
) (func() error, time.Duration) {
	change := NextChange(s.members(cluster, servers), cluster.State.Voting.Limit)
	switch {
	case change == (Change{}):
		return nil, loop.UntilTick()
	case !s.mayChangeVoters(cluster):
		return nil, selectionRetry
	case change.TransferFirst:
		s.transferLeadership(ctx)
		return nil, selectionRetry
	case change.Demote != "":
		s.Log.Info("demoting a voter to learner", "member", change.Demote, "reason", change.Reason)
		return func() error { return s.Configuration.Demote(change.Demote) }, 0
	default:
		s.Log.Info("promoting a learner to voter", "member", change.Promote, "reason", change.Reason)
		return func() error { return s.Configuration.Promote(change.Promote) }, 0
	}
}

// members describes the servers of Raft's configuration for the policy.
func (s *Selection) members(cluster health.Cluster, servers map[string]state.Role) []Member {
	view := cluster.State
	var members []Member
	for name, role := range servers {
		node := view.Nodes[name]
		report := cluster.Report(name)
		m := Member{
			Name:     name,
			IsVoter:  role == state.Voter,
			IsLeader: name == cluster.Self,
			Leaving:  node == nil || node.Leaving,
			Live:     node.Live(),
		}
		if node != nil {
			m.Role = node.Wanted
			m.CutOff = report.NoLease && !node.Leaving // The voters ignore the renewals of a node that is leaving.
			// A node that is being removed or replaced is not registered as running, but it follows the log until its removal.
			m.Live = m.Live || (node.Leaving && s.isReachable(cluster, name))
		}
		staysUp := node.Live() && !report.Stopping // A promotion could make the quorum depend on a daemon that is about to exit.
		m.Ready = staysUp && !m.CutOff && s.isCaughtUp(cluster, name) && isPastStartupWait(cluster, name) &&
			s.isReachable(cluster, name)
		since, absent := s.absentSince[name]
		m.Dead = absent && cluster.Now.Sub(since) >= view.Voting.ReplaceDelay()
		members = append(members, m)
	}
	return members
}

// transferLeadership steps down, because a leader does not take away its own vote.
func (s *Selection) transferLeadership(ctx context.Context) {
	s.Log.Info("transferring leadership in order to stop voting")
	s.TransferLeadership(ctx)
}
