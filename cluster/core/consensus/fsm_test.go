package consensus

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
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
				initCommand(name), joinCommand(name), startedCommand(name),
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

// The log is delivered entry by entry and in snapshots, while ApplyCommitted publishes states ahead of Raft. The view
// must always be the log's state at its index, never lag behind Raft, and never go back.
func TestViewIsNeverOlder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		f := newFSM(loop.NewFatal())
		changed := loop.Subscribe(&f.commits)
		applied := 0
		var index uint64
		for applied < len(h.commits) {
			i := rapid.IntRange(0, len(h.commits)-1).Draw(t, "commit")
			target := h.states[h.commits[i].index]
			switch rapid.IntRange(0, 3).Draw(t, "delivery") {
			case 0, 1:
				deliver(f, h.commits[applied])
				applied++
			case 2:
				if i >= applied {
					restore(t, f, target)
					applied = i + 1
				}
			default:
				f.publish(target)
			}
			view := f.view.Load()
			diff(t, fmt.Sprintf("view at %d", view.Index), h.states[view.Index], view)
			diff(t, fmt.Sprintf("applied at %d", f.applied.Index), h.states[f.applied.Index], f.applied)
			if view.Index < f.applied.Index || view.Index < index {
				t.Fatalf("view at %d, was at %d; applied is at %d", view.Index, index, f.applied.Index)
			}
			if notified := loop.Woken(changed); view.Index > index && !notified {
				t.Fatal("the view changed without a notification")
			}
			index = view.Index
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
	fatal := loop.NewFatal()
	f := newFSM(fatal)
	f.Apply(&raft.Log{Index: 1, Data: encode(t, initCommand("a"))})
	before := f.view.Load()

	future := []byte(`{"v":1,"at":"2026-01-02T03:04:05Z","teleport":{"node":"a"}}`)
	for i, data := range [][]byte{future, encode(t, joinCommand("b")), future} {
		if result := f.Apply(&raft.Log{Index: uint64(i) + 2, Data: data}).(state.Result); result.Err == nil {
			t.Fatalf("entry %d was applied", i+2)
		}
	}
	f.StoreConfiguration(5, raft.Configuration{Servers: []raft.Server{{ID: "a"}}})
	diff(t, "view", before, f.view.Load())
	diff(t, "fatal errors", 1, len(fatal))
}

// A snapshot taken after an unreadable entry would lose that entry for good.
func TestNoSnapshotAfterUnknownCommand(t *testing.T) {
	f := newFSM(loop.NewFatal())
	f.Apply(&raft.Log{Index: 1, Data: encode(t, initCommand("a"))})
	if _, err := f.Snapshot(); err != nil {
		t.Fatalf("snapshot before: %v", err)
	}
	f.Apply(&raft.Log{Index: 2, Data: []byte(`{"v":99}`)})
	if _, err := f.Snapshot(); err == nil {
		t.Fatal("Snapshot succeeded although the state lacks an entry of the log")
	}
}

func TestRestoreRejectsUnreadableSnapshot(t *testing.T) {
	f := newFSM(loop.NewFatal())
	before := f.view.Load()
	for _, text := range []string{"", "{", `{"format":99}`} {
		if err := f.Restore(io.NopCloser(bytes.NewBufferString(text))); err == nil {
			t.Errorf("restored %q", text)
		}
	}
	diff(t, "view", before, f.view.Load())
}
