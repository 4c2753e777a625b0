package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// buildTimeout is the time for building a vipd of a future version.
const buildTimeout = 5 * time.Minute

// A cluster is upgraded node by node, as described in docs/operations.md, without interruption. New commands are
// rejected until all nodes can read them.
func TestLongRollingUpgrade(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), buildTimeout)
	defer cancel()
	if _, err := harness.NextBinaries(ctx); err != nil {
		t.Fatal(err)
	}
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	s.apply(web)
	w := s.watch(web4, web6)
	at := time.Now()
	newer := web
	newer.Apart.Set = "sites"

	for i, n := range s.Nodes {
		switch {
		case i == 0:
			s.move("web", n)
			w.step("%s is restarted under a restart-hold", n)
			_, err := api.Call(s.Wait(), n.Client, api.RestartHoldRequest{Duration: 5 * time.Second})
			s.Must(err)
		case i == 1:
			s.move("web", n)
			w.step("%s is drained", n)
			s.drain(n, true)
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
		w.awaitServed("", web4, web6)
		if remaining := s.Nodes[i+1:]; len(remaining) > 0 {
			w.checkRefused(newer, s.Nodes[0], remaining)
		}
	}

	w.step("all nodes are upgraded")
	s.Await("all nodes accept the new commands", func(ctx context.Context) error {
		for _, n := range s.Nodes {
			if got := s.status(n).Commands; got == nil || got.Version != harness.NextCommands || len(got.Behind) > 0 {
				return fmt.Errorf("command versions on %s = %+v", n, got)
			}
		}
		return nil
	})
	s.apply(newer)
	w.awaitServed("", web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
	w.checkDowntime(web6, at, failoverLimit)
}

// checkRefused checks that a node with the new version rejects a new command and names the nodes to upgrade.
func (w *watch) checkRefused(newer state.Group, by *harness.Node, remaining []*harness.Node) {
	w.Helper()
	_, err := api.Call(w.Wait(), by.Client, api.ApplyRequest{Groups: []state.Group{newer}})
	if err == nil {
		w.Fatalf("%s accepted a command that %v cannot read", by, remaining)
	}
	behind := w.status(by).Commands.Behind
	for _, n := range remaining {
		if !strings.Contains(err.Error(), n.Name) || !slices.Contains(behind, n.Name) {
			w.Errorf("the refusal does not name %s: %v; the status lists %q", n, err, behind)
		}
	}
}
