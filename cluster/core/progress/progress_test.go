package progress

import (
	"encoding/json"
	"testing"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// send passes the progress of a process of node b to a Tracker.
func send(t *testing.T, tracker *Tracker, incarnation string, seq uint64, sent Progress) {
	t.Helper()
	body, err := json.Marshal(sent)
	clustertest.Check(t, err)
	tracker.Receive(wire.Progress{Node: "b", Incarnation: incarnation, Seq: seq, Body: body})
}

func diskAt(dataDirID string, index uint64) Disk {
	return Disk{DataDirID: dataDirID, End: consensus.LogPosition{Term: 3, Index: index, CurrentTerm: 4}}
}

// DiskBefore returns what earlier processes have sent, however far the current process's log has grown.
func TestDiskBefore(t *testing.T) {
	tracker := NewTracker(Options{Clock: platform.HostClock()})
	clustertest.Diff(t, "before any message", Disk{}, tracker.DiskBefore("b", "first"))
	send(t, tracker, "first", 2, Progress{Disk: diskAt("i", 20)})
	send(t, tracker, "first", 1, Progress{Disk: diskAt("i", 10)}) // The messages arrive out of order.
	clustertest.Diff(t, "for the next process", diskAt("i", 20), tracker.DiskBefore("b", "second"))
	send(t, tracker, "second", 1, Progress{Disk: diskAt("i", 5)})
	clustertest.Diff(t, "for the next process, after its first message", diskAt("i", 20), tracker.DiskBefore("b", "second"))
	clustertest.Diff(t, "for the third process", diskAt("i", 20), tracker.DiskBefore("b", "third"))
	send(t, tracker, "fourth", 1, Progress{Disk: diskAt("another disk", 1)})
	clustertest.Diff(t, "for another data directory", Disk{DataDirID: "another disk"}, tracker.DiskBefore("b", "fourth"))
}

// Two processes send under one name after a restart, or if one runs on a copy of the node's disk.
func TestOtherProcessSeen(t *testing.T) {
	clock := &manualClock{now: 1}
	tracker := NewTracker(Options{Clock: clock})
	seen := func() bool { return tracker.OtherProcessSeen("b", "i-b", "new", time.Minute) }
	sent := Progress{Disk: Disk{DataDirID: "i-b"}}
	clustertest.Diff(t, "before any message", false, seen())
	send(t, tracker, "old", 1, sent)
	clustertest.Diff(t, "after the former process has sent one", true, seen())
	send(t, tracker, "new", 1, sent)
	clustertest.Diff(t, "after both have", true, seen())
	clustertest.Diff(t, "for another data directory", false, tracker.OtherProcessSeen("b", "i-other", "new", time.Minute))

	// The former process sends again after a long pause, so it must be running on another host.
	clock.now = clock.now.Add(time.Hour)
	clustertest.Diff(t, "during the pause", false, seen())
	send(t, tracker, "old", 2, sent)
	clustertest.Diff(t, "after the pause", true, seen())
}

func TestGuardedByAll(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	tracker := NewTracker(Options{Self: state.Identity{Node: "a"}, Clock: platform.HostClock()})
	clustertest.Diff(t, "before any message", false, tracker.GuardedByAll(view, 7))
	send(t, tracker, "first", 2, Progress{Guarded: 7})
	send(t, tracker, "first", 1, Progress{Guarded: 6})
	clustertest.Diff(t, "after a delayed message", true, tracker.GuardedByAll(view, 7))
	clustertest.Diff(t, "for a newer specification", false, tracker.GuardedByAll(view, 8))
}

type manualClock struct {
	platform.Clock
	now uptime.Instant
}

func (c *manualClock) Now() uptime.Instant { return c.now }
