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
	if text := fileRunner(path)(t.Context()).Text; strings.Contains(text, "sesame") {
		t.Errorf("the result reveals the file: %s", text)
	}
}
