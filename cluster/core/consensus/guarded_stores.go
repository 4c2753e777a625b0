package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// keyVoteTerm is the key under which hashicorp/raft stores the term of its last vote, before it counts that vote.
var keyVoteTerm = []byte("LastVoteTerm")

// guardedStores wraps Raft's stores so that a failing disk does not crash the process.
//
// Raft panics if it cannot write a term or read an entry. These stores end the calling goroutine instead, so the node
// can keep granting leases; package storage reports the failure. Raft tracks its goroutines with deferred calls, so
// Shutdown still returns.
type guardedStores struct {
	raft.LogStore
	raft.StableStore
	running atomic.Bool // false during startup, when newRaft turns the panic into an error
	// checkVote returns an error if this node must not cast a vote in a term. It sees the votes that no request carries.
	checkVote func(term uint64) error
}

// SetUint64 implements raft.StableStore.
func (s *guardedStores) SetUint64(key []byte, value uint64) error {
	if bytes.Equal(key, keyVoteTerm) {
		if err := s.checkVote(value); err != nil {
			return err
		}
	}
	err := s.StableStore.SetUint64(key, value)
	if err != nil && bytes.Equal(key, keyTerm) && s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// GetLog implements raft.LogStore.
func (s *guardedStores) GetLog(index uint64, l *raft.Log) error {
	err := s.LogStore.GetLog(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) && s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// StoreLogs implements raft.LogStore. If a leader cannot write its log, commands fail with state.ErrNotLeader, so that
// the caller tries the next leader.
func (s *guardedStores) StoreLogs(logs []*raft.Log) error {
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return fmt.Errorf("%w: %w", state.ErrNotLeader, err)
	}
	return nil
}

// newRaft starts Raft on guarded stores. raft.NewRaft panics on some store errors; newRaft returns them.
func newRaft(
	c *raft.Config, f raft.FSM, s *guardedStores, snapshots raft.SnapshotStore, t raft.Transport,
) (r *raft.Raft, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	r, err = raft.NewRaft(c, f, s, s, snapshots, t)
	s.running.Store(true)
	return r, err
}
