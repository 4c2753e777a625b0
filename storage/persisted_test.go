package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// persisted is the content of a data directory, as the next start reads it.
type persisted struct {
	MaxLease time.Duration
	Identity Identity
	Term     uint64
	VoteTerm uint64
	Vote     string
	Log      []string
	Snapshot string // the metadata and content of the newest readable snapshot
}

// voterDir creates the data directory of a voter with some history: a log of several pages, deleted entries, two
// snapshots, a maximum lease and a vote.
func voterDir(t *testing.T) string {
	t.Helper()
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	check(t, d.SaveIdentity(exampleIdentity()))
	check(t, r.Voter.SetMaxLease(3*time.Second))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 3))
	for i := uint64(1); i <= 120; i++ {
		check(t, r.Logs.StoreLog(&raft.Log{Index: i, Term: 3, Data: bytes.Repeat([]byte{byte(i)}, 100)}))
		if i == 50 || i == 90 {
			writeSnapshot(t, r, i, fmt.Sprintf("{\"state\":%d}\n", i))
		}
	}
	check(t, r.Logs.DeleteRange(1, 20))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 4))
	check(t, r.Stable.SetUint64([]byte(keyVoteTerm), 4))
	check(t, r.Stable.Set([]byte(keyCandidate), []byte("node-b")))
	check(t, errors.Join(r.Close(), d.Close()))
	return path
}

// readDir opens a directory as the daemon does at startup, and reads all of it.
func readDir(path string) (m persisted, err error) {
	d, err := Open(path)
	if err != nil {
		return m, err
	}
	defer d.lock.Close()
	var joined bool
	m.Identity, joined, err = d.Identity()
	if err != nil {
		return m, err
	}
	if !joined {
		return m, errors.New("no identity")
	}
	r, err := d.OpenRaft(hclog.NewNullLogger())
	if err != nil {
		return m, err
	}
	defer r.Close()
	m.MaxLease = r.Voter.MaxLease()
	return m, m.readRaft(r)
}

func (m *persisted) readRaft(r *Raft) (err error) {
	m.Term, err = r.Stable.GetUint64([]byte(keyTerm))
	if err != nil {
		return err
	}
	m.VoteTerm, err = r.Stable.GetUint64([]byte(keyVoteTerm))
	if err != nil {
		return err
	}
	vote, err := r.Stable.Get([]byte(keyCandidate))
	if err != nil {
		return err
	}
	m.Vote = string(vote)
	first, err1 := r.Logs.FirstIndex()
	last, err2 := r.Logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := r.Logs.GetLog(i, &l); err != nil {
			return err
		}
		m.Log = append(m.Log, fmt.Sprint(l.Index, l.Term, l.Type, l.Data))
	}
	return m.readSnapshot(r)
}

func (m *persisted) readSnapshot(r *Raft) error {
	list, err := r.Snapshots.List()
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errors.New("no snapshot")
	}
	meta, content, err := r.Snapshots.Open(list[0].ID)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(content)
	m.Snapshot = fmt.Sprint(meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, string(text))
	return err
}

// copyDir returns a copy of a directory. The copy of an open directory is what a kill would leave behind.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := t.TempDir()
	check(t, os.CopyFS(to, os.DirFS(from)))
	return to
}

func files(t *testing.T, path string) (names []string) {
	t.Helper()
	check(t, filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && filepath.Base(name) != "lock" {
			rel, _ := filepath.Rel(path, name)
			names = append(names, rel)
		}
		return err
	}))
	return names
}

// checkDamagedStart opens a directory in which file is damaged, and reports whether that failed. A failure must name
// the file and the remedy. A success must yield all data, though possibly with the older snapshot, since the log has
// the rest.
func checkDamagedStart(t *testing.T, what, path, file string, want persisted) (refused bool) {
	t.Helper()
	got, err := readDir(path)
	if err == nil {
		older := want
		older.Snapshot = strings.ReplaceAll(want.Snapshot, "90", "50")
		if d := cmp.Diff(want, got); d != "" && !cmp.Equal(older, got) {
			t.Errorf("%s: data was lost silently (-want +got):\n%s", what, d)
		}
		return false
	}
	text := err.Error()
	namesFile := strings.Contains(text, filepath.Join(path, file)) ||
		strings.Contains(text, filepath.Join(path, filepath.Dir(file)))
	namesRemedy := strings.Contains(text, "vipctl remove")
	if !errors.Is(err, ErrNewerVersion) && (!namesFile || !namesRemedy) {
		t.Errorf("%s: the error does not name the file and the remedy: %v", what, err)
	}
	return true
}

func overwrite(t *testing.T, name string, data []byte) {
	t.Helper()
	check(t, os.WriteFile(name, data, 0o600))
}
