package migrate

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/storage"
)

var equateAddresses = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})

// Each directory yields what its own release said about the cluster.
func TestReleasedDirectories(t *testing.T) {
	eachRelease(t, func(t *testing.T, r release) {
		wantSpec := r.specification(t)
		var wantProfile state.Profile
		check(t, json.Unmarshal(r.file(t, "profile.json"), &wantProfile))
		for _, node := range []string{"node1", "node2", "node3"} {
			s := stateIn(t, open(t, r.dataDir(t, node)))
			if d := cmp.Diff(wantSpec, spec.Of(s), equateAddresses); d != "" {
				t.Errorf("the specification on %s (-want +got):\n%s", node, d)
			}
			members := slices.Sorted(maps.Keys(s.Nodes))
			if len(members) != 3 || !slices.Equal(s.Voters.Names, members) || !s.Nodes["node3"].IsWitness() {
				t.Errorf("%s has the members %q and the voters %q", node, members, s.Voters.Names)
			}
			if s.Profile != wantProfile || !s.Nodes["node2"].Drained || s.Voting.Limit != 3 || len(s.Trust.Former) != 2 {
				t.Errorf("%s has %+v, %+v, %+v and %+v", node, s.Profile, s.Nodes["node2"], s.Voting, s.Trust)
			}
			checkHistory(t, r, s)
		}
	})
}

func checkHistory(t *testing.T, r release, s *state.State) {
	t.Helper()
	var printed struct{ Events []oldEvent }
	check(t, json.Unmarshal(r.file(t, "events.json"), &printed))
	if len(printed.Events) < 100 || len(s.History) < len(printed.Events) {
		t.Fatalf("the history has %d of %d events", len(s.History), len(printed.Events))
	}
	for i, e := range printed.Events {
		want, got := *e.current(), *s.History[i]
		want.Generation = max(e.Serial, e.Generation)
		want.Why.OldPriority, want.Why.NoCandidate = got.Why.OldPriority, got.Why.NoCandidate // These have two names in the output.
		if got.Reason == "" {
			want.Reason = "" // The release has worded it for display.
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("event %d (-want +got):\n%s", i, d)
		}
	}
}

// Nodes whose logs end at the same entry must import the same bytes, whichever snapshot they begin with and whichever later
// release translates them. Otherwise their logs would diverge.
func TestTranslationIsReproducible(t *testing.T) {
	for name, want := range map[string]string{"8ae3155": "16552624ee4c3f13", "dd323a0d": "10357e3b46b75294"} {
		hasEpochs := name == "8ae3155"
		old, err := open(t, openRelease(t, name).dataDir(t, "node1")).ReadRaft(func(*raft.Log) bool { return true })
		check(t, err)
		if old.Snapshot == nil || old.Entries[0].Index != 1 {
			t.Fatalf("%s needs both a snapshot and the whole log", name)
		}
		fromSnapshot, translated, err := translate(old, hasEpochs)
		check(t, err)
		old.Snapshot = nil
		fromStart, _, err := translate(old, hasEpochs)
		check(t, err)
		fields := func(s *state.State) []string { return strings.Split(string(encode(s)), ",") }
		if d := cmp.Diff(fields(fromSnapshot), fields(fromStart)); d != "" {
			t.Errorf("%s (-from its snapshot +from its first entry):\n%s", name, d)
		}
		if got := fmt.Sprintf("%.8x", sha256.Sum256(translated.Entries[len(translated.Entries)-1].Data)); got != want {
			t.Errorf("the import of %s has the checksum %s, but released versions write %s", name, got, want)
		}
	}
}

// failingDisk is full from a given sync on. It first calls beforeFailure, while the directory is as a crash would leave it.
type failingDisk struct {
	syncsLeft     int
	beforeFailure func()
}

func (d *failingDisk) Commit(write func() error) error {
	if d.syncsLeft--; d.syncsLeft == -1 {
		d.beforeFailure()
	}
	if d.syncsLeft < 0 {
		return syscall.ENOSPC
	}
	return write()
}

func (d *failingDisk) Sync(*os.File) error     { return d.Commit(func() error { return nil }) }
func (d *failingDisk) SyncData(*os.File) error { return d.Sync(nil) }

