package check

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"vipd/cluster/core/state"
)

// processRunner counts matching processes in /proc. It looks at the matches of the previous run first. While enough of
// them are alive, a run does not have to scan all processes.
func processRunner(p *state.ProcessCheck, e *events) runFunc {
	var last procfs.Procs
	return func(context.Context) outcome {
		defer func() { e.watchProcesses(oldest(last, p)) }()
		if p.QuorumMax == 0 && len(last) > 0 {
			last = matching(last, p)
			if len(last) >= p.Quorum {
				return processOutcome(len(last), p)
			}
		}
		all, err := procfs.AllProcs()
		if err != nil {
			return failed(fmt.Errorf("look for processes: %w", err))
		}
		last = matching(all, p)
		return processOutcome(len(last), p)
	}
}

// oldest returns as many of the matches as the check needs. It cannot fail for lack of processes while they all live.
func oldest(matches procfs.Procs, p *state.ProcessCheck) (pids []int) {
	for _, proc := range matches[:min(len(matches), p.Quorum)] {
		pids = append(pids, proc.PID)
	}
	return pids
}

func processOutcome(n int, p *state.ProcessCheck) outcome {
	switch {
	case n < p.Quorum && n == 0:
		return outcome{Text: "no such process"}
	case n < p.Quorum:
		return outcome{Text: fmt.Sprintf("%d running, fewer than %d", n, p.Quorum)}
	case p.QuorumMax > 0 && n > p.QuorumMax:
		return outcome{Text: fmt.Sprintf("%d running, more than %d", n, p.QuorumMax)}
	}
	return outcome{OK: true, Text: fmt.Sprintf("%d running", n)}
}

func matching(list procfs.Procs, p *state.ProcessCheck) procfs.Procs {
	return slices.DeleteFunc(list, func(proc procfs.Proc) bool { return !matchesProcess(proc, p) })
}

// matchesProcess reports whether a process matches and is alive. It returns false if the process has just ended.
func matchesProcess(proc procfs.Proc, p *state.ProcessCheck) bool {
	if p.FullCommand {
		args, err := proc.CmdLine()
		return err == nil && strings.Join(args, " ") == p.Name // a zombie has no command line
	}
	comm, err := proc.Comm()
	if err != nil {
		return false
	}
	if comm == p.Name {
		return !isZombie(proc)
	}
	// The kernel truncates comm to 15 characters, and some programs, such as Node.js, change it.
	args, err := proc.CmdLine()
	return err == nil && len(args) > 0 && filepath.Base(args[0]) == p.Name
}

func isZombie(proc procfs.Proc) bool {
	stat, err := proc.Stat()
	return err != nil || slices.Contains([]string{"Z", "X", "x"}, stat.State)
}
