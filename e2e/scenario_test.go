package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// waitTimeout bounds the wait for anything that need not be fast.
const waitTimeout = time.Minute

// The downtime limits apply to the default lease of one second. They allow for a busy machine. The simulator checks the
// exact times.
const (
	// failoverLimit bounds the downtime when a holder fails.
	failoverLimit = 1500 * time.Millisecond
	// plannedLimit bounds the downtime of a planned move. A move that waited for the next lease renewal would often exceed it.
	// A test that applies this limit to an IPv6 address must be listed in the Makefile's RUN_ALONE.
	plannedLimit = 100 * time.Millisecond
)

func TestMain(m *testing.M) { harness.Main(m) }

type scenario struct{ *harness.Scenario }

func newScenario(t *testing.T, c *harness.Cluster) *scenario {
	return &scenario{&harness.Scenario{T: t, Cluster: c, Timeout: waitTimeout}}
}

// formCluster creates a cluster of n nodes and waits until it is healthy.
func formCluster(t *testing.T, n int) *scenario {
	t.Helper()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: n}))
	s.awaitHealthy()
	return s
}

// probed returns g with `probe: true`, the default of a specification. Without it, the nodes send no hellos or probes.
func probed(g state.Group) state.Group {
	g.Probe = true
	return g
}

// step runs a part of the scenario as a subtest. Steps run in sequence on the same cluster, so a failed step ends the
// test.
func (s *scenario) step(name string, play func(*scenario)) {
	s.Helper()
	s.Run(name, func(t *testing.T) { play(newScenario(t, s.Cluster)) })
	if s.Failed() {
		s.FailNow()
	}
}

func (s *scenario) awaitHealthy() {
	s.Helper()
	s.Must(s.AwaitHealthy(s.Wait()))
}

// awaitVoters waits until every node knows that all nodes vote. A cluster that forms by itself is healthy before that, but does
// not survive the loss of its first node yet.
func (s *scenario) awaitVoters() {
	s.Helper()
	for _, n := range s.Nodes {
		s.Await(n.Name+" knows that all nodes vote", func(ctx context.Context) error {
			status, err := n.Status(ctx)
			if err != nil {
				return err
			}
			for _, member := range status.Nodes {
				if member.Role != "voter" {
					return fmt.Errorf("%s is a %s", member.Name, member.Role)
				}
			}
			return nil
		})
	}
}

func (s *scenario) leader() *harness.Node {
	s.Helper()
	n, err := s.Leader(s.Wait())
	s.Must(err)
	return n
}

// follower returns a running node that is not the leader.
func (s *scenario) follower() *harness.Node {
	s.Helper()
	return s.Except(s.leader())[0]
}

func (s *scenario) apply(groups ...state.Group) {
	s.Helper()
	result, err := s.Apply(s.Wait(), groups...)
	s.Must(err)
	if len(result.Unheld) > 0 {
		s.Fatalf("not held: %q", result.Unheld)
	}
}

// status returns the status according to a node.
func (s *scenario) status(n *harness.Node) api.Status {
	s.Helper()
	status, err := n.Status(s.Wait())
	s.Must(err)
	return status
}

// stateOf returns the state of a node according to the leader.
func (s *scenario) stateOf(n *harness.Node) string {
	s.Helper()
	for _, ns := range s.status(s.leader()).Nodes {
		if ns.Name == n.Name {
			return string(ns.State)
		}
	}
	return ""
}

func (s *scenario) holder(group string) *harness.Node {
	s.Helper()
	n, err := s.Holder(s.Wait(), group)
	s.Must(err)
	return n
}

// move moves a group to a node, once the leader considers that node eligible.
func (s *scenario) move(group string, to *harness.Node) {
	s.Helper()
	s.awaitEligible(group, to)
	s.Must(s.tryMove(group, to))
}

func (s *scenario) awaitEligible(group string, to *harness.Node) {
	s.Helper()
	s.Must(s.AwaitGroup(s.Wait(), group, "can be held by "+to.Name, func(g api.GroupStatus) bool {
		return slices.ContainsFunc(g.Nodes, func(c api.Candidate) bool { return c.Node == to.Name && c.Eligible })
	}))
}

// awaitSuccessors waits until all nodes know who is next in line for a group. Right after a move, the former holder is last.
//
// The status does not show claims, and successors claim a new address only after one lease. A failover before then can choose
// any of them, so a test that expects a particular successor should make that node the only one.
func (s *scenario) awaitSuccessors(group string, line ...*harness.Node) {
	s.Helper()
	isNamed := func(name string, n *harness.Node) bool { return name == n.Name }
	hasLine := func(g api.GroupStatus) bool { return g.Name == group && slices.EqualFunc(g.Next, line, isNamed) }
	for _, n := range s.Nodes {
		s.Await(fmt.Sprintf("%s knows that %v are next in line for %s", n, line, group), func(ctx context.Context) error {
			status, err := n.Status(ctx)
			if err == nil && !slices.ContainsFunc(status.Groups, hasLine) {
				return fmt.Errorf("the groups are %+v", status.Groups)
			}
			return err
		})
	}
}

func (s *scenario) tryMove(group string, to *harness.Node) error {
	_, err := api.Call(s.Wait(), s.leader().Client, api.MoveRequest{Group: group, Node: to.Name})
	return err
}

// drain drains or undrains a node.
func (s *scenario) drain(n *harness.Node, on bool) {
	s.Helper()
	s.Must(api.Do(s.Wait(), s.leader().Client, api.DrainRequest{Node: n.Name, On: on}))
}

// vipctl runs vipctl on a node, and returns its output. The command must succeed.
func (s *scenario) vipctl(n *harness.Node, args ...string) string {
	s.Helper()
	return s.pipe(n, "", args...)
}

// pipe is like vipctl, with a text as the standard input.
func (s *scenario) pipe(n *harness.Node, stdin string, args ...string) string {
	s.Helper()
	out, err := n.Vipctl(s.Wait(), stdin, args...)
	s.Must(err)
	return out
}

// ip runs ip(8) on a node's host.
func (s *scenario) ip(n *harness.Node, args ...string) string {
	s.Helper()
	out, err := n.Host.Command(s.Context(), "ip", args...).CombinedOutput()
	if err != nil {
		s.Fatalf("%s: ip %v: %v: %s", n, args, err, out)
	}
	return string(bytes.TrimSpace(out))
}

// awaitCarrier waits until an interface of a node's host is operational. The kernel updates that state from a work
// queue, which on a busy machine runs well after `ip link set up` has returned.
func (s *scenario) awaitCarrier(n *harness.Node, link string) {
	s.Helper()
	s.Await(link+" of "+n.Name+" has a carrier", func(context.Context) error {
		if shown := s.ip(n, "link", "show", "dev", link); !strings.Contains(shown, "state UP") {
			return errors.New(shown)
		}
		return nil
	})
}

// hasAddress reports whether an address is configured on a node's host, even if the fence blocks it.
func (s *scenario) hasAddress(n *harness.Node, addr netip.Addr) bool {
	s.Helper()
	return s.ip(n, "-o", "addr", "show", "to", addr.String()) != ""
}
