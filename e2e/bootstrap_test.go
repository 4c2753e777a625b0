package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/trust"
	"vipd/e2e/harness"
)

// Hosts with identical node files form a cluster by themselves, in any start order. A host that is reinstalled later
// rejoins under its old name, and its group stays on another node.
func TestBootstrapFromNodeFile(t *testing.T) {
	t.Parallel()
	files := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(files, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	secret := write("secret", base64.StdEncoding.EncodeToString(trust.NewSecret().Bytes())+"\n")
	specification := write("vips.yaml", fmt.Sprintf("groups:\n- {name: web, interface: eth0, addresses: [%s/24]}\n", web4))
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true, Config: fmt.Sprintf(
		"cluster:\n  members: [10.9.0.1, 10.9.0.2, 10.9.0.3]\n  secret_file: %s\n  specification: %s\n",
		secret, specification)}))
	s.Must(s.AwaitGroup(s.Wait(), "web", "is held", func(g api.GroupStatus) bool { return g.Settled() }))
	s.awaitHealthy()
	s.awaitVoters()

	n := s.holder("web")
	w := s.watch(web4)
	w.step("%s is reinstalled", n)
	s.Must(n.Kill())
	next := w.awaitTakeover("web", n, web4)
	s.Must(os.RemoveAll(n.DataDir))
	s.Must(n.Start(s.Wait()))
	s.awaitHealthy()
	w.awaitHeld("web", next, web4)

	w.step("%s leaves, and must not rejoin by itself", n)
	s.Must(api.Do(s.Wait(), n.Client, api.LeaveRequest{}))
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Start(s.Wait()))
	s.Await("the status explains how to rejoin", func(ctx context.Context) error {
		status, err := api.Call(ctx, n.Client, api.StatusRequest{})
		if err == nil && !harness.HasCondition(status, condition.StartupBlocked, "vipctl join") {
			err = fmt.Errorf("conditions = %v", status.Conditions)
		}
		return err
	})
}
