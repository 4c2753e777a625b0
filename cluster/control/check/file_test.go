package check

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Any voter can add a file check to the specification, and the daemon can read the cluster secret.
func TestFileCheckDoesNotQuoteTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte("sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if text := fileRunner(path, nil)(t.Context()).Text; strings.Contains(text, "sesame") {
		t.Errorf("the result reveals the file: %s", text)
	}
}

// A file that the daemon cannot use would otherwise look like one that says 0.
func TestUnusableFileIsReported(t *testing.T) {
	dir := t.TempDir()
	for content, wantBroken := range map[string]bool{"1\n": false, "": false, "yes\n": true} {
		path := filepath.Join(dir, "maintenance")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if o := fileRunner(path, nil)(t.Context()); o.IsBroken != wantBroken {
			t.Errorf("the result for %q is %+v", content, o)
		}
	}
	if !fileRunner(dir, nil)(t.Context()).IsBroken || fileRunner(filepath.Join(dir, "missing"), nil)(t.Context()).IsBroken {
		t.Error("a directory must be reported, and a missing file must not")
	}
}
