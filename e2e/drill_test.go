package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// A drill reports the new holder and a downtime that covers what a client saw, and it lists the hooks of both nodes.
func TestDrill(t *testing.T) {
	t.Parallel()
	dir := scriptDir(t)
	config := "script_dirs: [" + dir + "]\nscript_user: root\n"
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: config}))
	s.awaitHealthy()
	script(t, dir, "prepare", "sleep 0.1")
	script(t, dir, "backup", `[ "$VIPD_PREVIOUS" != MASTER ] || { echo no mail server; exit 7; }`)
	g := harness.Group("web", web4.String()+"/24")
	g.Preempt = false
	g.Prepare = &state.Hook{Path: dir + "/prepare", Timeout: waitTimeout}
	g.Notify = &state.Notify{Backup: &state.ScriptCheck{Path: dir + "/backup"}, Timeout: waitTimeout}
	s.apply(g)
	w := s.watch(web4)
	holder := s.holder("web")
	operator := s.Except(holder)[0]
	s.Await("a drill is possible", func(ctx context.Context) error {
		_, err := api.Call(ctx, operator.Client, api.DrillPlanRequest{Group: "web"})
		return err
	})

	began := time.Now()
	w.step("the drill starts")
	result, err := api.Call(s.Wait(), operator.Client, api.DrillRequest{Group: "web"})
	s.Must(err)

	failover := result.Groups[0]
	if failover.Holder == "" || failover.Holder == holder.Name {
		s.Fatalf("no node took over: %+v", result)
	}
	w.awaitHeld("web", s.Node(failover.Holder), web4)
	// The daemon measures until it has the address, and the client until it gets a reply.
	observed := w.checkDowntime(web4, began, failover.Downtime+plannedLimit)
	if failover.Downtime < 100*time.Millisecond || failover.Downtime > observed+failoverLimit {
		s.Errorf("the drill reports %v; prepare alone takes 100 ms, and a client saw %v", failover.Downtime, observed)
	}

	var hooks []string
	for _, run := range result.Hooks {
		hooks = append(hooks, fmt.Sprintf("%s on %s %s", run.Hook, run.Node, run.Result))
	}
	for _, want := range []string{"prepare on " + failover.Holder + " succeeded", "notify BACKUP on " + holder.Name + " failed"} {
		if !slices.Contains(hooks, want) {
			s.Errorf("the hooks are %q, want %q among them", hooks, want)
		}
	}
	if result.Passed {
		s.Errorf("the drill passed although a hook failed")
	}
}
