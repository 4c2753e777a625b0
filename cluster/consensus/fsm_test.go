package consensus

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// commit is an entry of a committed log: a command or a voter configuration.
type commit struct {
	index   uint64
	command []byte
	voters  []string
}

// history is a committed log, with the state after each of its entries.
type history struct {
	commits []commit
	states  map[uint64]*state.State
}

// drawHistory returns a random log with gaps, like those of Raft's own entries.
func drawHistory(t *rapid.T) history {
	s := state.New()
	h := history{states: map[uint64]*state.State{0: s}}
	names := rapid.SampledFrom([]string{"a", "b", "c"})
	for range rapid.IntRange(1, 12).Draw(t, "entries") {
		c := commit{index: s.Index + uint64(rapid.IntRange(1, 3).Draw(t, "gap"))}
		if rapid.IntRange(0, 4).Draw(t, "configuration") == 0 {
			c.voters = rapid.SliceOfNDistinct(names, 1, 3, rapid.ID).Draw(t, "voters")
			s = s.WithVoters(c.index, c.voters)
		} else {
			name := names.Draw(t, "node")
			cmd := rapid.SampledFrom([]state.Command{
				founding(name), joining(name), registering(name),
				{Ended: &state.Ended{Processes: []state.Process{{Node: name, Incarnation: "r-" + name}}}},
				{Drain: &state.Drain{Node: name, On: s.Index%2 == 0}},
			}).Draw(t, "command")
			cmd.Version = cmd.MinVersion()
			c.command = encode(t, cmd)
			s, _ = s.Apply(c.index, cmd)
		}
		h.commits = append(h.commits, c)
		h.states[s.Index] = s
	}
	return h
}

// deliver passes a commit to the state machine, like Raft.
func deliver(f *fsm, c commit) {
	if c.command != nil {
		f.Apply(&raft.Log{Index: c.index, Type: raft.LogCommand, Data: c.command})
		return
	}
	var configuration raft.Configuration
	for _, name := range c.voters {
		configuration.Servers = append(configuration.Servers, raft.Server{ID: raft.ServerID(name), Suffrage: raft.Voter})
	}
	f.StoreConfiguration(c.index, configuration)
}

// TestViewIsNeverOlder passes a log to the state machine entry by entry and by snapshots, while other nodes say what is committed. The view
// always equals the state of the log at its index. It is never older than what Raft applied, and never goes back.
func TestViewIsNeverOlder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		f := newFSM(loop.NewFatal(), quiet())
		applied, index, changed := 0, uint64(0), loop.Subscribe(&f.commits)
		for applied < len(h.commits) {
			i := rapid.IntRange(0, len(h.commits)-1).Draw(t, "commit")
			there, delivered := h.states[h.commits[i].index], false
			switch rapid.IntRange(0, 3).Draw(t, "way") {
			case 0, 1:
				deliver(f, h.commits[applied])
				applied++
				delivered = true
			case 2:
				if i >= applied {
					restore(t, f, there)
					applied = i + 1
					delivered = true
				}
			default:
				news := there.Index > f.view.Load().Index
				before := f.view.Load()
				f.confirm(there)
				diff(t, "the view changes", news, f.view.Load() != before)
				delivered = news
			}
			view := f.view.Load()
			diff(t, fmt.Sprintf("view at %d", view.Index), h.states[view.Index], view)
			diff(t, fmt.Sprintf("applied at %d", f.applied.Index), h.states[f.applied.Index], f.applied)
			if view.Index < f.applied.Index || view.Index < index {
				t.Fatalf("view at %d, was at %d; applied is at %d", view.Index, index, f.applied.Index)
			}
			index = view.Index
			diff(t, "who depends on the view is woken", delivered, len(changed) == 1)
			if delivered {
				<-changed
			}
		}
	})
}

func restore(t fataler, f *fsm, s *state.State) {
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatalf("encode: %v", err)
	}
	if err := f.Restore(io.NopCloser(&b)); err != nil {
		t.Fatalf("restore: %v", err)
	}
}

func TestUnknownCommandStopsTheStateMachine(t *testing.T) {
	broken := loop.NewFatal()
	f := newFSM(broken, quiet())
	f.Apply(&raft.Log{Index: 1, Data: encode(t, founding("a"))})
	before := f.view.Load()

	future := []byte(`{"v":1,"at":"2026-01-02T03:04:05Z","teleport":{"node":"a"}}`)
	for i, data := range [][]byte{future, encode(t, joining("b")), future} {
		if result := f.Apply(&raft.Log{Index: uint64(i) + 2, Data: data}).(state.Result); result.Err == nil {
			t.Fatalf("entry %d was taken", i+2)
		}
	}
	f.StoreConfiguration(5, raft.Configuration{Servers: []raft.Server{{ID: "a"}}})
	diff(t, "view", before, f.view.Load())
	diff(t, "times told", 1, len(broken))
}

// A snapshot of a state without an entry would permanently lose that entry.
func TestNoSnapshotAfterUnknownCommand(t *testing.T) {
	f := newFSM(loop.NewFatal(), quiet())
	f.Apply(&raft.Log{Index: 1, Data: encode(t, founding("a"))})
	if _, err := f.Snapshot(); err != nil {
		t.Fatalf("snapshot before: %v", err)
	}
	f.Apply(&raft.Log{Index: 2, Data: []byte(`{"v":99}`)})
	if _, err := f.Snapshot(); err == nil {
		t.Fatal("a snapshot is made of a state that lacks an entry of the log")
	}
}

func TestRestoreRefusesWhatItCannotRead(t *testing.T) {
	f := newFSM(loop.NewFatal(), quiet())
	before := f.view.Load()
	for _, text := range []string{"", "{", `{"format":99}`} {
		if err := f.Restore(io.NopCloser(bytes.NewBufferString(text))); err == nil {
			t.Errorf("restored %q", text)
		}
	}
	diff(t, "view", before, f.view.Load())
}

// Another node said that an entry is committed, and was wrong. Raft is right.
func TestRaftCorrectsTheView(t *testing.T) {
	var log strings.Builder
	f := newFSM(loop.NewFatal(), slog.New(slog.NewTextHandler(&log, nil)))
	f.Apply(&raft.Log{Index: 1, Data: encode(t, founding("a"))})
	for i, told := range []string{"b", "wrong"} {
		index := uint64(i) + 2
		next, _ := f.applied.Apply(index, joining(told))
		f.confirm(next)
		if log.Len() > 0 {
			t.Errorf("complains about the same state: %s", &log)
		}
		f.Apply(&raft.Log{Index: index, Data: encode(t, joining([]string{"b", "c"}[i]))})
	}
	diff(t, "view", f.applied, f.view.Load())
	if !strings.Contains(log.String(), "level=ERROR") {
		t.Error("nobody is told")
	}
}
