package machine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The next process finds what was saved last, completely, also if its predecessor was killed while it wrote.
func TestMemoryOutlivesItsProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "memory")
	found := func() string {
		t.Helper()
		data, err := FileStore(path).Load()
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	if got := found(); got != "" {
		t.Errorf("at first there is %q", got)
	}
	for _, content := range []string{strings.Repeat("long ", 2000), "short", "", "last but one", "last"} {
		m := FileStore(path) // each process begins anew
		if _, err := m.Load(); err != nil {
			t.Fatal(err)
		}
		for _, data := range []string{"before", content} {
			if err := m.Save([]byte(data)); err != nil {
				t.Fatal(err)
			}
		}
		if got := found(); got != content {
			t.Errorf("found %.20q instead of %.20q", got, content)
		}
		if data, err := m.Load(); err != nil || string(data) != content { // a node that moves begins anew in the same process
			t.Errorf("the same process finds %.20q instead of %.20q, %v", data, content, err)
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
			t.Errorf("with a half written file there is %q", got)
		}
		if err := os.WriteFile(name, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if torn != 1 {
		t.Errorf("the content before the last was found %d times, want 1", torn)
	}
}

// After an error nobody finds what is not true any more.
func TestMemoryIsRemovedIfItCannotBeReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "memory")
	m := FileStore(path)
	for range 2 {
		if err := m.Save([]byte("former")); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{path, path + ".1"} { // which cannot be written
		if err := errors.Join(os.Remove(name), os.Mkdir(name, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Save([]byte("new")); err == nil || errors.Is(err, ErrFormerStays) {
		t.Errorf("saving returns %v", err)
	}
	if data, err := m.Load(); err != nil || data != nil {
		t.Errorf("there is %q, %v", data, err)
	}
}
