package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/consensus"
	"vipd/cluster/state"
)

// RecoveryMember is a member, as seen by the node that should continue. If it answers, it was reached and has the same
// generation, and Term and Index are those of its last log entry.
type RecoveryMember struct {
	api.RecoverMember
	Leader  string // the leader that it knows
	SetBack bool   // its disk was set back, so it may vote for nobody
	Problem string // why nothing is known of a member that was reached
}

// RecoverySituation is what the node knows.
type RecoverySituation struct {
	Self    string
	Leased  bool // it has a lease, so there is a majority
	Members []RecoveryMember
	Lost    []string // members that never come back as they were, as the operator says
}

// ErrRecoveryNotNeeded says that the cluster still has a majority.
var ErrRecoveryNotNeeded = errors.New("nothing to recover")

// DecideRecovery says what becomes of each member if the cluster continues from one node. unconfirmed do not answer, and the
// operator has not declared them lost. DecideRecovery refuses if the majority is not lost, and if a member that answers has
// commands that would be thrown away.
func DecideRecovery(s RecoverySituation) (members []api.RecoverMember, unconfirmed []string, err error) {
	named := func(name string) int {
		return slices.IndexFunc(s.Members, func(m RecoveryMember) bool { return m.Name == name })
	}
	if named(s.Self) < 0 {
		return nil, nil, errors.New("by its own state this node is not a member, so the cluster cannot continue from it")
	}
	if err := checkMajorityLost(s); err != nil {
		return nil, nil, err
	}
	if err := checkNewestLog(s.Members[named(s.Self)], s.Members); err != nil {
		return nil, nil, err
	}
	for _, name := range s.Lost {
		switch i := named(name); {
		case name == s.Self:
			return nil, nil, fmt.Errorf("%s is this node: it cannot be lost", name)
		case i < 0:
			return nil, nil, fmt.Errorf("%s is not a member", name)
		case s.Members[i].Answers:
			return nil, nil, fmt.Errorf("%s answers, so it is not lost; leave it out of --lost, and let it join again afterwards", name)
		}
	}
	for _, m := range s.Members {
		switch {
		case m.Name == s.Self:
			m.Becomes = "the only voter"
		case m.Answers:
			m.Becomes = "joins again"
		case slices.Contains(s.Lost, m.Name):
			m.Becomes = "dropped"
		default:
			m.Becomes, unconfirmed = "?", append(unconfirmed, m.Name)
		}
		members = append(members, m.RecoverMember)
	}
	return members, unconfirmed, nil
}

// checkMajorityLost returns an error while there is a majority, or may be one.
func checkMajorityLost(s RecoverySituation) error {
	if s.Leased {
		return fmt.Errorf("%w: this node has a lease, which takes a majority", ErrRecoveryNotNeeded)
	}
	var voters, answering []string
	for _, m := range s.Members {
		if m.Answers && m.Leader != "" {
			return fmt.Errorf("%w: %s leads, according to %s", ErrRecoveryNotNeeded, m.Leader, m.Name)
		}
		if m.Problem != "" {
			return fmt.Errorf("%s answers, but does not say how new its log is: %s; stop its vipd, or upgrade it, first", m.Name, m.Problem)
		}
		if m.Role == string(state.Learner) {
			continue
		}
		voters = append(voters, m.Name)
		if m.Answers && !m.SetBack {
			answering = append(answering, m.Name)
		}
	}
	if 2*len(answering) > len(voters) {
		return fmt.Errorf("%w: %s answer, a majority of the voters %s; `vipctl status` says what they wait for", ErrRecoveryNotNeeded, strings.Join(answering, ", "), strings.Join(voters, ", "))
	}
	return nil
}

// checkNewestLog returns an error if another member that answers has entries that this one lacks.
func checkNewestLog(self RecoveryMember, members []RecoveryMember) error {
	end := func(m RecoveryMember) consensus.LogPosition {
		return consensus.LogPosition{Term: m.Term, Index: m.Index}
	}
	best := self
	for _, m := range members {
		if m.Answers && end(m).IsNewer(end(best)) {
			best = m
		}
	}
	if best.Name != self.Name {
		return fmt.Errorf("%s has a newer log (it ends with entry %d of term %d, the one here with %d of %d): run `vipctl recover` there, or what was acknowledged would be lost",
			best.Name, best.Index, best.Term, self.Index, self.Term)
	}
	return nil
}
