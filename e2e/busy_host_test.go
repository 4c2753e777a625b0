package e2e

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// The helper process outranks ordinary programs, and a script inherits none of that priority.
func TestPriorityOfHelperAndScript(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 1, Config: "script_dirs: [" + dir + "]\nscript_user: root\n"}))
	s.awaitHealthy()
	// In proc_pid_stat(5), field 4 is the parent, 19 the nice value and 41 the policy. A shell runs between the helper
	// and a hook. The helper starts scripts from one thread of lower priority, which this test must ignore.
	// That thread has the highest nice value, so `sort -n | head -n -1` removes its line.
	script(t, dir, "hook", `cd `+dir+`
helper=$(cut -d' ' -f4 /proc/$PPID/stat)
echo "helper: $(cut -d' ' -f19,41 /proc/$helper/task/*/stat | sort -n | head -n -1 | uniq)" >partial
echo "script: $(cut -d' ' -f19,41 /proc/$$/stat)" >>partial
mv partial priorities`)
	g := web
	g.Prepare = &state.Hook{Path: dir + "/hook", Timeout: time.Hour}
	s.apply(g)

	var got []byte
	s.Await("the hook has run", func(context.Context) (err error) {
		got, err = os.ReadFile(filepath.Join(dir, "priorities"))
		return err
	})
	if want := "helper: -20 0\nscript: 0 0\n"; string(got) != want {
		s.Errorf("the nice values and policies are\n%swant\n%s", got, want)
	}
}

// The addresses of a failed daemon without a fence are gone before another node serves them, even if 50 programs
// compete for each CPU. The load would starve other tests, so this one runs alone.
func TestLongFlushedFirewallOnBusyHost(t *testing.T) {
	s := formCluster(t, 3)
	s.apply(web)
	load := s.startSuspendedBusyLoops(50 * runtime.NumCPU())
	for range 5 { // A process of ordinary priority is sometimes in time too.
		for _, f := range daemonFailures {
			s.step(f.name, func(s *scenario) {
				old := s.holder("web")
				w := s.watch(web4, web6)
				f.fail(s, old)
				s.nft(old, "flush ruleset") // Under load, this could take longer than the lease.
				for _, loop := range load {
					s.Must(loop.Cont())
				}
				w.awaitTakeover("web", old, web4, web6)
				for _, loop := range load {
					s.Must(loop.Stop())
				}
				f.undo(s, old)
				s.awaitHealthy()
			})
		}
	}
}

// startSuspendedBusyLoops starts processes that spin once they are resumed. They slow down every host, because the hosts
// of a lab share the CPUs.
func (s *scenario) startSuspendedBusyLoops(count int) (loops []*lab.Process) {
	s.Helper()
	for range count {
		loop, err := s.Nodes[0].Host.Start(lab.Spec{Name: "load", Path: "sh", Args: []string{"-c", "while :; do :; done"}})
		s.Must(err)
		s.Must(loop.Stop())
		loops = append(loops, loop)
	}
	return loops
}
