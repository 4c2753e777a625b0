package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/state"
)

// [NextVoterChange] decides who votes. It is a pure function from the members, as the leader sees them, to the next change
// of Raft's configuration.
//
// hashicorp/raft-autopilot does the same but does not fit. It knows neither the wait that the lease needs between two
// changes, nor witnesses, nor members that an operator wants to vote. Where no learner can replace a dead voter, it removes
// the voter, until after a few failures one node is a majority by itself.

// maxVoters is the usual limit. More voters would make commits slower and nothing safer.
const maxVoters = 5

// VotingMember is a member of the cluster, as its leader sees it.
type VotingMember struct {
	Name     string
	IsVoter  bool       // in Raft's newest configuration
	Role     state.Role // the role that an operator chose; state.Auto: none
	IsLeader bool
	Leaving  bool // the member is on its way out of the cluster
	Live     bool // the member's daemon runs
	// Ready says that it is live, has caught up, and that the leader reaches it.
	Ready bool
	// Dead says that it has been off for so long that another member should vote instead.
	Dead bool
}

// pinned reports whether an operator decided that it votes.
func (m VotingMember) pinned() bool { return m.Role == state.Voter || m.Role == state.Witness }

// VoterChange is the next change. At most one name is set; without any there is nothing to change.
type VoterChange struct {
	Promote string // makes a learner a voter
	Demote  string // makes a voter a learner
	// TransferFirst says that the leader would have to be demoted, so another voter has to lead first.
	TransferFirst bool
	Reason        string
}

// WantedVoters returns how many of n eligible members should vote. The number is odd, since an even one survives no
// more failures than the odd one below it. Two is the exception: then each of them has everything that was
// acknowledged. limit is an operator's limit; 0: the usual one.
func WantedVoters(n, limit int) int {
	if limit == 0 {
		limit = maxVoters
	}
	n = min(n, limit)
	if n <= 2 {
		return n
	}
	return n - (n+1)%2
}

// SafeWithout reports whether the live voters other than name are a majority of the rest. Otherwise a configuration
// without it could never be committed, nor anything after it.
func SafeWithout(members []VotingMember, name string) bool {
	rest, live := 0, 0
	for _, m := range members {
		if !m.IsVoter || m.Name == name {
			continue
		}
		rest++
		if m.Live {
			live++
		}
	}
	return rest > 0 && live > rest/2
}

// NextVoterChange returns the change that is due. A voter is promoted before another is demoted, so that what was committed is
// never on fewer disks than it has to be.
func NextVoterChange(members []VotingMember, limit int) VoterChange {
	members, able := mayVote(members)
	votes := 0
	for _, m := range members {
		if m.IsVoter && !m.Leaving {
			votes++
		}
	}
	wanted := WantedVoters(able, limit)
	for _, m := range members {
		if m.IsVoter && m.Role == state.Learner && SafeWithout(members, m.Name) {
			return demote(m, "it should not vote")
		}
	}
	fit := candidate(members)
	switch {
	case fit.Name != "" && fit.pinned():
		return VoterChange{Promote: fit.Name, Reason: "it should vote"}
	case fit.Name != "" && votes < wanted:
		return VoterChange{Promote: fit.Name, Reason: "another voter is wanted"}
	case fit.Name != "" && votes == wanted && slices.ContainsFunc(members, replaceable):
		return VoterChange{Promote: fit.Name, Reason: "a voter is dead"}
	case votes > wanted:
		return surplus(members)
	}
	return VoterChange{}
}

// mayVote returns the members by name, and how many of them may vote. If an operator has made learners of all members that
// stay, all may vote nevertheless: otherwise nobody could decide anything.
func mayVote(members []VotingMember) (sorted []VotingMember, able int) {
	sorted = slices.SortedFunc(slices.Values(members), func(a, b VotingMember) int { return cmp.Compare(a.Name, b.Name) })
	may := func(m VotingMember) bool { return !m.Leaving && m.Role != state.Learner }
	if !slices.ContainsFunc(sorted, may) {
		for i := range sorted {
			sorted[i].Role = state.Auto
		}
	}
	for _, m := range sorted {
		if may(m) {
			able++
		}
	}
	return sorted, able
}

// candidate returns the learner to promote first: one that an operator chose, else the first by name.
func candidate(members []VotingMember) VotingMember {
	var found VotingMember
	for _, m := range members {
		if m.IsVoter || m.Leaving || !m.Ready || m.Role == state.Learner {
			continue
		}
		if found.Name == "" || m.pinned() && !found.pinned() {
			found = m
		}
	}
	return found
}

func replaceable(m VotingMember) bool { return m.IsVoter && m.Dead && !m.pinned() }

// surplus returns the voter to demote if there are too many: a dead one, else one that is off, else the last by name, and
// the leader last of all.
func surplus(members []VotingMember) VoterChange {
	var found *VotingMember
	rank := func(m VotingMember) int {
		switch {
		case m.Dead:
			return 0
		case !m.Live:
			return 1
		case !m.IsLeader:
			return 2
		}
		return 3
	}
	for i, m := range members {
		if !m.IsVoter || m.pinned() || !SafeWithout(members, m.Name) {
			continue
		}
		if found == nil || rank(m) <= rank(*found) {
			found = &members[i]
		}
	}
	if found == nil {
		return VoterChange{}
	}
	return demote(*found, "enough others vote")
}

func demote(m VotingMember, why string) VoterChange {
	if m.IsLeader {
		return VoterChange{TransferFirst: true, Reason: why}
	}
	return VoterChange{Demote: m.Name, Reason: why}
}

// VotingMembersOf returns the members that a state has. Only their leader knows whether they are ready or dead.
func VotingMembersOf(view *state.State) []VotingMember {
	var members []VotingMember
	for name, n := range view.Nodes {
		members = append(members, VotingMember{Name: name, IsVoter: slices.Contains(view.Voters.Names, name), Leaving: n.Leaving, Live: n.Live(), Role: n.Wanted})
	}
	return members
}

// WantedVotersOf returns how many members will vote once all have caught up.
func WantedVotersOf(view *state.State) int {
	_, able := mayVote(VotingMembersOf(view))
	return WantedVoters(able, view.Voting.Limit)
}

// CheckRemovable returns an error if the cluster could not decide anything without a member's vote.
func CheckRemovable(view *state.State, name string) error {
	members := VotingMembersOf(view)
	if !slices.Contains(view.Voters.Names, name) || len(view.Voters.Names) == 1 || SafeWithout(members, name) {
		return nil
	}
	var off []string
	for _, m := range members {
		if m.IsVoter && !m.Live && m.Name != name {
			off = append(off, m.Name)
		}
	}
	slices.Sort(off)
	return fmt.Errorf("without %s too few of the voters that remain would be alive to decide anything, and the cluster would stand still: "+
		"bring %s back first, or take it out with `vipctl remove`", name, strings.Join(off, ", "))
}
