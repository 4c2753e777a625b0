// Package voters decides which members vote. [NextChange] is the policy, a pure function, and on the leader a [Selection]
// asks the core for the changes that the policy calls for.
//
// hashicorp/raft-autopilot solves a similar problem but does not fit. It does not support witnesses, roles chosen by an
// operator, or the delay that leases require between two configuration changes. It also removes dead voters that no
// learner can replace, so that after a few failures a single node forms a quorum.
package voters

import (
	"cmp"
	"slices"

	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
)

// maxVoters is the default limit on the number of voters. More voters would slow down commits for little gain.
const maxVoters = 5

// Member is the leader's view of one member.
type Member struct {
	Name     string
	IsVoter  bool       // in the latest Raft configuration
	Role     state.Role // chosen by an operator, or state.Auto
	IsLeader bool
	Leaving  bool // being removed from the cluster
	Live     bool // its daemon is running
	// CutOff is set if the member gets no lease. Typically a firewall drops the datagrams to that member, whose own datagrams and
	// connections make it look alive. It cannot grant a lease to another node either.
	CutOff bool
	Ready  bool // live, neither stopping nor cut off, caught up, past its startup wait, and reachable from the leader
	Dead   bool // down for long enough to be replaced
}

// mustVote reports whether an operator has made the member a voter or a witness.
func (m Member) mustVote() bool { return m.Role == state.Voter || m.Role == state.Witness }

// mayVote reports whether the member is allowed to become or remain a voter.
func (m Member) mayVote() bool { return !m.Leaving && m.Role != state.Learner }

// MayLead reports whether the member is a host that is allowed to vote. A witness never leads for long.
func (m Member) MayLead() bool { return m.mayVote() && m.Role != state.Witness }

// isReplaceable reports whether a learner should take over the member's vote.
func (m Member) isReplaceable() bool { return m.IsVoter && m.Dead && !m.mustVote() }

// demotionOrder ranks voters for demotion, lowest first.
func (m Member) demotionOrder() int {
	switch {
	case m.Dead:
		return 0
	case !m.Live, m.CutOff && !m.IsLeader: // In a pair, both voters are cut off if either is.
		return 1
	case !m.IsLeader:
		return 2
	}
	return 3
}

// Change is a single change to the Raft configuration. The zero value means that nothing needs to change.
type Change struct {
	Promote string // learner to promote
	Demote  string // voter to demote
	// TransferFirst is set instead of Demote if the voter to demote is the leader, which must transfer leadership
	// first.
	TransferFirst bool
	Reason        string
}

// Wanted returns how many of n eligible members should vote. A limit of 0 selects the default.
//
// The result is odd, because an even number of voters tolerates no more failures than the next smaller odd number. Two
// members are the exception: both vote, so that each stores every committed entry.
func Wanted(n, limit int) int {
	n = min(n, cmp.Or(limit, maxVoters))
	if n > 2 && n%2 == 0 {
		return n - 1
	}
	return n
}

// safeWithout reports whether the remaining voters would have a working quorum if name stopped voting.
//
// If no voter has a lease, the removal of a voter that is down needs only a quorum for Raft. The leases may depend on that
// removal, because a voter whose disk was rolled back grants none while too many voters are missing.
func safeWithout(members []Member, name string) bool {
	voters := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.IsVoter })
	isLostForGood := slices.ContainsFunc(voters, func(m Member) bool { return m.Name == name && m.Leaving && !m.Live })
	anyHasLease := slices.ContainsFunc(voters, func(m Member) bool { return m.Live && !m.CutOff && !m.Leaving })
	mayEndOutage := isLostForGood && !anyHasLease
	needsDatagrams := len(voters) > 2 && !mayEndOutage // The last voter grants a lease to itself.
	works := map[string]bool{}
	for _, m := range voters {
		works[m.Name] = m.Live && !(m.CutOff && needsDatagrams)
	}
	return membership.HasQuorumWithout(works, name)
}

// hasVoterToLead reports whether some voter may lead and keep its vote.
func hasVoterToLead(members []Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.IsVoter && m.MayLead() })
}

// isDueToBecomeLearner reports whether a voter has the role learner, and the other voters can do without it.
func isDueToBecomeLearner(members []Member, m Member) bool {
	return m.IsVoter && m.Role == state.Learner && hasVoterToLead(members) && safeWithout(members, m.Name)
}

