// Package paused tests a cluster member in a virtual machine that is paused while it holds a VIP.
package paused

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
	"vipd/e2e/vm"
)

// waitTimeout is the timeout for conditions. It is long because every instruction in the machine is emulated.
const waitTimeout = 90 * time.Second

func TestMain(m *testing.M) { harness.Main(m) }

// A paused machine's clocks stop, so on resume it considers its lease valid until the voters refuse its next renewal.
func TestLongPausedHolder(t *testing.T) {
	if vm.Inside() {
		t.Skip("already in the virtual machine")
	}
	s := &scenario{
		&harness.Scenario{T: t, Cluster: harness.New(t, harness.Options{Nodes: 2, Profile: "wan"}), Timeout: waitTimeout},
	}
	host, err := s.Lab.AddHost("machine")
	s.Must(err)
	m := start(t, s.Cluster, host)
	_, err = s.Apply(s.Wait(), harness.Group("web", addr.String()))
	s.Must(err)
	s.awaitMachine("the machine votes", func(n api.NodeStatus) bool { return n.Role == "voter" && n.State == "alive" })
	leader, err := s.Leader(s.Wait())
	s.Must(err)
	_, err = api.Call(s.Wait(), leader.Client, api.MoveRequest{Group: "web", Node: host.Name})
	s.Must(err)
	options := s.ProbeOptions(addr)
	options.Interval = 10 * time.Millisecond // A higher rate would fill the paused machine's receive queue.
	p, err := probe.Start(options)
	s.Must(err)
	s.Must(p.Await(s.Wait(), addr, host.Name))

	s.Must(m.Pause())
	next, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	s.Must(p.Await(s.Wait(), addr, next.Name))
	resumed := time.Now()
	s.Must(m.Resume())
	s.awaitMachine("the machine has released the group and has a new lease",
		func(n api.NodeStatus) bool { return n.State == "alive" })
	report, err := p.Stop()
	s.Must(err)
	// At least two thirds of the lease remain, but the next renewal is due after a sixth of it.
	limit := state.WAN.Lease / 2
	for _, d := range report.SplitBrains() {
		overlap := d.Until.Sub(resumed)
		t.Logf("%v both served the VIP until %v after the resume", d.Hosts, overlap)
		if overlap > limit {
			t.Errorf("split brain lasted %v after the resume, want at most %v", overlap, limit)
		}
	}
}

var addr = netip.MustParseAddr("10.9.0.50")

type scenario struct{ *harness.Scenario }

// awaitMachine waits until the other nodes' status of the machine satisfies cond.
func (s *scenario) awaitMachine(what string, cond func(api.NodeStatus) bool) {
	s.Helper()
	s.Await(what, func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		for _, n := range status.Nodes {
			if n.Name == "machine" && cond(n) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the nodes are %+v", status.Nodes))
	})
}
