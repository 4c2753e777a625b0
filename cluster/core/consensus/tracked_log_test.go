package consensus

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

const (
	command = raft.LogCommand
	config  = raft.LogConfiguration
	noop    = raft.LogNoop
)

// entries returns log entries of these types. The first one has the given index.
func entries(first, term uint64, types ...raft.LogType) []*raft.Log {
	var logs []*raft.Log
	for i, kind := range types {
		logs = append(logs, &raft.Log{Index: first + uint64(i), Term: term, Type: kind})
	}
	return logs
}

// logWith returns a log that was opened with these entries.
func logWith(t fataler, logs []*raft.Log) *trackedLog {
	t.Helper()
	store := raft.NewInmemStore()
	if err := store.StoreLogs(logs); err != nil {
		t.Fatalf("store: %v", err)
	}
	c, err := openTrackedLog(store, healthyDisk{}, maxLogBytes)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return c
}

// logSummary has the observable properties of a trackedLog.
type logSummary struct{ Newest, Term, Last, AtOpen, Change uint64 }

func summaryOf(c *trackedLog) logSummary {
	end := c.last()
	return logSummary{end.lastConfig, end.term, end.index, c.lastChangeAtOpen(), end.lastChange}
}

func TestTrackedLog(t *testing.T) {
	existing := entries(1, 1, config, noop, command, config, command, noop)
	for _, c := range []struct {
		name string
		logs []*raft.Log
		do   func(*trackedLog) error
		want logSummary
	}{
		{"empty", nil, nil, logSummary{}},
		{"opened", existing, nil, logSummary{Newest: 4, Term: 1, Last: 6, AtOpen: 5, Change: 5}},
		{
			"begins late", entries(10, 3, noop, config), nil,
			logSummary{Newest: 11, Term: 3, Last: 11, AtOpen: 11, Change: 11},
		},
		{"appended", existing, func(c *trackedLog) error { return c.StoreLogs(entries(7, 2, noop, config, command)) },
			logSummary{Newest: 8, Term: 2, Last: 9, AtOpen: 5, Change: 9}},
		{"one appended", nil, func(c *trackedLog) error { return c.StoreLog(entries(1, 1, config)[0]) },
			logSummary{Newest: 1, Term: 1, Last: 1, Change: 1}},
		{"tail dropped", existing, func(c *trackedLog) error { return c.DeleteRange(4, 6) },
			logSummary{Newest: 1, Term: 1, Last: 3, AtOpen: 3, Change: 3}},
		{"no-op tail dropped", existing, func(c *trackedLog) error { return c.DeleteRange(6, 6) },
			logSummary{Newest: 4, Term: 1, Last: 5, AtOpen: 5, Change: 5}},
		{"tail dropped down to a no-op", existing, func(c *trackedLog) error { return c.DeleteRange(3, 6) },
			logSummary{Newest: 1, Term: 1, Last: 2, AtOpen: 1, Change: 1}},
		{"appended entries dropped", existing, func(c *trackedLog) error {
			return errors.Join(c.StoreLogs(entries(7, 2, config, command)), c.DeleteRange(7, 8))
		}, logSummary{Newest: 4, Term: 1, Last: 6, AtOpen: 5, Change: 5}},
		{"tail replaced", existing, func(c *trackedLog) error {
			return errors.Join(c.DeleteRange(4, 6), c.StoreLogs(entries(4, 5, config)))
		}, logSummary{Newest: 4, Term: 5, Last: 4, AtOpen: 3, Change: 4}},
		{"head compacted", existing, func(c *trackedLog) error { return c.DeleteRange(1, 5) },
			logSummary{Newest: 4, Term: 1, Last: 6, AtOpen: 5, Change: 5}},
		{"head compacted, then the tail dropped", entries(1, 1, config, command, noop, noop), func(c *trackedLog) error {
			return errors.Join(c.DeleteRange(1, 2), c.DeleteRange(4, 4))
		}, logSummary{Newest: 1, Term: 1, Last: 3, AtOpen: 2, Change: 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := logWith(t, c.logs)
			if c.do != nil {
				check(t, c.do(l))
			}
			diff(t, "summary", c.want, summaryOf(l))
		})
	}
}

