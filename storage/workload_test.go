package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
)

// raftStores are the stores that Raft writes to.
type raftStores interface {
	raft.LogStore
	raft.StableStore
}

// storePair combines Raft's two stores.
type storePair struct {
	raft.LogStore
	raft.StableStore
}

// contents returns everything that Raft reads from its stores, as text.
func contents(t *testing.T, s raftStores) (all []string) {
	t.Helper()
	term, _ := s.GetUint64([]byte(keyTerm))
	voteTerm, _ := s.GetUint64([]byte(keyVoteTerm))
	candidate, _ := s.Get([]byte(keyCandidate))
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	check(t, errors.Join(err1, err2))
	all = append(all, fmt.Sprint(term, voteTerm, string(candidate), first, last))
	for i := first; i <= last && last > 0; i++ {
		var l raft.Log
		check(t, s.GetLog(i, &l))
		all = append(all, fmt.Sprintf("%d %d %v %x", l.Index, l.Term, l.Type, crc32.ChecksumIEEE(l.Data)))
	}
	return all
}

// reopened opens a directory as a new process would, and returns its contents.
func reopened(t *testing.T, path string) []string {
	t.Helper()
	d := open(t, path)
	r := openStores(t, d)
	all := contents(t, storePair{r.Logs, r.Stable})
	check(t, errors.Join(r.Close(), d.Close()))
	return all
}

// workload generates random writes like those of Raft on a busy follower: entries of all sizes, conflicts, elections
// and compaction.
type workload struct {
	random      *rand.Rand
	term        uint64
	first, last uint64
}

// next returns the next write.
func (w *workload) next() func(raftStores) error {
	switch w.random.IntN(12) {
	case 0:
		w.term++
		term := w.term
		return func(s raftStores) error { return s.SetUint64([]byte(keyTerm), term) }
	case 1, 2:
		term := w.term
		candidate := fmt.Appendf(nil, "node-%d", w.random.IntN(5))
		return func(s raftStores) error {
			return errors.Join(s.SetUint64([]byte(keyVoteTerm), term), s.Set([]byte(keyCandidate), candidate))
		}
	case 3:
		if w.last > w.first { // The tail conflicts with the leader's log.
			from := w.first + 1 + w.random.Uint64N(w.last-w.first)
			to := w.last
			w.last = from - 1
			return func(s raftStores) error { return s.DeleteRange(from, to) }
		}
	case 4:
		if w.last > w.first { // The head is compacted.
			from := w.first
			to := w.first + w.random.Uint64N(w.last-w.first)
			w.first = to + 1
			return func(s raftStores) error { return s.DeleteRange(from, to) }
		}
	}
	var logs []*raft.Log
	for range 1 + w.random.IntN(3) {
		w.last++
		size := w.random.IntN(200)
		if w.random.IntN(4) == 0 {
			size = w.random.IntN(20_000)
		}
		logs = append(logs, &raft.Log{Index: w.last, Term: w.term, Data: bytes.Repeat([]byte{byte(w.last)}, size)})
	}
	return func(s raftStores) error { return s.StoreLogs(logs) }
}

// After a kill at any point, the stores contain every write that was acknowledged. An in-memory store is the model.
func TestAcknowledgedWritesSurviveKill(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		path := t.TempDir()
		w := workload{random: rand.New(rand.NewPCG(seed, 1)), term: 1, first: 1}
		d := open(t, path)
		r := openStores(t, d)
		want := raft.NewInmemStore()
		writeSnapshot(t, r, 100_000, "{}\n") // A compacted log needs a snapshot.
		both := func(write func(raftStores) error) {
			check(t, write(storePair{r.Logs, r.Stable}))
			check(t, write(want))
		}
		both(func(s raftStores) error { return s.SetUint64([]byte(keyTerm), 1) })
		for i := range 300 {
			both(w.next())
			if i%20 != 0 {
				continue
			}
			diff(t, fmt.Sprintf("seed %d, running after write %d", seed, i), contents(t, want),
				contents(t, storePair{r.Logs, r.Stable}))
			killed := copyDir(t, path)
			diff(t, fmt.Sprintf("seed %d, killed after write %d", seed, i), contents(t, want), reopened(t, killed))
			diff(t, fmt.Sprintf("seed %d, started once more after write %d", seed, i), contents(t, want),
				reopened(t, killed))
		}
		check(t, errors.Join(r.Close(), d.Close()))
		diff(t, fmt.Sprintf("seed %d, closed", seed), contents(t, want), reopened(t, path))
	}
}

// If power fails while a vote is being written, any subset of its sectors may have reached the disk.
func TestTornVote(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	random := rand.New(rand.NewPCG(3, 4))
	d := open(t, path)
	r := openStores(t, d)
	name := d.file("voter")
	for i := range uint64(12) {
		old, err := os.ReadFile(name)
		check(t, err)
		before := contents(t, storePair{r.Logs, r.Stable})
		check(t, r.Stable.SetUint64([]byte(keyVoteTerm), i))
		check(t, r.Stable.Set([]byte(keyCandidate), bytes.Repeat([]byte("x"), int(i)*150)))
		after := contents(t, storePair{r.Logs, r.Stable})
		now, err := os.ReadFile(name)
		check(t, err)
		for range 8 {
			torn := slices.Clone(old)
			const sector = 512
			for at := 0; at < len(torn); at += sector {
				if random.IntN(2) == 0 {
					copy(torn[at:at+sector], now[at:])
				}
			}
			killed := copyDir(t, path)
			overwrite(t, filepath.Join(killed, "voter"), torn)
			if got := reopened(t, killed); !cmp.Equal(got, before) && !cmp.Equal(got, after) {
				t.Fatalf("torn vote %d is neither the old nor the new state:\n%v", i, cmp.Diff(before, got))
			}
		}
	}
}

// A snapshot from the leader covers entries that this node never had. The entries before the gap are dropped for good.
func TestLogContinuesAfterSnapshot(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
	check(t, r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	writeSnapshot(t, r, 8, "{}\n")
	check(t, r.Logs.StoreLog(&raft.Log{Index: 9, Term: 1}))
	want := contents(t, storePair{r.Logs, r.Stable})
	diff(t, "lines (the summary and one entry)", 2, len(want))
	diff(t, "after a kill", want, reopened(t, copyDir(t, path)))
	check(t, errors.Join(r.Close(), d.Close()))
	diff(t, "closed", want, reopened(t, path))
}
