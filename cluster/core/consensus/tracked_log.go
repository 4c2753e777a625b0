package consensus

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// trackedLog wraps a log store and keeps in memory what Raft does not expose: the index of the newest configuration,
// on which leases depend, each entry's checksum, and the size of the log.
type trackedLog struct {
	raft.LogStore
	disk     Disk
	raft     atomic.Pointer[raft.Raft] // nil until Raft has started
	maxBytes int
	large    chan struct{} // signaled each time another maxBytes have been appended

	mu      sync.Mutex
	entries []entryInfo // one for each entry in the log, preceded by one for the entry before them
	bytes   int         // appended since large was last signaled
	atOpen  uint64      // see lastChangeAtOpen
}

// entryInfo describes the log up to and including one entry, so that nothing has to be searched after a truncation.
type entryInfo struct {
	term       uint64
	index      uint64
	checksum   uint64 // zero if unknown
	lastConfig uint64 // index of the newest configuration, or zero
	lastChange uint64 // index of the newest entry that changes the replicated state, or zero
}

// divergesFrom reports whether another log has different content at this entry's index and term.
func (e entryInfo) divergesFrom(term, checksum uint64) bool {
	bothKnown := e.checksum != 0 && checksum != 0
	return e.term == term && bothKnown && e.checksum != checksum
}

// openTrackedLog reads the existing entries of a store.
func openTrackedLog(store raft.LogStore, disk Disk, maxBytes int) (*trackedLog, error) {
	l := &trackedLog{
		LogStore: store,
		disk:     disk,
		maxBytes: maxBytes,
		large:    make(chan struct{}, 1),
		entries:  make([]entryInfo, 1),
	}
	first, last, err := logRange(store)
	if err != nil {
		return nil, err
	}
	for index := max(first, 1); index <= last; index++ {
		var entry raft.Log
		if err := store.GetLog(index, &entry); err != nil {
			return nil, fmt.Errorf("read raft log entry %d: %w", index, err)
		}
		l.track(&entry)
	}
	l.atOpen = l.last().lastChange
	return l, nil
}

// StoreLog implements raft.LogStore.
func (l *trackedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Entries are tracked once they are durable, and before they are acknowledged.
func (l *trackedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	for _, entry := range entries {
		l.track(entry)
	}
	return nil
}

func (l *trackedLog) track(entry *raft.Log) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.truncateLocked(entry.Index)
	previous := l.lastLocked()
	if previous.index+1 != entry.Index { // installing a snapshot leaves a gap
		l.entries = []entryInfo{{
			index: entry.Index - 1, lastConfig: previous.lastConfig, lastChange: previous.lastChange,
		}}
	}
	info := previous
	info.term = entry.Term
	info.index = entry.Index
	info.checksum = checksumOf(entry)
	switch entry.Type {
	case raft.LogConfiguration:
		info.lastConfig = entry.Index
		info.lastChange = entry.Index
	case raft.LogCommand:
		info.lastChange = entry.Index
	}
	l.entries = append(l.entries, info)

	l.bytes += len(entry.Data)
	if l.bytes > l.maxBytes {
		l.bytes = 0
		loop.Wake(l.large)
	}
}

// DeleteRange implements raft.LogStore. Raft calls it to truncate a conflicting tail, and to compact a head that a
// snapshot covers. Truncating an applied entry means that the logs have diverged, since the entry was committed.
func (l *trackedLog) DeleteRange(from, to uint64) error {
	var applied uint64
	if r := l.raft.Load(); r != nil {
		applied = r.AppliedIndex()
	}
	return l.deleteRange(from, to, applied)
}

func (l *trackedLog) deleteRange(from, to, applied uint64) error {
	if to >= l.last().index && from <= applied {
		return l.disk.MarkDiverged(fmt.Errorf("%w: the leader replaces entry %d, but this node has applied entry %d",
			ErrDiverged, from, applied))
	}
	if err := l.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if to >= l.lastLocked().index {
		l.truncateLocked(from)
		l.atOpen = min(l.atOpen, l.lastLocked().lastChange)
		return nil
	}
	head := slices.IndexFunc(l.entries, func(e entryInfo) bool { return e.index >= to })
	l.entries = slices.Clone(l.entries[head:])
	return nil
}

// truncateLocked forgets the entries from an index on.
func (l *trackedLog) truncateLocked(from uint64) {
	for len(l.entries) > 1 && l.lastLocked().index >= from {
		l.entries = l.entries[:len(l.entries)-1]
	}
}

func (l *trackedLog) lastLocked() entryInfo { return l.entries[len(l.entries)-1] }

// last describes the last entry.
func (l *trackedLog) last() entryInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastLocked()
}

// at describes the entry at an index. It returns zero if the log does not have that entry.
func (l *trackedLog) at(index uint64) entryInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	if first := l.entries[0].index; index >= first && index-first < uint64(len(l.entries)) {
		return l.entries[index-first]
	}
	return entryInfo{}
}

// lastChangeAtOpen returns the index of the newest state-changing entry that was in the log at startup and has not
// been truncated since.
func (l *trackedLog) lastChangeAtOpen() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.atOpen
}

// lastPersisted returns the position of the last entry, and Raft's current term if it is running.
func (l *trackedLog) lastPersisted() LogPosition {
	last := l.last()
	position := LogPosition{Term: last.term, Index: last.index}
	if r := l.raft.Load(); r != nil {
		position.CurrentTerm = r.CurrentTerm()
		if last.index == 0 {
			position.Index = r.LastIndex() // the node has only a snapshot
		}
	}
	return position
}

// proofFor returns the proof for an outgoing append.
func (l *trackedLog) proofFor(args *raft.AppendEntriesRequest) proof {
	p := proof{commitTerm: l.at(args.LeaderCommitIndex).term}
	// If this node has just been deposed, the entry that the append was built on may already have been replaced.
	if previous := l.at(args.PrevLogEntry); previous.term == args.PrevLogTerm {
		p.prevChecksum = previous.checksum
	}
	return p
}

// firstDivergence returns the first index at which an incoming append differs from this log in a way that Raft may not
// notice, or zero. applied is the index of the last entry that this node has applied.
func (l *trackedLog) firstDivergence(args *raft.AppendEntriesRequest, applied uint64) uint64 {
	appliedTerm := l.at(applied).term // zero if this node knows that entry only from a snapshot
	diverges := func(index, term, checksum uint64) bool {
		// Terms never decrease along a log, so this comparison also covers the entries that have been compacted.
		replacesApplied := index <= applied && appliedTerm != 0 && term > appliedTerm
		return replacesApplied || l.at(index).divergesFrom(term, checksum)
	}
	if diverges(args.PrevLogEntry, args.PrevLogTerm, proofOf(args).prevChecksum) {
		return args.PrevLogEntry
	}
	for _, entry := range args.Entries {
		if diverges(entry.Index, entry.Term, checksumOf(entry)) {
			return entry.Index
		}
	}
	return 0
}
