package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
)

// ErrRecoveryNotNeeded is returned for a cluster that has a quorum or can elect a leader.
var ErrRecoveryNotNeeded = errors.New("nothing to recover")

// RecoveryPart describes one member's part in a recovery.
type RecoveryPart struct {
	Name      string `json:"name"`
	Role      string `json:"role"`
	Reachable bool   `json:"reachable"`
	Term      uint64 `json:"term,omitempty"`  // of the member's last log entry
	Index     uint64 `json:"index,omitempty"` // of that entry
	Becomes   string `json:"becomes"`         // "the only voter", "joins again", "dropped", "?"
}

// RecoveryMember is a member as seen by the node that runs the recovery.
type RecoveryMember struct {
	RecoveryPart
	Leader     string                // see RecoveryStatus
	Voters     []string              // see RecoveryStatus
	CannotVote bool                  // see RecoveryStatus
	Required   consensus.LogPosition // see RecoveryStatus
	Successor  string                // the ID of the later generation that the member belongs to, if any
	Problem    string                // why a reachable member gave no status
}

func (m *RecoveryMember) setStatus(s RecoveryStatus) {
	m.Reachable = true
	m.Term = s.Term
	m.Index = s.Index
	m.Leader = s.Leader
	m.Voters = s.Voters
	m.CannotVote = s.CannotVote
	m.Required = s.Required
	if s.Witness {
		m.Role = string(state.Witness)
	}
}

func (m *RecoveryMember) position() consensus.LogPosition {
	return consensus.LogPosition{Term: m.Term, Index: m.Index}
}

// wouldVoteFor reports whether m would grant its vote to a candidate.
func (m *RecoveryMember) wouldVoteFor(candidate RecoveryMember) bool {
	isAble := m.Reachable && !m.CannotVote
	isUpToDate := !m.position().IsNewer(candidate.position())
	hasRequiredEntry := !m.Required.IsNewer(candidate.position())
	return isAble && isUpToDate && hasRequiredEntry
}

// RecoverySituation is the input of DecideRecovery.
type RecoverySituation struct {
	Self    string
	Leased  bool // this node has a lease, so a quorum exists
	Members []RecoveryMember
	Lost    []string // members that the operator has declared lost for good
}

// NewestLog returns the reachable member with the most up-to-date log. On a tie it prefers Self, and then a host to a
// witness.
func (s RecoverySituation) NewestLog() RecoveryMember {
	best, _ := s.member(s.Self)
	for _, m := range s.Members {
		hostTiesWitness := m.position() == best.position() && best.Role == string(state.Witness)
		if m.Reachable && (m.position().IsNewer(best.position()) || hostTiesWitness) {
			best = m
		}
	}
	return best
}

func (s RecoverySituation) member(name string) (RecoveryMember, bool) {
	for _, m := range s.Members {
		if m.Name == name {
			return m, true
		}
	}
	return RecoveryMember{}, false
}

// checkQuorumLost returns an error if the cluster has a quorum, or may have one.
func (s RecoverySituation) checkQuorumLost() error {
	if s.Leased {
		return fmt.Errorf("%w: this node has a lease, which requires a quorum", ErrRecoveryNotNeeded)
	}
	for _, m := range s.Members {
		switch {
		case m.Leader != "":
			return fmt.Errorf("%w: %s leads, according to %s", ErrRecoveryNotNeeded, m.Leader, m.Name)
		case m.Successor != "":
			return fmt.Errorf(
				"%w: %s has already continued as cluster %s; run `vipctl token` there and `vipctl join -` here, "+
					"or stop its vipd if nobody ran a recovery", ErrRecoveryNotNeeded, m.Name, m.Successor)
		case m.Problem != "":
			return fmt.Errorf("%s is reachable but does not report its log position: %s; stop or upgrade its vipd first",
				m.Name, m.Problem)
		}
	}
	// Counting reachable voters is not enough: some may be unable to vote, and their logs may name different voters.
	for _, candidate := range s.Members {
		var votes []string
		for _, name := range candidate.Voters {
			if voter, _ := s.member(name); voter.wouldVoteFor(candidate) {
				votes = append(votes, name)
			}
		}
		if slices.Contains(votes, candidate.Name) && len(votes) >= promise.Quorum(len(candidate.Voters)) {
			return fmt.Errorf(
				"%w: %s are reachable and can elect a leader; `vipctl status` says what they are waiting for",
				ErrRecoveryNotNeeded, strings.Join(votes, ", "))
		}
	}
	return nil
}

// checkLost returns an error if a node that the operator has declared lost is unknown or running.
func (s RecoverySituation) checkLost() error {
	for _, name := range s.Lost {
		m, found := s.member(name)
		switch {
		case name == s.Self:
			return fmt.Errorf("%s is this node, so it cannot be lost", name)
		case !found:
			return fmt.Errorf("%s is not a member", name)
		case m.Reachable:
			return fmt.Errorf(
				"%s is reachable, so it is not lost; leave it out of --lost and let it join again afterwards", name)
		}
	}
	return nil
}

// DecideRecovery says what becomes of each member if the cluster continues from s.Self alone. unconfirmed lists the
// unreachable members that the operator has not declared lost.
//
// It returns an error if the cluster still has a quorum, or if another reachable host has a newer log. A witness cannot
// run a recovery, so if the newest log is a witness's, the caller must continue from that; see FetchLogState.
func DecideRecovery(s RecoverySituation) (members []RecoveryPart, unconfirmed []string, err error) {
	self, found := s.member(s.Self)
	if !found {
		return nil, nil, errors.New("this node is not a member according to its own log, " +
			"so the cluster cannot continue from it")
	}
	if err := s.checkQuorumLost(); err != nil {
		return nil, nil, err
	}
	if newest := s.NewestLog(); newest.Name != s.Self && newest.Role != string(state.Witness) {
		return nil, nil, fmt.Errorf("%s has a newer log (entry %d of term %d; this node has entry %d of term %d): "+
			"run `vipctl recover` there, so that no acknowledged change is lost",
			newest.Name, newest.Index, newest.Term, self.Index, self.Term)
	}
	if err := s.checkLost(); err != nil {
		return nil, nil, err
	}
	for _, m := range s.Members {
		switch {
		case m.Name == s.Self:
			m.Becomes = "the only voter"
		case m.Reachable:
			m.Becomes = "joins again"
		case slices.Contains(s.Lost, m.Name):
			m.Becomes = "dropped"
		default:
			m.Becomes = "?"
			unconfirmed = append(unconfirmed, m.Name)
		}
		members = append(members, m.RecoveryPart)
	}
	return members, unconfirmed, nil
}
