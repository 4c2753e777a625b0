package e2e

import (
	"context"
	"fmt"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// awaitStatus waits until every node has a verdict and a condition.
func (s *scenario) awaitStatus(health api.Level, code condition.Code, subject string) {
	s.Helper()
	for _, n := range s.Nodes {
		s.Await(fmt.Sprintf("the status on %s is %s, with %s", n, health, code), func(context.Context) error {
			if status := s.status(n); status.Health != health || !status.Conditions.Has(code, subject) {
				return fmt.Errorf("it is %s: %s", status.Health, status.Conditions)
			}
			return nil
		})
	}
}

func formPair(t *testing.T, hasCable bool) *scenario {
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Backbone: hasCable}))
	s.awaitVoters()
	s.pipe(s.Nodes[0], "groups: [{name: web, interface: eth0, addresses: ["+web4.String()+"/24], on_quorum_loss: vrrp}]", "apply", "-f", "-")
	return s
}

// Two machines and a cable need no witness, so their status is OK for as long as both links work.
func TestPairWithACable(t *testing.T) {
	t.Parallel()
	s := formPair(t, true)
	s.awaitStatus(api.OK, condition.NoWitness, "")

	standby := s.Except(s.holder("web"))[0]
	s.Must(standby.Host.CutCarrier())
	s.awaitStatus(api.Warning, condition.InterfaceDown, standby.Name)
	s.Must(standby.Host.Repair())
	s.awaitStatus(api.OK, condition.NoWitness, "")

	s.Must(standby.Host.Second.Cut())
	for _, n := range s.Nodes {
		s.Await(n.Name+" reports the broken cable", func(context.Context) error {
			if status := s.status(n); status.Health == api.OK {
				return fmt.Errorf("the status is OK: %s", status.Conditions)
			}
			return nil
		})
	}
	s.Must(standby.Host.Second.Repair())
	s.awaitStatus(api.OK, condition.NoWitness, "")

	s.apply(harness.Group("db", "10.9.0.51")) // This group needs a quorum.
	s.awaitStatus(api.Warning, condition.TwoVoters, "")
}

// Without the cable, one broken link causes split brain.
func TestPairWithoutACable(t *testing.T) {
	t.Parallel()
	formPair(t, false).awaitStatus(api.Warning, condition.TwoVoters, "")
}