// A crash or a full disk at any step leaves either the original files or the finished translation.
func TestInterruptedTranslation(t *testing.T) {
	for _, name := range []string{"8ae3155", "a21341d7"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := openRelease(t, name)
			want := encode(stateIn(t, open(t, r.dataDir(t, "node1"))))
			for syncs := 1; ; syncs++ { // The first sync is that of Open.
				path := r.dataDir(t, "node1")
				var crashed string
				disk := &failingDisk{syncs, func() { crashed = copyOf(t, os.DirFS(path)) }}
				running, err := storage.OpenOn(disk, path)
				check(t, err)
				defer running.Close()
				err = DataDir(running, discard)
				if err == nil && syncs > 5 {
					return
				}
				if !errors.Is(err, syscall.ENOSPC) {
					t.Fatalf("with a disk that is full after %d syncs: %v", syncs, err)
				}
				disk.syncsLeft = math.MaxInt
				for left, dir := range map[string]*storage.Dir{path: running, crashed: open(t, crashed)} {
					if version, _ := os.ReadFile(left + "/version"); bytes.Equal(version, r.file(t, "node1/version")) {
						checkUnchanged(t, r, "node1", left)
					}
					if !bytes.Equal(encode(stateIn(t, dir)), want) || !hasAcceptedSpecification(dir) {
						t.Fatalf("an interruption after %d syncs has changed the result", syncs)
					}
				}
			}
		})
	}
}

// checkUnchanged checks that the directory at path still has all files of a node in the fixture.
func checkUnchanged(t *testing.T, r release, node, path string) {
	t.Helper()
	check(t, fs.WalkDir(r, node, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(path, strings.TrimPrefix(name, node)))
		if err == nil && !bytes.Equal(data, r.file(t, name)) {
			err = fmt.Errorf("%s was changed", name)
		}
		return err
	}))
}

// A node can go back to 76ef2cd0 until the cluster uses a newer version of the commands.
func TestDirectoriesWithSignaturesAreLeftAlone(t *testing.T) {
	r := openRelease(t, "76ef2cd0")
	for _, node := range []string{"node1", "node3"} {
		path := r.dataDir(t, node)
		check(t, DataDir(open(t, path), discard))
		checkUnchanged(t, r, node, path)
	}
}

// A witness can replace the whole log of a host, so it can make that look like the log of any release.
func TestPlantedSpecificationIsNotAdopted(t *testing.T) {
	for host, prepare := range map[string]func(*storage.Dir) error{
		"has accepted another specification": func(*storage.Dir) error { return nil },
		"has accepted none": func(dir *storage.Dir) error {
			return errors.Join(dir.ForgetSpecification(), dir.SaveGuard(storage.Guard{Index: 9}))
		},
	} {
		for _, posingAs := range []string{"dd323a0d", "a21341d7"} {
			path := openRelease(t, "76ef2cd0").dataDir(t, "node1")
			forged := openRelease(t, posingAs).dataDir(t, "node1")
			for _, name := range []string{"raft", "voter"} {
				check(t, errors.Join(os.RemoveAll(path+"/"+name), os.Rename(forged+"/"+name, path+"/"+name)))
			}
			dir := open(t, path)
			check(t, prepare(dir))
			before, err := dir.Specification()
			check(t, errors.Join(err, DataDir(dir, discard)))
			if after, err := dir.Specification(); err != nil || !cmp.Equal(before, after) {
				t.Errorf("a host that %s adopts one from a log that looks like %s: %v", host, posingAs, err)
			}
		}
	}
}

func TestDamageIsNotTranslated(t *testing.T) {
	path := openRelease(t, "8ae3155").dataDir(t, "node1")
	log, err := os.ReadFile(path + "/raft/raft.db")
	check(t, err)
	check(t, os.WriteFile(path+"/raft/raft.db", bytes.ReplaceAll(log, []byte("10.9.0.100"), []byte("10.9.0.101")), 0o600))
	if err := DataDir(open(t, path), discard); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("got %v, want %v", err, storage.ErrDamaged)
	}
}
