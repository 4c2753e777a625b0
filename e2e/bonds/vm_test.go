// Package bonds tests whole clusters on hosts with bonded uplinks. The tests run in a virtual machine, because the
// host's kernel may lack the bonding driver.
package bonds

import (
	"path/filepath"
	"testing"

	"vipd/e2e/harness"
	"vipd/e2e/need"
	"vipd/e2e/vm"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestTutorialInMachine(t *testing.T) { runInMachine(t, "^TestHostsTutorial$") }

func TestLongInMachine(t *testing.T) { runInMachine(t, "^TestHosts(Faults|Diagnoses|BridgeOnBond)$") }

func runInMachine(t *testing.T, pattern string) {
	need.Time(t)
	bin, err := harness.Binaries(t.Context())
	need.OK(t, err)
	vm.Run(t, vm.Options{
		Package:   "vipd/e2e/bonds",
		Pattern:   pattern,
		Programs:  []string{"ip", "/bin/sh", filepath.Join(bin, "vipd"), filepath.Join(bin, "vipctl")},
		Env:       []string{"VIPD_BIN=" + bin},
		MemoryMiB: 1024,
	})
}

// requireVM skips the test unless it runs in the virtual machine.
func requireVM(t *testing.T) {
	t.Helper()
	if !vm.Inside() {
		t.Skip("runs in the virtual machine")
	}
}
