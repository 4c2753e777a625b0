package storage

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

func openStores(t testing.TB, d *Dir) *Raft {
	t.Helper()
	r, err := d.OpenRaft(hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

func writeSnapshot(t *testing.T, r *Raft, index uint64, content string) {
	t.Helper()
	sink, err := r.Snapshots.Create(1, index, 1, raft.Configuration{}, 0, nil)
	check(t, err)
	_, err = io.WriteString(sink, content)
	check(t, err)
	check(t, sink.Close())
}

func TestRaftStoresSurviveReopening(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	r := openStores(t, d)
	if r.HasState() {
		t.Fatal("new stores have state")
	}
	check(t, r.Stable.SetUint64([]byte("CurrentTerm"), 4))
	check(t, r.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 4, Data: []byte("one")}, {Index: 2, Term: 4}}))
	for i := range 4 {
		writeSnapshot(t, r, uint64(i+1), strings.Repeat("s", i))
	}
	check(t, r.Close())
	check(t, d.Close())

	r = openStores(t, open(t, path))
	if !r.HasState() {
		t.Fatal("the reopened stores have no state")
	}
	term, err := r.Stable.GetUint64([]byte("CurrentTerm"))
	check(t, err)
	diff(t, "term", uint64(4), term)
	var log raft.Log
	check(t, r.Logs.GetLog(1, &log))
	diff(t, "data", "one", string(log.Data))
	snaps, err := r.Snapshots.List()
	check(t, err)
	diff(t, "kept snapshots", 2, len(snaps))
	_, content, err := r.Snapshots.Open(snaps[0].ID)
	check(t, err)
	defer content.Close()
	got, err := io.ReadAll(content)
	check(t, err)
	diff(t, "newest snapshot", "sss", string(got))
}

func TestCheckDisk(t *testing.T) {
	r := openStores(t, open(t, t.TempDir()))
	diff(t, "write in progress", false, r.WroteWithin(0))
	before := r.ended
	r.CheckDisk()
	r.checks.Wait()
	if !r.ended.After(before) || !r.WroteWithin(time.Hour) {
		t.Error("CheckDisk wrote nothing")
	}
}

// hangingDisk blocks in SyncData until release is closed. It works normally while release is nil.
type hangingDisk struct {
	hostDisk
	release chan struct{}
}

func (h *hangingDisk) SyncData(f *os.File) error {
	if h.release != nil {
		<-h.release
	}
	return h.hostDisk.SyncData(f)
}

func TestHungDisk(t *testing.T) {
	disk := new(hangingDisk)
	d, err := OpenOn(disk, t.TempDir())
	check(t, err)
	r := openStores(t, d)
	disk.release = make(chan struct{})
	r.CheckDisk()
	select {
	case <-r.Hangs():
	case <-time.After(time.Minute):
		t.Fatal("Hangs was not signaled")
	}
	diff(t, "write in progress", true, r.WroteWithin(0))
	if d := r.Hanging(); d < HangsAfter {
		t.Errorf("Hanging() = %v after the signal, want at least %v", d, HangsAfter)
	}
	close(disk.release)
	r.checks.Wait()
	if d := r.Hanging(); d != 0 {
		t.Errorf("Hanging() = %v after the write, want 0", d)
	}
}

func TestRaftStoreOnFullDisk(t *testing.T) {
	disk := smallDisk(t, "4m")
	d := open(t, disk)
	r := openStores(t, d)
	check(t, r.Logs.StoreLog(&raft.Log{Index: 1, Data: []byte("kept")}))
	undo := fill(t, disk)
	var err error
	stored := uint64(1)
	for err == nil {
		if err = r.Logs.StoreLog(&raft.Log{Index: stored + 1, Data: bytes.Repeat([]byte("x"), 100_000)}); err == nil {
			stored++
		}
	}
	if !strings.Contains(err.Error(), "no space left") ||
		!strings.Contains(err.Error(), "free some space on the file system of "+disk) {
		t.Fatalf("got %v", err)
	}
	select {
	case <-r.Failed():
	default:
		t.Fatal("Failed is not closed")
	}
	undo()
	if err := r.Stable.SetUint64([]byte(keyTerm), 1); err == nil || r.Err() == nil {
		t.Fatal("a write after a failed one was accepted")
	}
	check(t, r.Close())

	r = openStores(t, d)
	last, err := r.Logs.LastIndex()
	check(t, err)
	if last < stored {
		t.Fatalf("last index %d, %d was acknowledged", last, stored)
	}
	var log raft.Log
	check(t, r.Logs.GetLog(1, &log))
	diff(t, "old entry", "kept", string(log.Data))
	check(t, r.Stable.SetUint64([]byte(keyTerm), 1))
}

func TestDamagedRaftStoreNamesFileAndRemedy(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	check(t, openStores(t, d).Close())
	name := filepath.Join(path, "raft", "raft.db")
	check(t, os.WriteFile(name, bytes.Repeat([]byte("junk"), 4096), 0o600))
	_, err := d.OpenRaft(hclog.NewNullLogger())
	if err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "vipctl remove") {
		t.Fatalf("got %v", err)
	}
}

// The error names a file system that has become read-only, and the directory works again after a remount.
func TestReadOnlyDisk(t *testing.T) {
	disk := smallDisk(t, "4m")
	d := open(t, disk)
	r := openStores(t, d)
	check(t, errors.Join(r.Close(), d.Close()))
	remount := func(flags uintptr) { check(t, unix.Mount("", disk, "", unix.MS_REMOUNT|flags, "")) }
	remount(unix.MS_RDONLY)
	_, err := Open(disk)
	if err == nil || !strings.Contains(err.Error(), "the file system of "+disk+" is read-only") {
		t.Errorf("got %v", err)
	}
	remount(0)
	openStores(t, open(t, disk))
}

func BenchmarkVote(b *testing.B) {
	r := openStores(b, open(b, b.TempDir()))
	for b.Loop() {
		check(b, r.Stable.Set([]byte(keyCandidate), []byte("b")))
	}
}
