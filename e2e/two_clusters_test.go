package e2e

import (
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// A second cluster is created by mistake with the same VIP. It reports which host has the address, and takes the address
// only when that host is gone.
func TestSecondCluster(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Standalone: true}))
	one, two := s.Nodes[0], s.Nodes[1]
	both := web
	both.Probe = true
	for _, n := range s.Nodes {
		_, err := api.Call(s.Wait(), n.Client, api.InitRequest{})
		s.Must(err)
	}
	apply := func(n *harness.Node, force bool) (api.ApplyResult, error) {
		return api.Call(s.Wait(), n.Client, api.ApplyRequest{Groups: []state.Group{both}, Force: force})
	}
	result, err := apply(one, false)
	s.Must(err)
	if len(result.Unheld) > 0 {
		t.Errorf("first cluster: unheld groups = %q, want none", result.Unheld)
	}
	w := s.watch(web4, web6)
	w.awaitHeld("web", one, web4, web6)
	_, err = apply(two, false)
	if err == nil || !strings.Contains(err.Error(), "in use by the host "+one.Host.MAC.String()) {
		t.Errorf("second cluster: apply = %v, want an error that names the other host", err)
	}
	result, err = apply(two, true)
	s.Must(err)
	if len(result.Unheld) != 1 || !strings.Contains(result.Unheld[0], "in use by "+one.Host.MAC.String()) {
		t.Errorf("second cluster: unheld groups = %q, want web", result.Unheld)
	}
	if warnings := s.status(two).Conditions.WithCode(condition.AddressInUse); !strings.Contains(warnings.String(),
		one.Host.MAC.String()) {
		t.Errorf("second cluster: conditions = %q, want the other host's MAC address", warnings)
	}
	w.awaitHeld("web", one, web4, web6)
	w.step("the first cluster is dissolved")
	s.Must(api.Do(s.Wait(), one.Client, api.LeaveRequest{Force: true}))
	w.awaitTakeover("web", one, web4, web6)
}
