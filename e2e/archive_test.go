package e2e

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"vipd/e2e/need"
)

// The release archive contains everything that its own installer needs.
func TestArchiveInstalls(t *testing.T) {
	t.Parallel()
	programs := os.Getenv("VIPD_BIN")
	_, err := os.Stat(filepath.Join(programs, "vipd"))
	need.OK(t, err)
	const script = `
../packaging/archive "$1" "$2/staged/vipd"
tar -C "$2/staged" -c vipd | tar -C "$2" -x
"$2/vipd/packaging/install" "$2/root"
"$2/root/usr/local/sbin/vipd" --version
"$2/root/usr/local/bin/vipctl" --help
test -x "$2/root/usr/local/share/vipd/attach/aws"
grep -q vipd-http "$2/root/etc/sysusers.d/vipd.conf"`
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "sh", "-euxc", script, "-", programs, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	checkLinks(t, filepath.Join(dir, "root/usr/local/share/doc/vipd"))
}

// checkLinks checks that the pages in a directory link only to files that exist.
func checkLinks(t *testing.T, dir string) {
	relativeLink := regexp.MustCompile(`\]\(([^):#\s]+)[#)]`)
	links := 0
	need.OK(t, filepath.WalkDir(dir, func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		text, err := os.ReadFile(page)
		for _, link := range relativeLink.FindAllSubmatch(text, -1) {
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), string(link[1]))); err != nil {
				t.Errorf("%s has a dead link: %v", page, err)
			}
		}
		return err
	}))
	if links < 100 {
		t.Errorf("the pages have only %d links", links)
	}
}
