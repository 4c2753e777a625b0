package script

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"vipd/cluster/internal/clustertest"
)

// The test uses an ordinary file, because a negative oom_score_adj requires CAP_SYS_RESOURCE, which containers lack.
func TestChildrenDoNotInheritOOMProtection(t *testing.T) {
	for daemon, child := range map[string]string{"-900": "0", "0": "0", "500": "500"} {
		path := filepath.Join(t.TempDir(), "oom_score_adj")
		clustertest.Check(t, os.WriteFile(path, []byte(daemon+"\n"), 0o644))
		current := func() string {
			text, err := os.ReadFile(path)
			clustertest.Check(t, err)
			value, _, _ := strings.Cut(string(text), "\n")
			return value
		}
		protection := openOOMProtection(path)
		clustertest.Check(t, protection.without(func() error {
			clustertest.Diff(t, "value during the fork", child, current())
			return nil
		}))
		protection.close()
		clustertest.Diff(t, "value after the fork", daemon, current())
	}
}
