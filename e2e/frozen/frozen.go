// Package frozen tests the current code against what former releases wrote and documented.
//
// The fixtures are in the directory testdata/released of the package under test. `make keep` runs the tests named
// Test...OfFormerReleases, which then add the fixtures that are missing. Nothing here replaces a fixture, and `make lint`
// fails if anything else does.
package frozen

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	directory = "testdata/released"
	// keepVariable is the environment variable by which `make keep` asks for the missing fixtures.
	keepVariable = "VIPD_KEEP"
)

// Marker is the version number of a format.
type Marker struct {
	// Name says where the code defines the marker.
	Name  string
	Value any
}

// Unmarked stands for the marker of a format that has none, and therefore cannot change.
var Unmarked = Marker{Value: 1}

// DirectoryFormat returns the marker that open writes to a new data directory. open is storage.Open, which this package
// cannot import, because the tests of storage use it.
func DirectoryFormat[D io.Closer](t *testing.T, open func(path string) (D, error)) Marker {
	t.Helper()
	path := t.TempDir()
	dir, err := open(path)
	Must(t, err)
	defer dir.Close()
	words := strings.Fields(string(content(t, filepath.Join(path, "version"))))
	return Marker{Name: "formatVersion in package storage", Value: words[len(words)-1]}
}

// Samples calls read for each saved sample of a format, whatever its marker. There must be one for the current marker,
// which `make keep` gets from write. The name log.json stands for the files log-1.json, log-2.json and so on.
func Samples(t *testing.T, name string, marker Marker, write func() []byte, read func(t *testing.T, sample []byte)) {
	t.Helper()
	requireFixture(t, pathOf(name, marker.Value), write)
	for _, path := range fixtures(t, name) {
		t.Run(filepath.Base(path), func(t *testing.T) { read(t, content(t, path)) })
	}
}

// Same checks that the description of a format is the one that was saved for the current value of its marker.
func Same(t *testing.T, name string, marker Marker, description []string) {
	t.Helper()
	path := pathOf(name, marker.Value)
	requireFixture(t, path, func() []byte { return textOf(description) })
	diff := cmp.Diff(linesOf(content(t, path)), sorted(description))
	switch {
	case diff == "":
	case marker == Unmarked:
		t.Errorf("the format differs from %s. It has no marker by which other releases could tell, so undo the change "+
			"(-released +now):\n%s", path, diff)
	default:
		t.Errorf("the format differs from %s. Undo the change, or raise %s, keep reading the former format, and run "+
			"`make keep` to add fixtures for the new one (-released +now):\n%s", path, marker.Name, diff)
	}
}

// Names checks that a list still has every name that was ever saved. `make keep` saves the new ones in a further file. Only
// names that begin with one of the retired prefixes may be gone.
func Names(t *testing.T, name string, now []string, retired ...string) {
	t.Helper()
	paths := fixtures(t, name)
	unsaved := slices.Clone(now)
	for _, path := range paths {
		saved := linesOf(content(t, path))
		unsaved = Missing(unsaved, saved)
		for _, lost := range Missing(saved, now) {
			if !slices.ContainsFunc(retired, func(prefix string) bool { return strings.HasPrefix(lost, prefix) }) {
				t.Errorf("%q of %s is gone. Users and other nodes rely on it, so restore it; a new name can be added beside it", lost, path)
			}
		}
	}
	if len(paths) == 0 || (isKeeping() && len(unsaved) > 0) {
		requireFixture(t, pathOf(name, len(paths)+1), func() []byte { return textOf(unsaved) })
	}
}

// Missing returns the wanted strings that have lacks, sorted.
func Missing(wanted, have []string) []string {
	return slices.DeleteFunc(sorted(wanted), func(s string) bool { return slices.Contains(have, s) })
}

// requireFixture ends the test if a fixture does not exist, unless `make keep` can add it.
func requireFixture(t testing.TB, path string, write func() []byte) {
	t.Helper()
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if !isKeeping() {
		t.Fatalf("%s does not exist; run `make keep` to add it, and commit it", path)
	}
	data := write()
	if len(data) == 0 || t.Failed() {
		t.Fatalf("%s is not added, because it would be empty or the test has failed", path)
	}
	Must(t, errors.Join(os.MkdirAll(directory, 0o755), os.WriteFile(path, data, 0o644)))
}

func isKeeping() bool { return os.Getenv(keepVariable) != "" }

func pathOf(name string, number any) string {
	extension := filepath.Ext(name)
	return fmt.Sprintf("%s/%s-%v%s", directory, strings.TrimSuffix(name, extension), number, extension)
}

func fixtures(t testing.TB, name string) []string {
	t.Helper()
	paths, err := filepath.Glob(pathOf(name, "[0-9]*"))
	Must(t, err)
	return paths
}

func content(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	Must(t, err)
	return data
}

func sorted(lines []string) []string { return slices.Compact(slices.Sorted(slices.Values(lines))) }

func linesOf(text []byte) []string {
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func textOf(lines []string) (text []byte) {
	for _, line := range sorted(lines) {
		text = fmt.Appendln(text, line)
	}
	return text
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
