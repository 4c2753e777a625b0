package storage

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Only a power loss shows whether data was synced. But syncing a pipe fails, so EINVAL proves that the call was made.
func TestHostDiskSyncs(t *testing.T) {
	r, w, err := os.Pipe()
	check(t, err)
	defer r.Close()
	defer w.Close()
	for name, sync := range map[string]func(*os.File) error{"Sync": hostDisk{}.Sync, "SyncData": hostDisk{}.SyncData} {
		if err := sync(w); !errors.Is(err, unix.EINVAL) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// bbolt syncs Raft's log itself, bypassing Disk. /dev/null accepts every write but cannot be synced, so replacing the
// log's descriptor with it reveals the sync.
func TestRaftLogIsSynced(t *testing.T) {
	for name, write := range map[string]func(*Raft) error{
		"a new entry":     func(r *Raft) error { return r.Logs.StoreLog(entry(3, "")) },
		"a removed entry": func(r *Raft) error { return r.Logs.DeleteRange(2, 2) },
	} {
		r := logOf(t, entry(1, ""), entry(2, ""))
		null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
		check(t, err)
		check(t, errors.Join(unix.Dup3(int(null.Fd()), descriptorOf(t, r.log.path), unix.O_CLOEXEC), null.Close()))
		if err := write(r); !errors.Is(err, unix.EINVAL) || strings.Contains(err.Error(), "truncate") {
			t.Errorf("%s was acknowledged without a sync: %v", name, err)
		}
	}
}

// descriptorOf returns the descriptor under which this process has a file open.
func descriptorOf(t *testing.T, path string) int {
	t.Helper()
	open, err := os.ReadDir("/proc/self/fd")
	check(t, err)
	for _, e := range open {
		if to, err := os.Readlink("/proc/self/fd/" + e.Name()); err == nil && to == path {
			fd, err := strconv.Atoi(e.Name())
			check(t, err)
			return fd
		}
	}
	t.Fatalf("%s is not open", path)
	return 0
}

func TestTypicalSyncDuration(t *testing.T) {
	const fast, slow = 10 * time.Millisecond, 9 * time.Second
	for _, tt := range []struct {
		name string
		took []time.Duration
		want time.Duration
	}{
		{"a single sync", []time.Duration{slow}, 0},
		{"one outlier", []time.Duration{fast, slow, fast}, fast},
		{"repeatedly slow", []time.Duration{fast, slow, slow}, slow},
	} {
		diff(t, tt.name, tt.want, (&timedDisk{took: tt.took}).WriteTime())
	}
}

// A disk that is always slow gets more time before a write counts as hanging.
func TestHangThreshold(t *testing.T) {
	for typical, want := range map[time.Duration]time.Duration{
		0:           time.Second,
		time.Second: 5 * time.Second,
		time.Minute: 8 * time.Second,
	} {
		d := timedDisk{took: []time.Duration{typical, typical}}
		diff(t, "threshold", want, d.hangsAfter())
	}
}

// Err keeps returning the first error, and nothing is written after it.
func TestFirstWriteErrorIsKept(t *testing.T) {
	d := open(t, t.TempDir())
	r := openStores(t, d)
	before, err := os.ReadFile(d.file("voter"))
	check(t, err)
	first := errors.New("first")
	for _, err := range []error{first, errors.New("second")} {
		if got := r.writeGuard.fail(err); !errors.Is(got, err) {
			t.Errorf("fail(%v) = %v", err, got)
		}
	}
	if !errors.Is(r.Err(), first) {
		t.Errorf("Err() = %v, want %v", r.Err(), first)
	}
	check(t, r.Close())
	after, err := os.ReadFile(d.file("voter"))
	check(t, err)
	diff(t, "voter file", before, after)
}

func TestConcurrentChangeIdentity(t *testing.T) {
	d := open(t, t.TempDir())
	check(t, d.SaveIdentity(exampleIdentity()))
	var changes errgroup.Group
	for range 8 {
		changes.Go(func() error {
			return d.ChangeIdentity(func(id *Identity) { id.Peers = append(id.Peers, Peer{Name: "x"}) })
		})
	}
	check(t, changes.Wait())
	diff(t, "peers", len(exampleIdentity().Peers)+8, len(loadIdentity(t, d).Peers))
}
