package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// buildTimeout is the time for building a vipd of a future version.
const buildTimeout = 5 * time.Minute

// A cluster is upgraded node by node, as described in docs/upgrade.md, without interruption. New commands are
// rejected until all nodes can read them.
func TestLongRollingUpgrade(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	ctx, cancel := context.WithTimeout(t.Context(), buildTimeout)
	defer cancel()
	if _, err := harness.NextBinaries(ctx); err != nil {
		t.Fatal(err)
	}
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	s.apply(web)
	w := s.watch(web4, web6)
	newer := web
	newer.Apart.Set = "sites"

	for i, n := range s.Nodes {
		if i < 2 {
			s.move("web", n)
			w.awaitHeld("web", n, web4, web6)
		}
		at := time.Now()
		switch i {
		case 0:
			w.step("the holder %s is restarted under a restart-hold", n)
			_, err := api.Call(s.Wait(), n.Client, api.RestartHoldRequest{Duration: 10 * time.Second})
			s.Must(err)
		case 1:
			w.step("the holder %s is drained", n)
			s.drain(n, true)
			w.awaitTakeover("web", n, web4, web6)
			w.checkDowntime(web4, at, plannedLimit)
			s.move("web", s.Nodes[0])
			w.awaitHeld("web", s.Nodes[0], web4, web6)
			at = time.Now()
		default:
			w.step("%s is restarted", n)
		}
		s.Must(n.Terminate(s.Wait()))
		s.Must(n.Upgrade(s.Wait()))
		s.Must(n.Restart(s.Wait()))
		if i == 1 {
			s.drain(n, false)
		}
		s.awaitHealthy()
		w.checkUninterrupted(web4, at)
		w.checkUninterrupted(web6, at)
		if remaining := s.Nodes[i+1:]; len(remaining) > 0 {
			w.checkRefused(newer, s.Nodes[0], remaining)
		}
	}

	w.step("all nodes are upgraded")
	at := time.Now()
	s.Await("all nodes accept the new commands", func(ctx context.Context) error {
		for _, n := range s.Nodes {
			if got := s.status(n).Commands; got == nil || got.Version != harness.NextCommands || len(got.Behind) > 0 {
				return fmt.Errorf("command versions on %s = %+v", n, got)
			}
		}
		return nil
	})
	s.apply(newer)
	w.checkUninterrupted(web4, at)
	w.checkUninterrupted(web6, at)
}

// checkRefused checks that a node with the new version rejects a new command and names the nodes to upgrade.
func (w *watch) checkRefused(newer state.Group, by *harness.Node, remaining []*harness.Node) {
	w.Helper()
	_, err := api.Call(w.Wait(), by.Client, api.ApplyRequest{Groups: []state.Group{newer}})
	if err == nil {
		w.Fatalf("%s accepted a command that %v cannot read", by, remaining)
	}
	w.awaitCondition(by, condition.UpgradePending, "")
	behind := w.status(by).Commands.Behind
	for _, n := range remaining {
		if !strings.Contains(err.Error(), n.Name) || !slices.Contains(behind, n.Name) {
			w.Errorf("the refusal does not name %s: %v; the status lists %q", n, err, behind)
		}
	}
}
