package consensus

import (
	"errors"
	"fmt"
	"sync"

	"vipd/cluster/state"
	"vipd/storage"
)

// A disk that was wiped or rolled back has lost votes that the node gave, and entries that it acknowledged. Such a node's
// vote could elect a leader without those entries, or a second leader in one term. So after a start the node first asks the
// others what its disk had.

// VotingRight decides whether this node may vote and promise addresses. That depends on what other nodes remember of its disk,
// and on the state.
type VoteGuard struct {
	name, instance string      // this node and its data directory
	opened         LogPosition // end of the log when it was opened
	log            *trackedLog
	fsm            *fsm
	disk           Disk

	mu    sync.Mutex
	asked bool // another node has answered, or all had time to
	// foreign: another data directory has this node's name, according to the state at index.
	foreign  bool
	index    uint64
	past     LogPosition // the newest content that this disk had, or may have had, according to other nodes; zero: unknown
	complete bool        // enough voters have answered: none of the others knows of newer content
	back     error       // nil: no other node remembers newer content of this disk
}

// Compare compares this disk with what another node knows. past is the newest end of this node's log that the other node has
// heard of, and instance the data directory that had it. committed is the newest entry that the other node knows to be
// committed. It counts as well, because this disk may have had it, and the other node may have started since.
func (r *VoteGuard) Compare(instance string, past, committed LogPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.past = Newest(Newest(r.past, committed), past)
	if instance == r.instance && r.opened.HasLost(past) {
		r.back = fmt.Errorf("this node's disk was set back, as to a snapshot or a backup: it ends with entry %d in term %d, and once had entry %d in term %d; "+
			"the node does not vote before it has caught up with the others", r.opened.Index, r.opened.CurrentTerm, past.Index, past.CurrentTerm)
	}
}

// FinishAsking records that the other nodes were asked, and whether enough voters have answered to know past completely.
func (r *VoteGuard) FinishAsking(enough bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked, r.complete = true, enough
}

// Follow records which data directory has this node's name in a state. The newest state counts: after a start the log may
// have a newer one than the view.
func (r *VoteGuard) Follow(s *state.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := s.Nodes[r.name]; s.Index >= r.index {
		r.index, r.foreign = s.Index, n == nil || n.DataDirID != r.instance
	}
}

// RolledBack returns an error while the disk lacks something that it once had. The leader sends that again, or newer entries
// that a majority has in its place.
func (r *VoteGuard) RolledBack() error { return r.rolledBack(r.log.disk()) }

func (r *VoteGuard) rolledBack(now LogPosition) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.back != nil && r.complete && !now.HasLost(r.past) {
		r.back = nil
	}
	return r.back
}

// Contradicted returns an error if a majority has other entries than this node's log.
func (r *VoteGuard) Diverged() error {
	if err := r.disk.Err(); errors.Is(err, ErrDiverged) {
		return err
	}
	return nil
}

// MayPromise reports whether this node may promise addresses. After a rollback it may not know the newest voters.
func (r *VoteGuard) MayPromise() bool { return r.ofMember() && r.RolledBack() == nil }

// MayVote reports whether this node may vote for a candidate, which may be itself. After a rollback it may vote only for a
// candidate that has everything this disk ever had, in a later term than any in which it can have voted. That has to be
// allowed, because a cluster of two voters needs both of them.
func (r *VoteGuard) MayVote(candidate LogPosition) bool {
	ofMember, _ := r.ofMember(), r.RolledBack()
	r.mu.Lock()
	defer r.mu.Unlock()
	past := r.past
	return ofMember && r.asked && (r.back == nil || r.complete && candidate.CurrentTerm > past.CurrentTerm &&
		(candidate.Term > past.Term || candidate.Term == past.Term && candidate.Index >= past.Index))
}

// ofMember reports whether the disk is undamaged and belongs to the member with this node's name.
func (r *VoteGuard) ofMember() bool {
	if view := r.fsm.view.Load(); view.Nodes[r.name] != nil { // otherwise the view may be older than the node's admission
		r.Follow(view)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.foreign && !errors.Is(r.disk.Err(), storage.ErrDamaged)
}
