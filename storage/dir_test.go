package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestDataDirIDSurvivesReopening(t *testing.T) {
	path := filepath.Join(t.TempDir(), "vipd")
	d := open(t, path)
	first := d.DataDirID()
	if len(first) != 32 {
		t.Fatalf("DataDirID() = %q, want 32 hexadecimal digits", first)
	}
	check(t, d.Close())
	diff(t, "ID after reopening", first, open(t, path).DataDirID())
	if other := open(t, t.TempDir()).DataDirID(); other == first {
		t.Fatal("two directories have the same ID")
	}
}

func TestDirectoryIsPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "vipd")
	d := open(t, path)
	check(t, d.SaveIdentity(exampleIdentity()))
	check(t, filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
		return err
	}))
}

func TestSecondOpenNamesTheProcessAndTheRemedy(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	_, err := Open(path)
	if !errors.Is(err, ErrLocked) {
		t.Fatalf("got %v, want ErrLocked", err)
	}
	for _, want := range []string{path, "process " + strconv.Itoa(os.Getpid()), "stop that vipd"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error %q does not contain %q", err, want)
		}
	}
	check(t, d.Close())
	open(t, path)
}

func TestVersion(t *testing.T) {
	for _, tc := range []struct {
		content string
		want    error
	}{
		{"vipd data directory 1\n", nil},
		{fmt.Sprintf("vipd data directory %d\n", formatVersion), nil},
		{fmt.Sprintf("vipd data directory %d\n", formatVersion+1), ErrNewerVersion},
		{"vipd data directory 0\n", ErrDamaged},
		{"vipd data directory \n", ErrDamaged},
		{"", ErrDamaged},
	} {
		path := t.TempDir()
		check(t, open(t, path).Close())
		check(t, os.WriteFile(filepath.Join(path, "version"), []byte(tc.content), 0o600))
		d, err := Open(path)
		if !errors.Is(err, tc.want) {
			t.Errorf("version %q: got %v, want %v", tc.content, err, tc.want)
		}
		if err == nil {
			check(t, d.Close())
		}
	}
}

// A deleted file must not be recreated as if the directory were new.
func TestMissingFileIsDamage(t *testing.T) {
	for _, name := range []string{"version", "instance"} {
		path := t.TempDir()
		d := open(t, path)
		check(t, d.SaveIdentity(exampleIdentity()))
		check(t, d.Close())
		check(t, os.Remove(filepath.Join(path, name)))
		_, err := Open(path)
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Join(path, name)) {
			t.Errorf("without %s: got %v", name, err)
		}
		// The failed attempt must not have created the file.
		if _, err := Open(path); !errors.Is(err, ErrDamaged) {
			t.Errorf("without %s, second attempt: got %v", name, err)
		}
	}
}

// A joining node creates Raft's stores before its identity, and may already have voted.
func TestMissingIDWhileJoining(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	check(t, errors.Join(openStores(t, d).Close(), d.Close(), os.Remove(d.file("instance"))))
	if _, err := Open(path); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want ErrDamaged", err)
	}
}

// A crash may interrupt the first Open after any of the files that it creates.
func TestInterruptedFirstOpen(t *testing.T) {
	for _, left := range [][]string{{"lock"}, {"lock", "version"}, {"lock", "version", "voter"}} {
		full, path := t.TempDir(), t.TempDir()
		check(t, open(t, full).Close())
		for _, name := range left {
			data, err := os.ReadFile(filepath.Join(full, name))
			check(t, err)
			check(t, os.WriteFile(filepath.Join(path, name), data, 0o600))
		}
		openStores(t, open(t, path))
	}
}

func TestOpenReadOnlyDisk(t *testing.T) {
	disk := smallDisk(t, "4m")
	path := filepath.Join(disk, "vipd")
	d := open(t, path)
	check(t, d.SaveIdentity(exampleIdentity()))
	check(t, d.Close())
	remountReadOnly(t, disk)
	_, err := Open(path)
	if err == nil || !strings.Contains(err.Error(), "read-only file system") || !strings.Contains(err.Error(), path) {
		t.Fatalf("got %v", err)
	}
}

// The error of a failed write does not also report that the cleanup found nothing to remove.
func TestFailedWriteIsOneError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "file")
	if err := replaceFile(newTimedDisk(hostDisk{}), path, nil); err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v", err)
	}
}
