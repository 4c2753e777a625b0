package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every "cannot" in the threat model names a test, and `make test` runs every named test.
func TestThreatModelNamesItsTests(t *testing.T) {
	t.Parallel()
	repository := os.DirFS("..")
	var sources []byte
	for _, dir := range []string{"cluster", "cmd", "e2e", "storage", "vip", "vrrp"} {
		err := fs.WalkDir(repository, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(repository, path)
			sources = append(sources, source...)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	policy, err := fs.ReadFile(repository, "SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, found := strings.Cut(string(policy), "| Attacker | Can | Cannot |\n|---|---|---|\n")
	if !found {
		t.Fatal("SECURITY.md has no threat model")
	}
	table, _, _ = strings.Cut(table, "\n\n")

	testName := regexp.MustCompile(`Test[A-Z]\w+`)
	for row := range strings.Lines(table) {
		cannot := strings.TrimSpace(strings.Split(row, "|")[3])
		names := testName.FindAllString(cannot, -1)
		if cannot != "" && len(names) == 0 {
			t.Errorf("no test is named for %q", cannot)
		}
		for _, name := range names {
			if !bytes.Contains(sources, []byte("func "+name+"(")) {
				t.Errorf("SECURITY.md names %s, which does not exist", name)
			}
			if strings.HasPrefix(name, "TestLong") {
				t.Errorf("SECURITY.md names %s, which `make test` does not run", name)
			}
		}
	}
}
