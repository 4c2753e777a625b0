package e2e

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// Ten groups are on five nodes, which are drained one after another while a client watches. The results match those of
// simulate, and each move causes only a short interruption. Then moves are paused, and a holder restarts.
func TestDrainOneByOne(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 5, Config: "labels: {rack: a}\n"}))
	s.awaitHealthy()
	var groups []state.Group
	var addrs []netip.Addr
	for i := range 10 {
		addr := netip.MustParseAddr(fmt.Sprintf("10.9.0.%d", 60+i))
		g := harness.Group(fmt.Sprintf("g%d", i), addr.String())
		g.Selector = map[string]string{"rack": "a"}
		groups = append(groups, g)
		addrs = append(addrs, addr)
	}
	s.apply(groups...)
	w := s.watch(addrs...)
	for i, n := range s.Nodes {
		predicted := s.simulate(api.SimulateRequest{Drain: []string{n.Name}})
		at := time.Now()
		w.step("%s is drained", n)
		s.drain(n, true)
		for _, move := range predicted.Groups {
			if holder := s.holder(move.Group); move.From != n.Name || holder.Name != move.To {
				s.Errorf("simulate predicted that %s moves from %s to %s, but its holder is %s",
					move.Group, move.From, move.To, holder)
			}
		}
		w.awaitServed("", addrs...)
		for _, addr := range addrs {
			w.checkDowntime(addr, at, plannedLimit)
		}
		if i > 0 && len(predicted.Groups) == 0 {
			s.Errorf("%s held nothing before it was drained", n)
		}
		s.drain(n, false)
		w.settle()
	}
	s.step("paused", func(s *scenario) { s.pausedRestart(w) })
}

// pausedRestart restarts a holder while moves are paused. It hands its groups over, and they do not return before the resume.
func (s *scenario) pausedRestart(w *watch) {
	holder := s.holder("g0")
	others := s.Except(holder)
	_, err := api.Call(s.Wait(), others[0].Client, api.PauseRequest{On: true, Reason: "a restart"})
	s.Must(err)
	w.step("%s is stopped while moves are paused", holder)
	s.Must(holder.Terminate(s.Wait()))
	isHandedOver := func(g api.GroupStatus) bool { return g.State.Up() && g.Holder != holder.Name }
	for group := range s.holdersBy(others[0]) {
		s.Must(s.AwaitGroup(s.Wait(), group, "is on another node", isHandedOver))
	}
	before := s.holdersBy(others[0])
	if predicted := s.simulate(api.SimulateRequest{NodesDown: []string{others[1].Name}},
		others[0]); !slices.Contains(predicted.Assumed, "automatic moves are paused") {
		s.Errorf("simulate = %+v, want it to mention the pause", predicted)
	}
	s.Must(holder.Start(s.Wait()))
	s.awaitEligible("g0", holder)
	if diff := cmp.Diff(before, s.holdersBy(others[0])); diff != "" {
		s.Errorf("groups have moved during the pause (-before +after):\n%s", diff)
	}
	w.awaitServed("", w.addrs...)
	result, err := api.Call(s.Wait(), holder.Client, api.PauseRequest{})
	if err != nil || result.Paused != nil {
		s.Errorf("resume: %+v, %v", result, err)
	}
}

// holdersBy returns the holder of each group according to a node.
func (s *scenario) holdersBy(by *harness.Node) map[string]string {
	s.Helper()
	holders := map[string]string{}
	for _, g := range s.status(by).Groups {
		holders[g.Name] = g.Holder
	}
	return holders
}

// simulate runs a simulation on a node, or on the leader if none is given.
func (s *scenario) simulate(r api.SimulateRequest, by ...*harness.Node) api.SimulateResult {
	s.Helper()
	if len(by) == 0 {
		by = []*harness.Node{s.leader()}
	}
	result, err := api.Call(s.Wait(), by[0].Client, r)
	s.Must(err)
	return result
}
