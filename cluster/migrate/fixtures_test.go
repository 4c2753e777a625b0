package migrate

import (
	"archive/zip"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/storage"
)

var discard = slog.New(slog.DiscardHandler)

// release is a fixture that testdata/record has made.
type release struct{ *zip.ReadCloser }

func openRelease(t *testing.T, name string) release {
	t.Helper()
	archive, err := zip.OpenReader("testdata/released/" + name + ".zip")
	check(t, err)
	t.Cleanup(func() { archive.Close() })
	return release{archive}
}

// eachRelease runs a test for every fixture.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	files, err := filepath.Glob("testdata/released/*.zip")
	if err != nil || len(files) < 4 {
		t.Fatalf("the fixtures are %q: %v", files, err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".zip")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, openRelease(t, name))
		})
	}
}

func (r release) file(t *testing.T, name string) []byte {
	t.Helper()
	data, err := fs.ReadFile(r, name)
	check(t, err)
	return data
}

// specification returns what the release's specification meant to that release, where an http check expected 200 by default.
func (r release) specification(t *testing.T) spec.Spec {
	t.Helper()
	s, err := spec.Parse("specification.yaml", r.file(t, "specification.yaml"))
	check(t, err)
	for _, c := range s.Checks {
		if c.HTTP != nil && c.HTTP.Status == 0 {
			c.HTTP.Status = http.StatusOK
		}
	}
	return s
}

// dataDir returns the path of a copy of a node's data directory.
func (r release) dataDir(t *testing.T, node string) string {
	t.Helper()
	files, err := fs.Sub(r, node)
	check(t, err)
	return copyOf(t, files)
}

func copyOf(t *testing.T, files fs.FS) string {
	t.Helper()
	path := t.TempDir()
	check(t, os.CopyFS(path, files))
	return path
}

func open(t *testing.T, path string) *storage.Dir {
	t.Helper()
	dir, err := storage.Open(path)
	check(t, err)
	t.Cleanup(func() { dir.Close() })
	return dir
}

// stateIn translates a directory, and returns the state at the end of its log as the daemon reads it.
func stateIn(t *testing.T, dir *storage.Dir) *state.State {
	t.Helper()
	check(t, DataDir(dir, discard))
	stores, err := dir.OpenRaft(consensus.Logger(discard))
	check(t, err)
	defer stores.Close()
	s, skipped, err := consensus.ReplayStores(consensus.Options{Logs: stores.Logs, Stable: stores.Stable, Snapshots: stores.Snapshots})
	if err != nil || len(skipped) > 0 {
		t.Fatalf("replay the log: %v; unreadable entries: %v", err, skipped)
	}
	return s
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
