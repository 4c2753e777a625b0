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
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// Two of three nodes are lost permanently, and the third one continues alone. When the lost ones return with their old
// data, they get neither a vote nor an address before they join again.
func TestRecover(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	left := s.follower()
	lost := s.Except(left)
	s.move("web", lost[0])
	w := s.watch(web4, web6)
	w.held("web", lost[0], web4, web6)

	w.step("a majority is there: recover is refused")
	if _, err := api.Call(s.Wait(), left.Client, api.RecoverRequest{}); err == nil || !strings.Contains(err.Error(), "nothing to recover") {
		t.Errorf("recover with a majority: %v", err)
	}
	w.step("all are killed, as by a power failure, and %s alone is started again", left)
	for _, n := range s.Nodes {
		s.Must(n.Kill())
	}
	s.Must(left.Start(s.Wait()))
	s.Await("it says what is missing, and how to go on", func(ctx context.Context) error {
		status, err := left.Status(ctx)
		if said := status.Conditions; err == nil && !harness.HasCondition(status, condition.NoQuorum, "2 of the voters node1, node2, node3") {
			err = fmt.Errorf("it says %q", said)
		}
		return err
	})
	s.Await("the plan names the lost", func(ctx context.Context) error {
		plan, err := api.Call(ctx, left.Client, api.RecoverRequest{})
		if err == nil && (len(plan.Unconfirmed) != 2 || plan.Done || plan.Wait < state.MaxLease) {
			err = fmt.Errorf("it is %+v", plan)
		}
		return err
	})
	if _, err := api.Call(s.Wait(), left.Client, api.RecoverRequest{Lost: []string{lost[0].Name}, Yes: true}); err == nil || !strings.Contains(err.Error(), lost[1].Name) {
		t.Errorf("recover without a word on %s: %v", lost[1], err)
	}
	w.step("%s is recovered", left)
	// The lost nodes have not been off for that long. That is safe here, because nobody had a restart-hold.
	result, err := api.Call(s.Wait(), left.Client, api.RecoverRequest{Lost: []string{lost[0].Name, lost[1].Name}, DownFor: time.Hour, Yes: true})
	s.Must(err)
	w.answered(left.Host.Name, web4, web6)
	if status := s.status(left); status.Cluster != result.Next || len(status.Nodes) == 0 {
		t.Errorf("the status says cluster %s, the recovery %s", status.Cluster, result.Next)
	}

	w.step("the others start as they were")
	for _, n := range lost {
		s.Must(n.Start(s.Wait()))
	}
	for _, n := range lost {
		s.superseded(n, result.Next)
	}
	w.answered(left.Host.Name, web4, web6)

	w.step("%s joins again as it is, %s after it was wiped", lost[0], lost[1])
	s.Must(lost[1].Kill())
	s.Must(os.RemoveAll(lost[1].DataDir))
	s.Must(lost[1].Start(s.Wait()))
	var joining errgroup.Group
	for _, n := range lost {
		joining.Go(func() error {
			return harness.Await(s.Wait(), n.Name+" joins again", func(ctx context.Context) error {
				_, err := s.Join(ctx, n, left)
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
	s.Await("it is a voter there", func(ctx context.Context) error {
		status, err := left.Status(ctx)
		for _, n := range status.Nodes {
			if n.Name == lost[1].Name && n.Role == "voter" && n.State == "alive" && strings.HasPrefix(n.Address, "10.9.0.77:") {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the nodes are %+v", status.Nodes))
	})
	s.awaitHealthy()
	w.step("%s gets another name, which is refused", lost[1])
	s.Must(lost[1].Terminate(s.Wait()))
	s.edit(lost[1], "node: "+lost[1].Name, "node: other")
	if err := lost[1].Start(s.Wait()); err == nil || !strings.Contains(err.Error(), "cannot be renamed") {
		t.Errorf("a node with another name: %v", err)
	}
	w.answered("", web4, web6)
	w.shorter(web4, at, undisturbedLimit)
}

// readdress changes the address of a node from its next start on.
func (s *scenario) readdress(n *harness.Node, address string) {
	s.Helper()
	s.ip(n, "addr", "add", address+"/24", "dev", "eth0")
	s.edit(n, "listen: "+n.Host.IPv4.Addr().String(), "listen: "+address)
}

// edit changes a node file.
func (s *scenario) edit(n *harness.Node, from, to string) {
	s.Helper()
	text, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	s.Must(os.WriteFile(n.NodeFile, []byte(strings.Replace(string(text), from, to, 1)), 0o644))
}

// superseded waits until a node knows that the cluster continues without it, and reports that.
func (s *scenario) superseded(n *harness.Node, by string) {
	s.Helper()
	s.Await(n.Name+" knows that the cluster goes on without it", func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && (status.Quorum || !harness.HasCondition(status, condition.DroppedByRecovery, by)) {
			err = fmt.Errorf("it says %q", status.Conditions)
		}
		return err
	})
	if s.hasAddress(n, web4) || s.hasAddress(n, web6) {
		s.Errorf("%s has addresses", n)
	}
	if _, err := api.Call(s.Wait(), n.Client, api.TokenRequest{}); err == nil || !strings.Contains(err.Error(), "vipctl join") {
		s.Error(errors.Join(errors.New("the refusal does not say how to go on"), err))
	}
}
