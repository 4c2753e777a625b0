package consensus

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// configLog wraps a log store. It remembers where voter configurations are in the log, and when it is large. Raft does not
// reveal the index of its newest configuration, but the lease depends on it.
type trackedLog struct {
	raft.LogStore
	stores Disk

	mu sync.Mutex
	// positions has an item for each entry in the log, and one for the entry before them.
	positions []entryInfo
	// atOpen is the newest entry that was in the log when it was opened, has not been removed since, and changes the
	// replicated state.
	atOpen uint64

	raft  atomic.Pointer[raft.Raft] // nil before it has started
	grown loop.Topic                // there are new entries

	maxBytes int           // after which the log is reported as large
	bytes    int           // written since the log was last reported as large, or since it was opened
	large    chan struct{} // capacity 1: reports that the log is large
}

// logPosition describes the log up to an entry. So nothing has to be searched when later entries are removed.
type entryInfo struct {
	term, index uint64
	checksum    uint64 // see checksumOf
	config      uint64 // the newest voter configuration; 0: none
	change      uint64 // the newest entry that changes the replicated state; 0: none
}

// openConfigLog reads the existing entries. The log is large if it has more than most bytes.
func openConfigLog(store raft.LogStore, disk Disk, most int) (*trackedLog, error) {
	c := &trackedLog{LogStore: store, stores: disk, positions: make([]entryInfo, 1), maxBytes: most, large: make(chan struct{}, 1)}
	first, err := store.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("read first index of the raft log: %w", err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("read last index of the raft log: %w", err)
	}
	for i := first; i <= last && i != 0; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil {
			return nil, fmt.Errorf("read raft log entry %d: %w", i, err)
		}
		c.add(&l)
	}
	c.atOpen = c.end().change
	return c, nil
}

func (c *trackedLog) add(l *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.truncate(l.Index)
	at := c.last()
	if at.index+1 != l.Index { // a snapshot from another node leaves a gap
		at.index, at.term, at.checksum = l.Index-1, 0, 0
		c.positions = []entryInfo{at}
	}
	at.term, at.index, at.checksum = l.Term, l.Index, checksumOf(l.Extensions)
	if l.Type == raft.LogConfiguration {
		at.config = l.Index
	}
	if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
		at.change = l.Index
	}
	c.positions = append(c.positions, at)
	if c.bytes += len(l.Data); c.bytes > c.maxBytes {
		c.bytes = 0
		select {
		case c.large <- struct{}{}:
		default:
		}
	}
}

// last is end for callers that hold mu.
func (c *trackedLog) last() entryInfo { return c.positions[len(c.positions)-1] }

// truncate forgets the entries from an index on. The caller holds mu.
func (c *trackedLog) truncate(from uint64) {
	for len(c.positions) > 1 && c.last().index >= from {
		c.positions = c.positions[:len(c.positions)-1]
	}
}

// end returns the position of the last entry.
func (c *trackedLog) end() entryInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last()
}

// at returns the position of an entry. It is zero if the log does not have that entry.
func (c *trackedLog) at(index uint64) entryInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.positions[0].index; index >= first && index-first < uint64(len(c.positions)) {
		return c.positions[index-first]
	}
	return entryInfo{}
}

// StoreLog implements raft.LogStore.
func (c *trackedLog) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Entries count when they are durable, which is before the leader learns of that.
func (c *trackedLog) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	for _, l := range logs {
		c.add(l)
	}
	c.grown.Notify()
	return nil
}

// DeleteRange implements raft.LogStore. Raft calls it to remove a conflicting tail, and to remove a head that a snapshot
// contains. The newest configuration remains in force when a head is removed. A leader that replaces an entry which this node
// has applied contradicts it: the entry was committed, and this node acted on it.
func (c *trackedLog) DeleteRange(from, to uint64) error { return c.delete(from, to, c.applied()) }

func (c *trackedLog) delete(from, to, applied uint64) error {
	if to >= c.end().index && from <= applied {
		return c.stores.Contradict(fmt.Errorf("%w: the leader replaces entry %d, and this node has applied entry %d", ErrDiverged, from, applied))
	}
	if err := c.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if to >= c.last().index {
		c.truncate(from)
		c.atOpen = min(c.atOpen, c.last().change)
		return nil
	}
	head := slices.IndexFunc(c.positions, func(at entryInfo) bool { return at.index >= to })
	c.positions = slices.Clone(c.positions[head:])
	return nil
}

// applied returns the newest entry that Raft has applied, or is about to.
func (c *trackedLog) applied() uint64 {
	if r := c.raft.Load(); r != nil {
		return r.AppliedIndex()
	}
	return 0
}

// newestAtOpen returns atOpen.
func (c *trackedLog) newestAtOpen() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.atOpen
}
