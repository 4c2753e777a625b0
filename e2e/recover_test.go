package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// Two of three nodes are lost permanently, and the third one continues alone. When the lost ones return with their old
// data, they get neither a vote nor an address before they join again.
func TestRecover(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	survivor := s.follower()
	lost := s.Except(survivor)
	s.move("web", lost[0])
	w := s.watch(web4, web6)
	w.awaitHeld("web", lost[0], web4, web6)

	w.step("recover is refused while there is a quorum")
	_, err := api.Call(s.Wait(), survivor.Client, api.RecoverRequest{})
	if err == nil || !strings.Contains(err.Error(), "nothing to recover") {
		t.Errorf("recover with a quorum: %v", err)
	}
	w.step("all nodes lose power, and only %s restarts", survivor)
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	s.Must(survivor.Start(s.Wait()))
	s.Await("the status names the missing voters", func(ctx context.Context) error {
		status, err := survivor.Status(ctx)
		if err == nil && !harness.HasCondition(status, condition.NoQuorum, "2 of the voters node1, node2, node3") {
			err = fmt.Errorf("conditions = %q", status.Conditions)
		}
		return err
	})
	s.Await("the plan names the lost nodes", func(ctx context.Context) error {
		plan, err := api.Call(ctx, survivor.Client, api.RecoverRequest{})
		if err == nil && (len(plan.Unconfirmed) != 2 || plan.Done || plan.Wait < state.MaxLease) {
			err = fmt.Errorf("plan = %+v", plan)
		}
		return err
	})
	_, err = api.Call(s.Wait(), survivor.Client, api.RecoverRequest{Lost: []string{lost[0].Name}, Yes: true})
	if err == nil || !strings.Contains(err.Error(), lost[1].Name) {
		t.Errorf("recover without confirming %s = %v, want a refusal", lost[1], err)
	}
	w.step("%s is recovered", survivor)
	// The lost nodes have not been off for that long. That is safe here, because no node had a restart-hold.
	result, err := api.Call(s.Wait(), survivor.Client,
		api.RecoverRequest{Lost: []string{lost[0].Name, lost[1].Name}, DownFor: time.Hour, Yes: true})
	s.Must(err)
	w.awaitServed(survivor.Host.Name, web4, web6)
	if status := s.status(survivor); status.Cluster != result.Next || len(status.Nodes) == 0 {
		t.Errorf("cluster = %s, want %s", status.Cluster, result.Next)
	}

	w.step("the lost nodes restart with their old data")
	for _, n := range lost {
		s.Must(n.Start(s.Wait()))
	}
	for _, n := range lost {
		s.awaitSuperseded(n, result.Next)
	}
	w.awaitServed(survivor.Host.Name, web4, web6)

	w.step("%s rejoins with its data, and %s after a wipe", lost[0], lost[1])
	s.Must(lost[1].Kill())
	s.Must(os.RemoveAll(lost[1].DataDir))
	s.Must(lost[1].Start(s.Wait()))
	var joining errgroup.Group
	for _, n := range lost {
		joining.Go(func() error {
			return harness.Await(s.Wait(), n.Name+" joins again", func(ctx context.Context) error {
				_, err := s.Join(ctx, n, survivor)
				return err
			})
		})
	}
	s.Must(joining.Wait())
	s.awaitHealthy()
	at := time.Now()
	w.step("%s gets another address", lost[1])
	s.Must(lost[1].Terminate(s.Wait()))
	s.readdress(lost[1], "10.9.0.77")
	s.Must(lost[1].Restart(s.Wait()))
	s.Await("the node is a voter at its new address", func(ctx context.Context) error {
		status, err := survivor.Status(ctx)
		for _, n := range status.Nodes {
			if n.Name == lost[1].Name && n.Role == "voter" && n.State == "alive" &&
				strings.HasPrefix(n.Address, "10.9.0.77:") {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the nodes are %+v", status.Nodes))
	})
	s.awaitHealthy()
	w.step("%s gets another name, which is refused", lost[1])
	s.Must(lost[1].Terminate(s.Wait()))
	s.editNodeFile(lost[1], "node: "+lost[1].Name, "node: other")
	if err := lost[1].Start(s.Wait()); err == nil || !strings.Contains(err.Error(), "cannot be renamed") {
		t.Errorf("a node with another name: %v", err)
	}
	w.awaitServed("", web4, web6)
	w.checkUninterrupted(web4, at)
}

// readdress changes the address of a node from its next start on.
func (s *scenario) readdress(n *harness.Node, address string) {
	s.Helper()
	s.ip(n, "addr", "add", address+"/24", "dev", "eth0")
	s.editNodeFile(n, "listen: "+n.Host.IPv4.Addr().String(), "listen: "+address)
}

// editNodeFile changes a node file.
func (s *scenario) editNodeFile(n *harness.Node, from, to string) {
	s.Helper()
	text, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	s.Must(os.WriteFile(n.NodeFile, []byte(strings.Replace(string(text), from, to, 1)), 0o644))
}

// awaitSuperseded waits until a node reports that a recovery has dropped it from the cluster.
func (s *scenario) awaitSuperseded(n *harness.Node, by string) {
	s.Helper()
	s.Await(n.Name+" reports that it was dropped", func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && (status.Quorum || !harness.HasCondition(status, condition.DroppedByRecovery, by)) {
			err = fmt.Errorf("conditions = %q", status.Conditions)
		}
		return err
	})
	if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
		s.Errorf("%s has addresses", n)
	}
	_, err := api.Call(s.Wait(), n.Client, api.TokenRequest{})
	if err == nil || !strings.Contains(err.Error(), "vipctl join") {
		s.Error(errors.Join(errors.New("the refusal does not mention vipctl join"), err))
	}
}
