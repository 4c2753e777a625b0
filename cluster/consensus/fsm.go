package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// fsm applies the log. applied is the state that Raft has applied. After a start, view may be ahead of applied, by entries
// that other nodes know to be committed. When Raft catches up, the two are compared.
type fsm struct {
	commits loop.Topic // the view has changed, or may have
	fatal   loop.Fatal
	log     *slog.Logger

	mu      sync.Mutex // orders changes of view
	applied *state.State
	view    atomic.Pointer[state.State]
	stopped bool  // true after an entry that this version cannot read
	refused error // why a snapshot could not be read
}

var (
	_ raft.FSM                = (*fsm)(nil)
	_ raft.ConfigurationStore = (*fsm)(nil)
)

func newFSM(fatal loop.Fatal, log *slog.Logger) *fsm {
	f := &fsm{fatal: fatal, log: log, applied: state.New()}
	f.view.Store(f.applied)
	return f
}

// Apply implements raft.FSM. The response is a state.Result.
func (f *fsm) Apply(log *raft.Log) any {
	if f.stopped {
		return state.Result{Err: errStopped}
	}
	next, result, err := step(f.applied, log.Index, log.Data)
	if err != nil {
		f.stopped = true
		f.fatal.Report(fmt.Errorf("apply log entry %d: %w", log.Index, err))
		return state.Result{Err: errStopped}
	}
	f.advance(next)
	return result
}

// StoreConfiguration implements raft.ConfigurationStore. Raft calls it when a configuration is committed.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	if f.stopped || index <= f.applied.Index {
		return
	}
	f.advance(f.applied.WithVoters(index, voterNames(c)))
}

func (f *fsm) advance(next *state.State) {
	f.mu.Lock()
	f.applied = next
	if view := f.view.Load(); next.Index >= view.Index {
		if next.Index == view.Index && !isSame(view, next) {
			f.log.Error("this node knew another state than Raft has committed, and corrects that now", "index", next.Index)
		}
		// Also if both are equal: next shares most of its data with the state after it, so those two are quick to compare.
		f.view.Store(next)
	}
	f.mu.Unlock()
	f.commits.Notify()
}

// isSame compares two states. If one of them was read from a snapshot, only their encodings are equal.
func isSame(a, b *state.State) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}
	var one, other bytes.Buffer
	return a.Encode(&one) == nil && b.Encode(&other) == nil && bytes.Equal(one.Bytes(), other.Bytes())
}

// confirm applies a state that is committed according to another node.
func (f *fsm) confirm(s *state.State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Index > f.view.Load().Index {
		f.view.Store(s)
		f.commits.Notify()
	}
}

func step(s *state.State, index uint64, data []byte) (*state.State, state.Result, error) {
	cmd, err := state.DecodeCommand(data)
	if err != nil {
		return nil, state.Result{}, err
	}
	next, result := s.Apply(index, cmd)
	return next, result, nil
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

// Snapshot implements raft.FSM. It fails if an entry was not applied, because Raft would treat the snapshot as
// complete.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.stopped {
		return nil, errStopped
	}
	return snapshot{f.applied}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	s, err := state.Decode(bytes.NewReader(data))
	if old := (*state.TooOldError)(nil); errors.As(err, &old) {
		f.refused = err
		f.fatal.Report(err)
	}
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	f.advance(s)
	return nil
}

// snapshot is a state that is being written to disk. States are immutable, so no copy is needed.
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
