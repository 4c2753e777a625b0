package history

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/script"
)

// maxRuns limits the runs that a node records in one drill.
const maxRuns = 4096

// ScriptLog records the hooks that this node starts during a drill, whichever node the
// drill is about. It keeps the runs of the latest drill only, and is safe for concurrent use.
type ScriptLog struct {
	node string
	view func() *state.State

	mu    sync.Mutex
	drill uint64 // the index of the drill that runs belong to
	runs  []*api.HookRun
}

// NewScriptLog returns an empty ScriptLog. view returns the node's current state.
func NewScriptLog(node string, view func() *state.State) *ScriptLog {
	return &ScriptLog{node: node, view: view}
}

// ScriptStarted records the start of a hook, and returns the function that records its end.
func (l *ScriptLog) ScriptStarted(command script.Command) (exited func(output string, err error)) {
	run := l.begin(command)
	start := time.Now()
	return func(output string, err error) {
		if run != nil {
			l.end(run, time.Since(start), output, err)
		}
	}
}

func (l *ScriptLog) end(run *api.HookRun, took time.Duration, output string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	run.Took = took
	switch {
	case err == nil, run.Hook == "attach" && script.ExitStatus(err) == script.ExitInProgress:
		run.Result = api.HookSucceeded
	case errors.Is(err, context.DeadlineExceeded):
		run.Result = api.HookFailed
		run.Error = script.Summary("timed out", output)
	default:
		run.Result = api.HookFailed
		run.Error = script.Summary(err.Error(), output)
	}
}

// begin records the start of a script. It returns nil if the script is not part of a drill.
func (l *ScriptLog) begin(command script.Command) *api.HookRun {
	drill := l.view().Drill
	group := command.Variable("VIPD_GROUP")
	name := hookName(command)
	if drill == nil || name == "" || !slices.Contains(drill.Groups, group) {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drill != drill.Index {
		l.drill = drill.Index
		l.runs = nil
	}
	if len(l.runs) >= maxRuns {
		return nil
	}
	run := &api.HookRun{Node: l.node, Group: group, Hook: name, Script: command.Path, Result: api.HookRunning}
	l.runs = append(l.runs, run)
	return run
}

// Runs returns the hooks that this node has started during the drill with the given index, oldest first.
func (l *ScriptLog) Runs(drill uint64) []api.HookRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drill != drill {
		return nil
	}
	runs := make([]api.HookRun, len(l.runs))
	for i, run := range l.runs {
		runs[i] = *run
	}
	return runs
}

// hookName tells from the documented arguments and environment of a script which hook it is. It returns "" for the
// check of an attach script, which is expected to fail on a new holder.
func hookName(command script.Command) string {
	if role := command.Variable("VIPD_STATE"); role != "" {
		return "notify " + role
	}
	attach := ""
	if n := len(command.Args); n > 0 && command.Args[n-1] == "attach" {
		attach = "attach"
	}
	return cmp.Or(command.Variable("VIPD_HOOK"), attach)
}
