package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// ErrUnreadable is wrapped by the error for an intact log entry or snapshot that this version cannot decode.
var ErrUnreadable = errors.New("this vipd cannot read the cluster's log")

// fsm applies the log to the replicated state.
type fsm struct {
	fatal   loop.Fatal
	commits loop.Topic

	// committed is the newest state that is known to be committed. It equals applied, except that Node.ApplyCommitted
	// may put it ahead after a start. view is what Options.Verify has made of it.
	committed atomic.Pointer[state.State]
	view      atomic.Pointer[state.State]
	viewMu    sync.Mutex                                          // serializes writers of both
	verify    func(committed, previous *state.State) *state.State // may be nil

	// Only Raft's FSM goroutine changes these fields.
	applied    *state.State
	halted     bool  // an entry was unreadable, so no later one may be applied
	restoreErr error // a snapshot was unreadable
}

var (
	_ raft.FSM                = (*fsm)(nil)
	_ raft.ConfigurationStore = (*fsm)(nil)
)

func newFSM(fatal loop.Fatal) *fsm {
	f := &fsm{fatal: fatal, applied: state.New()}
	f.committed.Store(f.applied)
	f.view.Store(f.applied)
	return f
}

// Apply implements raft.FSM. It returns a state.Result.
func (f *fsm) Apply(entry *raft.Log) any {
	if f.halted {
		return state.Result{Err: errStopped}
	}
	cmd, err := decodeEntry(entry)
	if err != nil {
		f.halted = true
		f.fatal.Report(err)
		return state.Result{Err: errStopped}
	}
	next, result := f.applied.Apply(entry.Index, cmd)
	f.advance(next)
	return result
}

// StoreConfiguration implements raft.ConfigurationStore. Raft calls it when a configuration is committed.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	if f.halted || index <= f.applied.Index {
		return
	}
	f.advance(f.applied.WithVoters(index, voterNames(c)))
}

// Snapshot implements raft.FSM. It fails after an unreadable entry, which the snapshot would claim to include.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.halted {
		return nil, errStopped
	}
	return snapshot{f.applied}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	s, err := decodeSnapshot(r)
	if errors.Is(err, ErrUnreadable) {
		f.restoreErr = err
		f.fatal.Report(err)
	}
	if err != nil {
		return err
	}
	f.advance(s)
	return nil
}

func (f *fsm) advance(next *state.State) {
	f.applied = next
	f.publish(next)
}

// publish makes a committed state the view, unless the view is already newer.
func (f *fsm) publish(s *state.State) {
	f.viewMu.Lock()
	defer f.viewMu.Unlock()
	previous := f.view.Load()
	if s.Index < previous.Index {
		return
	}
	f.committed.Store(s)
	if f.verify != nil {
		s = f.verify(s, previous)
	}
	f.view.Store(s)
	f.commits.Notify()
}

// snapshot implements raft.FSMSnapshot. States are immutable, so it needs no copy.
type snapshot struct{ *state.State }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.Encode(sink); err != nil {
		return fmt.Errorf("write snapshot %s: %w", sink.ID(), errors.Join(err, sink.Cancel()))
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}

func decodeEntry(entry *raft.Log) (state.Command, error) {
	cmd, err := state.DecodeCommand(entry.Data)
	if err != nil {
		return cmd, fmt.Errorf("%w: entry %d: %w", ErrUnreadable, entry.Index, err)
	}
	return cmd, nil
}

// decodeSnapshot reads a snapshot and closes r.
func decodeSnapshot(r io.ReadCloser) (*state.State, error) {
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	s, err := state.Decode(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%w: snapshot: %w", ErrUnreadable, err)
	}
	return s, nil
}

func voterNames(c raft.Configuration) []string {
	var names []string
	for _, server := range c.Servers {
		if server.Suffrage == raft.Voter {
			names = append(names, string(server.ID))
		}
	}
	return names
}
