package main

import (
	"os"
	"path/filepath"
	"testing"

	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// `make bench` keeps its labs in /var/tmp, which a machine's own disk hides. The power switch and the shared storage must
// work there, or Pacemaker could neither fence a host nor reset connections.
func TestMachineSharesDirectories(t *testing.T) {
	t.Setenv("TMPDIR", "/var/tmp")
	l := lab.New(t, lab.Options{Hosts: 1, Dir: t.TempDir()})
	shared := []string{"power-off", "common-storage"}
	for _, dir := range shared {
		need.OK(t, os.Mkdir(filepath.Join(l.Dir, dir), 0o755))
	}
	m := &machine{Host: l.Hosts[0], number: 1}
	need.OK(t, m.boot(t.Context()))

	for _, dir := range shared {
		need.OK(t, m.run(t.Context(), "touch /run/"+dir+"/file"))
		if _, err := os.Stat(filepath.Join(l.Dir, dir, "file")); err != nil {
			t.Errorf("a file in /run/%s is not visible outside the machine: %v", dir, err)
		}
	}
}
