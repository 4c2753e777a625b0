package world

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/snapshot"
	"vipd/cluster/state"
)

var (
	situations     = flag.Uint64("snapshot.count", 12, "number of random situations in which snapshots are checked")
	firstSituation = flag.Uint64("snapshot.seed", 1, "seed of the first situation")
)

// TestSnapshotsMatchReality causes random lasting faults, waits until the cluster has been stable for the detection
// time, and compares every node's snapshot with what the simulator knows. If any node claims that one node can fail,
// the test fails one.
func TestSnapshotsMatchReality(t *testing.T) {
	// Two hosts and a witness are the most common cluster, and the one with the least margin. The largest has a learner.
	setups := []Setup{
		{Hosts: 3, Witness: true}, {Hosts: 3}, {Hosts: 3, Witness: true},
		{Hosts: 5}, {Hosts: 3, Witness: true}, {Hosts: 4},
	}
	for seed := *firstSituation; seed < *firstSituation+*situations; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup := setups[seed%uint64(len(setups))]
			setup.Groups = 2
			setup.Seed = seed
			Play(t, setup, func(w *World) {
				s := situation{World: w, random: rand.New(rand.NewPCG(seed, 0)), down: map[*Host]bool{}}
				s.run()
			})
		})
	}
}

// situation is a world with lasting faults.
type situation struct {
	*World
	random *rand.Rand
	down   map[*Host]bool // hosts whose daemon is not running
	// severed has the hosts that are cut off from another host. In the simulator that also cuts the clients' network,
	// so it is undefined whether clients reach them.
	severed []*Host
}

func (s *situation) run() {
	groups := groupsOf(s.setup)
	for i := range groups {
		groups[i].Probe = true
		groups[i].Checks = []state.CheckUse{{Name: "service", Weight: -20}}
	}
	if _, err := call(s.hosts[0], api.ApplyRequest{Groups: groups, Checks: []state.Check{ServiceCheck()}}); err != nil {
		s.Fail("apply: %v", err)
	}
	s.Within(snapshot.DetectionTime, "the cluster is healthy", func() bool { return s.statusAt(s.hosts[0]).Health == api.OK })

	for range 1 + s.random.IntN(3) {
		s.causeFault()
		s.Sleep(time.Duration(s.random.Int64N(int64(3 * time.Second))))
	}
	if !s.awaitStability() {
		s.note("the holders keep changing, so there is no stable truth to compare with")
		return
	}
	tolerant := false
	for _, h := range s.running() {
		status := s.statusAt(h)
		s.note("%s: %s %v", h.Name, status.Summary, status.Conditions)
		s.compare(status)
		tolerant = tolerant || (status.FaultTolerance != nil && status.FaultTolerance.Nodes > 0)
	}
	if tolerant {
		s.failOneNode()
	}
}

func (s *situation) running() []*Host {
	return slices.DeleteFunc(s.Hosts(), func(h *Host) bool { return s.down[h] })
}

func (s *situation) pick(hosts []*Host) *Host { return hosts[s.random.IntN(len(hosts))] }

func (s *situation) causeFault() {
	h := s.pick(s.running())
	other := s.pick(s.Hosts(h))
	switch s.random.IntN(10) {
	case 0, 1:
		s.down[h] = true
		stop := []func(){h.PowerOff, h.Kill, h.Stop, h.Halt}[s.random.IntN(4)]
		stop()
	case 2:
		s.Isolate(h)
		s.severed = s.Hosts()
	case 3:
		s.CutPath(h, other)
		s.severed = append(s.severed, h, other)
	case 4:
		s.CutDirection([]*Host{h}, []*Host{other})
		s.severed = append(s.severed, h, other)
	case 5:
		s.CutDirection(s.Hosts(h), []*Host{h})
		s.severed = s.Hosts()
	case 6:
		s.BlockNewConnections(h)
	case 7:
		s.Unplug(h)
	case 8:
		s.FilterVIPs(h)
	case 9:
		h.SetService(false)
	}
}

// awaitStability waits until no group has changed its holder for the detection time. It gives up after two minutes.
func (s *situation) awaitStability() bool {
	var last []*Host
	stableSince := time.Now()
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); s.Sleep(100 * time.Millisecond) {
		var holders []*Host
		for _, ip := range s.addresses() {
			holders = append(holders, s.holder(ip))
		}
		if !slices.Equal(holders, last) {
			last = holders
			stableSince = time.Now()
		}
		if time.Since(stableSince) >= snapshot.DetectionTime {
			return true
		}
	}
	return false
}

// groupTruth is what the simulator knows about a group.
type groupTruth struct {
	holder     string // empty if no host serves the address
	unplugged  bool   // the holder's switch port passes nothing
	filtered   bool   // the holder's switch port drops the virtual IP
	severed    bool   // see situation.severed
	serviceOff bool
}

func (g groupTruth) served() bool {
	return g.holder != "" && !g.unplugged && !g.filtered && !g.serviceOff
}

func (s *situation) truthOf(group string) groupTruth {
	h := s.Holder(group)
	if h == nil {
		return groupTruth{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return groupTruth{
		holder:     h.Name,
		unplugged:  h.unplugged > 0,
		filtered:   h.vipsFiltered > 0,
		severed:    slices.Contains(s.severed, h),
		serviceOff: h.serviceDown.Load(),
	}
}

// compare fails the scenario if a snapshot contradicts the truth.
func (s *situation) compare(status api.Status) {
	for _, g := range status.Groups {
		truth := s.truthOf(g.Name)
		consistent := g.Holder == truth.holder
		switch g.State {
		case api.GroupServing:
			consistent = consistent && truth.served()
		case api.GroupDegraded:
			consistent = consistent && truth.serviceOff
		case api.GroupUnreachable:
			consistent = consistent && (truth.unplugged || truth.filtered || truth.severed)
		case api.GroupDown:
			consistent = truth.holder == ""
		case api.GroupUnknown:
			consistent = !status.Quorum
		}
		if !consistent || (status.Health == api.OK && !truth.served()) {
			s.Fail("%s says that %s is %s on %q and that the cluster is %s, but the truth is %+v",
				status.Node, g.Name, g.State, g.Holder, status.Health, truth)
		}
	}
	for _, node := range status.Nodes {
		h := s.Host(node.Name)
		hasLease := !s.down[h] && s.statusAt(h).Quorum
		// A node knows too little about the lease of another if it has no quorum or receives nothing from it.
		if status.Quorum && !s.isCut(h, s.Host(status.Node)) && (node.State == api.Alive) != hasLease {
			s.Fail("%s says that %s is %s; it has a lease: %t", status.Node, node.Name, node.State, hasLease)
		}
	}
}

func (s *situation) isCut(from, to *Host) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.network.cuts[route{from.ip, to.ip}] > 0
}

// failOneNode tests the claim that one node can fail without an outage.
func (s *situation) failOneNode() {
	victim := s.pick(s.running())
	if s.random.IntN(2) == 0 {
		victim = s.Holder("g1")
	}
	victim.PowerOff()
	s.Sleep(2 * state.LAN.Lease)
	for _, g := range groupsOf(s.setup) {
		// A filter for a virtual IP on a standby's port cannot be detected before the standby has the address.
		truth := s.truthOf(g.Name)
		truth.filtered = false
		if !truth.served() {
			s.Fail("one node could supposedly fail, but after %s has failed, the truth about %s is %+v", victim.Name, g.Name, truth)
		}
	}
}
