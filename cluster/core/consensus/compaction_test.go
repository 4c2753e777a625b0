package consensus

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/e2e/poll"
)

// large returns a command of a given size that replaces the effect of the previous one.
func large(i, size int) state.Command {
	n := nodeNamed("large")
	n.Gossip = fmt.Sprint(i, strings.Repeat("x", size))
	return state.Command{Join: &state.Join{Node: n}}
}

// sizeOf returns the total size of the files in a directory in bytes.
func sizeOf(t *testing.T, path string) (size int64) {
	t.Helper()
	check(t, filepath.WalkDir(path, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			info, err := e.Info()
			check(t, err)
			size += info.Size()
		}
		return err
	}))
	return size
}

// The data directory stays small, however large its entries are, and the state can be restored from it.
func TestLargeCommandsLeaveTheDirectorySmall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		const size, count = 25 << 10, 800 // in total, twice the limit below
		for i := range count {
			a.propose(large(i, size))
		}
		poll.Until(t, "the log is small", func() bool {
			first, err := a.log.FirstIndex()
			check(t, err)
			_, last := a.lastEntry()
			return (last-first)*size < 2*smallLog
		})
		if got := sizeOf(t, a.path); got > 10*smallLog {
			t.Errorf("%d bytes of commands left %d bytes in the data directory", size*count, got)
		}
		want := a.View()
		a.restart()
		a.lead()
		diff(t, "nodes", want.Nodes, a.View().Nodes)
		diff(t, "TrailingLogs after a restart", uint64(keptEntries), a.raft().ReloadableConfig().TrailingLogs)
	})
}

// caughtUpFromSnapshot returns a leader, and a follower that has received its snapshot and a command after it.
func caughtUpFromSnapshot(t *testing.T) (a, b *peer) {
	t.Helper()
	a, b, _ = threeVoters(t)
	b.awaitView(a)
	b.stop()
	for i := range 60 {
		a.propose(joinCommand(fmt.Sprint("n", i)))
	}
	check(t, a.compact())
	b.start(false)
	a.propose(joinCommand("after"))
	b.awaitView(a)
	return a, b
}

// The response to the first append after a snapshot is lost, so the leader sends that append again.
func TestAppendAfterASnapshotCanBeRepeated(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := caughtUpFromSnapshot(t)
		snapshots, err := a.options.Snapshots.List()
		check(t, err)
		var next raft.Log
		check(t, a.log.GetLog(snapshots[0].Index+1, &next))
		request := &raft.AppendEntriesRequest{
			RPCHeader:    raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.address)},
			Term:         a.Term(),
			PrevLogEntry: snapshots[0].Index,
			PrevLogTerm:  snapshots[0].Term,
			Entries:      []*raft.Log{&next},
		}
		var response raft.AppendEntriesResponse
		check(t, a.transport.AppendEntries("b", raft.ServerAddress(b.address), request, &response))
		diff(t, "b accepts the append", true, response.Success)
	})
}

// A snapshot arrives after the follower has applied and compacted later entries.
func TestLateSnapshotDoesNotRollANodeBack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, _ := threeVoters(t)
		finishSnapshot := a.startSnapshot(b)
		for i := range 60 {
			a.propose(joinCommand(fmt.Sprint("n", i)))
		}
		b.awaitView(a)
		check(t, b.compact())
		check(t, finishSnapshot())
		a.propose(joinCommand("after"))
		b.awaitView(a)
	})
}

// A node that caught up from a snapshot has a gap in its log, and must still be able to restart.
func TestRestartAfterASnapshotFromAPeer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := caughtUpFromSnapshot(t)
		a.propose(joinCommand("more"))
		b.awaitView(a)
		for range 2 {
			b.restart()
			b.awaitView(a)
		}
	})
}
