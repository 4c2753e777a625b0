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
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/probe"
	"vipd/e2e/vm"
)

// patience is the timeout for conditions. It is long because every instruction in the machine is emulated.
const patience = 90 * time.Second

func TestMain(m *testing.M) { harness.Main(m) }

// A paused machine's clocks stop, so on resume it considers its lease valid until the voters refuse its next renewal.
func TestPausedHolder(t *testing.T) {
	if vm.Inside() {
		t.Skip("inside already")
	}
	s := &scenario{&harness.Scenario{T: t, Cluster: harness.New(t, harness.Options{Nodes: 2, Profile: "wan"}), Timeout: patience}}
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
	options.Interval = 10 * time.Millisecond // or requests alone would fill what waits for the machine
	p, err := probe.Start(options)
	s.Must(err)
	s.Must(p.Await(s.Wait(), addr, host.Name))

	s.Must(m.Pause())
	next, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	s.Must(p.Await(s.Wait(), addr, next.Name))
	resumed := time.Now()
	s.Must(m.Resume())
	s.awaitMachine("the machine has let go and a new lease", func(n api.NodeStatus) bool { return n.State == "alive" })
	report, err := p.Stop()
	s.Must(err)
	most := state.WAN.Lease / 2 // two thirds of it are left at least; the next renewal is due after a sixth
	for _, d := range report.SplitBrains() {
		both := d.Until.Sub(resumed)
		t.Logf("%v both answered until %v after the machine had resumed", d.Hosts, both)
		if both > most {
			t.Errorf("that is more than %v", most)
		}
	}
}

var addr = netip.MustParseAddr("10.9.0.50")

type scenario struct{ *harness.Scenario }

// awaitMachine waits until the other nodes' status of the machine satisfies so.
func (s *scenario) awaitMachine(what string, so func(api.NodeStatus) bool) {
	s.Helper()
	s.Await(what, func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		for _, n := range status.Nodes {
			if n.Name == "machine" && so(n) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the nodes are %+v", status.Nodes))
	})
}
