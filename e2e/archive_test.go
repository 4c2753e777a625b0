package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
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
test -x "$2/root/usr/local/share/vipd/attach/aws"
grep -q vipd-http "$2/root/etc/sysusers.d/vipd.conf"`
	out, err := exec.CommandContext(t.Context(), "sh", "-euxc", script, "-", programs, t.TempDir()).CombinedOutput()
	if err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
