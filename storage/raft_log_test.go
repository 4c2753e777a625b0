package storage

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// entry returns an entry of term 1.
func entry(index uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: []byte(data)}
}

// logOf returns new stores whose log has these entries.
func logOf(t *testing.T, logs ...*raft.Log) *Raft {
	t.Helper()
	r := openStores(t, open(t, t.TempDir()))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	check(t, r.Logs.StoreLogs(logs))
	return r
}

// read returns an entry as Raft sends it to a follower.
func read(t *testing.T, r *Raft, index uint64) *raft.Log {
	t.Helper()
	l := new(raft.Log)
	check(t, r.Logs.GetLog(index, l))
	return l
}

// Two leaders wrote different entries in the same term. Raft compares only terms, so it is the checksum chain that
// keeps one log from being continued with the other's entries.
func TestEntriesOfAnotherLogAreRefused(t *testing.T) {
	one := logOf(t, entry(1, "same"), entry(2, "one"), entry(3, "next"))
	other := logOf(t, entry(1, "same"), entry(2, "other"))
	err := other.Logs.StoreLog(read(t, one, 3))
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "entry 3") {
		t.Errorf("stored entry 3 of another log: %v", err)
	}
	if other.Err() == nil {
		t.Error("the stores still accept writes")
	}
}

// A follower ends up with the leader's checksums, regardless of what its log contained before.
func TestChecksumsAreReplicated(t *testing.T) {
	leader := logOf(t, entry(1, "a"), entry(2, "b"), entry(3, "c"), entry(4, "d"))
	for name, follower := range map[string]*Raft{
		"up to date":           logOf(t, read(t, leader, 1), read(t, leader, 2)),
		"only a snapshot":      logOf(t),
		"gap after a snapshot": logOf(t, entry(1, "old")),
		"tail truncated":       shortened(t, logOf(t, read(t, leader, 1), read(t, leader, 2), entry(3, "x")), 3, 3),
		"head compacted":       shortened(t, logOf(t, read(t, leader, 1), read(t, leader, 2)), 1, 1),
		"everything truncated": shortened(t, logOf(t, entry(1, "x"), entry(2, "y")), 1, 2),
	} {
		check(t, follower.Logs.StoreLogs([]*raft.Log{read(t, leader, 3), read(t, leader, 4)}))
		diff(t, name, read(t, leader, 4).Extensions, read(t, follower, 4).Extensions)
		check(t, follower.Logs.StoreLog(entry(5, "written as the new leader")))
		check(t, leader.Logs.StoreLog(read(t, follower, 5)))
		check(t, leader.Logs.DeleteRange(5, 5))
	}
}

// A follower that has only a snapshot may become the leader without knowing the checksum of the previous entry.
func TestFirstEntryAfterSnapshotIsAccepted(t *testing.T) {
	leader := logOf(t)
	follower := logOf(t, entry(1, "a"), entry(2, "b"))
	check(t, leader.Logs.StoreLog(entry(3, "c")))
	check(t, follower.Logs.StoreLog(read(t, leader, 3)))
}

func shortened(t *testing.T, r *Raft, from, to uint64) *Raft {
	t.Helper()
	check(t, r.Logs.DeleteRange(from, to))
	return r
}
