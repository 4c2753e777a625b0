package platform

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The next process loads the last complete write, even if its predecessor was killed during a later one.
func TestFileStoreSurvivesRestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store")
	found := func() string {
		t.Helper()
		data, err := FileStore(path).Load()
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	if got := found(); got != "" {
		t.Errorf("a new store contains %q", got)
	}
	for _, content := range []string{strings.Repeat("long ", 2000), "short", "", "last but one", "last"} {
		m := FileStore(path) // as a new process would
		if _, err := m.Load(); err != nil {
			t.Fatal(err)
		}
		for _, data := range []string{"before", content} {
			if err := m.Save([]byte(data)); err != nil {
				t.Fatal(err)
			}
		}
		if got := found(); got != content {
			t.Errorf("a new process loaded %.20q, want %.20q", got, content)
		}
		// A member that moves to another address restarts within the same process.
		if data, err := m.Load(); err != nil || string(data) != content {
			t.Errorf("the same process loaded %.20q, %v; want %.20q", data, err, content)
		}
	}
	var torn int
	for _, name := range []string{path, path + ".1"} {
		whole, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, append([]byte("half"), whole[4:]...), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := found(); got == "last but one" || got == "before" {
			torn++
		} else if got != "last" {
			t.Errorf("after a torn write, loaded %q", got)
		}
		if err := os.WriteFile(name, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if torn != 1 {
		t.Errorf("fell back to the previous content %d times, want 1", torn)
	}
}

// After a failed Save, Load must not return the outdated data.
func TestFileStoreIsEmptyAfterFailedSave(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store")
	m := FileStore(path)
	for range 2 {
		if err := m.Save([]byte("former")); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{path, path + ".1"} { // A directory cannot be written.
		if err := errors.Join(os.Remove(name), os.Mkdir(name, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Save([]byte("new")); err == nil || errors.Is(err, ErrStaleData) {
		t.Errorf("Save() = %v, want an error other than ErrStaleData", err)
	}
	if data, err := m.Load(); err != nil || data != nil {
		t.Errorf("Load() = %q, %v; want nil, nil", data, err)
	}
}