// After random appends and truncations, the trackedLog must equal one that is freshly opened on the same store.
func TestTrackedLogMatchesItsStore(t *testing.T) {
	kinds := rapid.SampledFrom([]raft.LogType{command, config, noop})
	rapid.Check(t, func(t *rapid.T) {
		store := raft.NewInmemStore()
		c, err := openTrackedLog(store, healthyDisk{}, maxLogBytes)
		if err != nil {
			t.Fatal(err)
		}
		last := uint64(0)
		for term := range uint64(rapid.IntRange(1, 10).Draw(t, "steps")) {
			if last > 0 && rapid.Bool().Draw(t, "drop") {
				from := rapid.Uint64Range(1, last).Draw(t, "from")
				if err := c.DeleteRange(from, last); err != nil {
					t.Fatal(err)
				}
				last = from - 1
			}
			logs := entries(last+1, term+1, rapid.SliceOfN(kinds, 1, 5).Draw(t, "kinds")...)
			if err := c.StoreLogs(logs); err != nil {
				t.Fatal(err)
			}
			last += uint64(len(logs))
			again, err := openTrackedLog(store, healthyDisk{}, maxLogBytes)
			if err != nil {
				t.Fatal(err)
			}
			want, got := summaryOf(again), summaryOf(c)
			want.AtOpen = 0
			got.AtOpen = 0 // depends on when the log was opened
			diff(t, "summary", want, got)
		}
	})
}

// failingStore is a log store on a broken disk.
type failingStore struct{ raft.LogStore }

var errDisk = errors.New("disk")

func (failingStore) StoreLogs([]*raft.Log) error      { return errDisk }
func (failingStore) DeleteRange(uint64, uint64) error { return errDisk }

// healthyDisk never hangs or fails.
type healthyDisk struct{}

func (healthyDisk) Failed() <-chan struct{}      { return nil }
func (healthyDisk) Err() error                   { return nil }
func (healthyDisk) Hanging() time.Duration       { return 0 }
func (healthyDisk) MarkDiverged(err error) error { return err }

// A configuration takes effect when it is durable. One that could not be removed remains in force.
func TestTrackedLogOnABrokenDisk(t *testing.T) {
	c := logWith(t, entries(1, 1, config, command))
	c.LogStore = failingStore{c.LogStore}
	if err := c.StoreLogs(entries(3, 1, config)); !errors.Is(err, errDisk) {
		t.Fatalf("store: %v", err)
	}
	diff(t, "newest configuration after a failed write", 1, c.last().lastConfig)
	if err := c.DeleteRange(1, 2); !errors.Is(err, errDisk) {
		t.Fatalf("delete: %v", err)
	}
	diff(t, "newest configuration after a failed deletion", 1, c.last().lastConfig)
}

// Applied entries may be compacted, but never truncated.
func TestAppliedEntriesAreNotReplaced(t *testing.T) {
	c := logWith(t, entries(1, 1, command, command, command, command, command))
	check(t, c.deleteRange(1, 2, 3))
	check(t, c.deleteRange(4, 5, 3))
	if err := c.deleteRange(3, 3, 3); !errors.Is(err, ErrDiverged) {
		t.Errorf("replaced an applied entry: %v", err)
	}
	diff(t, "last entry", 3, c.last().index)
}

// This node has applied four of five entries of term 2, and has compacted three.
func TestDivergenceFromAppliedEntries(t *testing.T) {
	const applied = 4
	c := logWith(t, entries(1, 2, command, command, command, command, command))
	check(t, c.deleteRange(1, 3, applied))
	for name, tt := range map[string]struct {
		args raft.AppendEntriesRequest
		want uint64
	}{
		"repeated entries":           {raft.AppendEntriesRequest{Entries: entries(1, 2, command, command)}, 0},
		"a compacted entry differs":  {raft.AppendEntriesRequest{Entries: entries(2, 3, command)}, 2},
		"the previous entry differs": {raft.AppendEntriesRequest{PrevLogEntry: applied, PrevLogTerm: 3}, applied},
		"an unapplied entry differs": {raft.AppendEntriesRequest{Entries: entries(applied+1, 3, command)}, 0},
	} {
		diff(t, name, tt.want, c.firstDivergence(&tt.args, applied))
	}
}
