package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// On a busy host or a slow disk, the kernel may need seconds to start a script. The holder must keep its lease meanwhile.
func TestScriptIsSlowToStart(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	interpreter := filepath.Join(dir, "interpreter")
	script(t, dir, "interpreter", "true")
	check := filepath.Join(dir, "check")
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Config: "script_dirs: [" + dir + "]\n"}))
	s.Must(os.WriteFile(check, []byte("#!"+interpreter+"\n"), 0o755))
	s.awaitHealthy()
	g := harness.Group("web", web4.String())
	g.Checks = []state.CheckUse{{Name: "slow"}}
	slow := fastCheck("slow", state.Check{Script: &state.ScriptCheck{Path: check}})
	slow.Timeout = waitTimeout
	_, err := api.Call(s.Wait(), s.Nodes[0].Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{slow}})
	s.Must(err)
	w := s.watch(web4)
	at := time.Now()

	// A file lease (fcntl(2)) blocks every execve that needs the interpreter.
	file, err := os.Open(interpreter)
	s.Must(err)
	defer file.Close()
	s.Await("the interpreter is locked", func(context.Context) error {
		_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK) // fails while a check is running
		return err
	})
	s.Await("a check is blocked", func(context.Context) error {
		lease, err := unix.FcntlInt(file.Fd(), unix.F_GETLEASE, 0)
		if lease == unix.F_WRLCK {
			return errors.New("no process has tried to open the interpreter")
		}
		return err
	})
	w.observe(2 * state.LAN.Lease)
	w.checkUninterrupted(web4, at)
}