// NextChange returns the next step towards the desired set of voters. A replacement is promoted before the old
// voter is demoted, so that committed entries are never stored on fewer disks than required.
func NextChange(members []Member, limit int) Change {
	members, eligible := normalize(members)
	voters := 0
	for _, m := range members {
		if isDueToBecomeLearner(members, m) {
			return demote(m, "its role is learner")
		}
		if m.IsVoter && !m.Leaving {
			voters++
		}
	}
	wanted := wantedAmong(members, eligible, limit)
	learner, found := promotionCandidate(members)
	switch {
	case found && learner.mustVote():
		return Change{Promote: learner.Name, Reason: "its role requires a vote"}
	case found && (voters < wanted || !hasVoterToLead(members)):
		return Change{Promote: learner.Name, Reason: "too few voters"}
	case found && voters == wanted && slices.ContainsFunc(members, Member.isReplaceable):
		return Change{Promote: learner.Name, Reason: "replacing a dead voter"}
	case voters > wanted:
		return demoteSurplus(members)
	}
	return Change{}
}

// normalize returns a copy of members, sorted by name, and the number that may vote. If an operator has made every
// remaining host a learner, their roles are ignored: a cluster needs a voter that may lead.
func normalize(members []Member) (sorted []Member, eligible int) {
	sorted = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	if !slices.ContainsFunc(sorted, Member.MayLead) {
		for i, m := range sorted {
			if m.Role == state.Learner {
				sorted[i].Role = state.Auto
			}
		}
	}
	for _, m := range sorted {
		if m.mayVote() {
			eligible++
		}
	}
	return sorted, eligible
}

// wantedAmong raises the result of [Wanted] until it leaves room for a host besides the witnesses, which always vote.
// The raised number is odd unless too few members are eligible.
func wantedAmong(members []Member, eligible, limit int) int {
	witnesses := 0
	for _, m := range members {
		if m.Role == state.Witness && !m.Leaving {
			witnesses++
		}
	}
	withHost := (witnesses + 1) | 1 // the next odd number
	return max(Wanted(eligible, limit), min(withHost, eligible))
}

// promotionCandidate returns the learner to promote next: one that must vote, or else the first by name.
func promotionCandidate(members []Member) (best Member, found bool) {
	for _, m := range members {
		if m.IsVoter || !m.Ready || !m.mayVote() {
			continue
		}
		if !found || (m.mustVote() && !best.mustVote()) {
			best = m
			found = true
		}
	}
	return best, found
}

// demoteSurplus picks the voter that is first in demotionOrder. Among equals it picks the last by name.
func demoteSurplus(members []Member) Change {
	var chosen *Member
	for i, m := range members {
		if !m.IsVoter || m.mustVote() || !safeWithout(members, m.Name) {
			continue
		}
		if chosen == nil || m.demotionOrder() <= chosen.demotionOrder() {
			chosen = &members[i]
		}
	}
	if chosen == nil {
		return Change{}
	}
	return demote(*chosen, "too many voters")
}

func demote(m Member, reason string) Change {
	if m.IsLeader {
		return Change{TransferFirst: true, Reason: reason}
	}
	return Change{Demote: m.Name, Reason: reason}
}

// MembersOf returns the members of a state in no particular order. It leaves IsLeader, CutOff, Ready and Dead unset,
// because only the leader knows them.
func MembersOf(view *state.State) []Member {
	var members []Member
	for name, n := range view.Nodes {
		members = append(members, Member{
			Name:    name,
			IsVoter: view.Votes(name),
			Role:    n.Wanted,
			Leaving: n.Leaving,
			Live:    n.Live(),
		})
	}
	return members
}

// Staying returns the voters of a state that are not about to be removed, or demoted because of their role, sorted.
func Staying(view *state.State) []string {
	members, _ := normalize(MembersOf(view))
	var names []string
	for _, m := range members {
		isDueToLeave := m.Leaving && safeWithout(members, m.Name)
		if m.IsVoter && !isDueToLeave && !isDueToBecomeLearner(members, m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// HasEnoughIn reports whether a state has as many voters as are wanted, including one that may lead.
func HasEnoughIn(view *state.State) bool {
	members, _ := normalize(MembersOf(view))
	return len(view.Voters.Names) >= WantedIn(view) && hasVoterToLead(members)
}

// WantedIn returns how many members will vote once all have caught up.
func WantedIn(view *state.State) int {
	members, eligible := normalize(MembersOf(view))
	return wantedAmong(members, eligible, view.Voting.Limit)
}
