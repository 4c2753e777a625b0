package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status"
	"vipd/e2e/need"
)

// After one or two random lasting faults, every node shows exactly the conditions that they explain. If any node claims that one
// node can fail, the test fails one. No condition outlasts the repair.
func TestStatusMatchesReality(t *testing.T) { playSituations(t, seedsFrom(1, 24)) }

func TestLongStatusMatchesReality(t *testing.T) { playSituations(t, seedsFrom(25, 300)) }

func seedsFrom(first, count uint64) (seeds []uint64) {
	for i := range count {
		seeds = append(seeds, first+i)
	}
	return seeds
}

func playSituations(t *testing.T, seeds []uint64) {
	need.Time(t)
	// Two hosts and a witness are the most common cluster, and the one with the least margin. Four hosts have a learner.
	setups := []Setup{
		{Hosts: 3, Witness: true}, {Hosts: 3}, {Hosts: 3, Witness: true},
		{Hosts: 5}, {Hosts: 3, Witness: true}, {Hosts: 4},
	}
	for seed := range searchSeeds(seeds) {
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			setup := setups[seed%uint64(len(setups))]
			setup.Groups = 2
			setup.Seed = seed
			run(t, setup, func(w *World) {
				s := situation{World: w, random: rand.New(rand.NewPCG(seed, 0)), down: map[*Host]bool{}, stoppedCleanly: map[*Host]bool{}}
				s.run()
			}).report(t, replay)
		})
	}
}

// situation is a world with lasting faults.
type situation struct {
	*World
	random  *rand.Rand
	down    map[*Host]bool // hosts whose daemon is not running; writers hold the world's mu
	repairs []func()
	// severed has the hosts that are cut off from another host. In the simulator that also cuts the clients' network,
	// so it is undefined whether clients reach them. Writers hold the world's mu.
	severed []*Host

	stoppedCleanly map[*Host]bool // those of the hosts in down that have handed over
	hasFailedALink bool           // at any time, even if that has been repaired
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
	s.Within(status.DetectionTime, "the cluster is healthy", func() bool { return s.statusAt(s.hosts[0]).Health == api.OK })
	s.judgeOnlySafety() // With the failure of one node, there can be three faults.

	for range 1 + s.random.IntN(2) {
		s.causeFault()
		s.Sleep(time.Duration(s.random.Int64N(int64(3 * time.Second))))
	}
	if s.compareAll() {
		s.failOneNode()
	}

	s.repairAll()
	s.compareAll()
}

// compareAll compares the snapshot of every running node with the truth, once that is stable. It reports whether any
// node claims that one node can fail.
func (s *situation) compareAll() (tolerant bool) {
	if !s.awaitStability() {
		s.Fail("the holders keep changing although no fault does")
	}
	for _, h := range s.running() {
		status := s.statusAt(h)
		s.note("%s: %s %v", h.Name, status.Summary, status.Conditions)
		s.compare(status)
		s.compareConditions(status)
		tolerant = tolerant || (status.FaultTolerance != nil && status.FaultTolerance.Nodes > 0)
	}
	return tolerant
}

func (s *situation) running() []*Host {
	return slices.DeleteFunc(s.Hosts(), func(h *Host) bool { return s.down[h] })
}

func (s *situation) pick(hosts []*Host) *Host { return hosts[s.random.IntN(len(hosts))] }

// causeFault begins a random fault, or gives a command that reduces the redundancy.
func (s *situation) causeFault() {
	h := s.pick(s.running())
	if holder := s.Holder("g1"); holder != nil && !s.down[holder] && s.random.IntN(3) == 0 {
		h = holder
	}
	other := s.pick(s.Hosts(h))
	var repair func()
	switch s.random.IntN(14) {
	case 0:
		s.stop(h, []func(){h.PowerOff, h.Kill}[s.random.IntN(2)], h.Start)
	case 1:
		s.stop(h, h.Stop, h.Start)
		s.stoppedCleanly[h] = true
	case 2:
		s.stop(h, h.Halt, h.Continue)
	case 3:
		s.sever(s.Hosts()...)
		repair = s.Isolate(h)
	case 4:
		s.sever(h, other)
		repair = s.CutPath(h, other)
	case 5:
		s.sever(h, other)
		repair = s.CutDirection([]*Host{h}, []*Host{other})
	case 6:
		s.sever(s.Hosts()...)
		repair = s.CutDirection(s.Hosts(h), []*Host{h})
	case 7:
		repair = s.BlockNewConnections(h)
	case 8:
		repair = s.Unplug(h)
		s.hasFailedALink = true
	case 9:
		repair = s.FilterVIPs(h)
		s.hasFailedALink = true
	case 10:
		h.SetService(false)
		repair = func() { h.SetService(true) }
	case 11:
		s.tryCommand(h, "pause", func(ctx context.Context) error {
			_, err := api.Call(ctx, h.Node(), api.PauseRequest{On: true})
			return err
		})
		repair = func() {} // repairAll ends all pauses and drains
	case 12:
		s.drain(h, other)
		repair = func() {}
	case 13:
		h.FullDisk(true)
		repair = func() { h.FullDisk(false) }
	}
	if repair != nil {
		s.repairs = append(s.repairs, repair)
	}
}

func (s *situation) stop(h *Host, stop, start func()) {
	s.mu.Lock()
	s.down[h] = true
	s.mu.Unlock()
	stop()
	s.repairs = append(s.repairs, start)
}

func (s *situation) sever(hosts ...*Host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.severed = append(s.severed, hosts...)
	s.hasFailedALink = true
}

// tryCommand gives a command that earlier faults may keep from succeeding, and reports whether it did.
func (s *situation) tryCommand(at *Host, what string, command func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err := command(ctx)
	s.note("an operator at %s: %s: %v", at.Name, what, err)
	return err == nil
}

// drain drains the holder of g1, or else another host. A drain that is accepted must leave the group with a holder.
func (s *situation) drain(at, other *Host) {
	holder := s.Holder("g1")
	target := cmp.Or(holder, other)
	accepted := s.tryCommand(at, "drain "+target.Name, func(ctx context.Context) error {
		return api.Do(ctx, at.Node(), api.DrainRequest{Node: target.Name, On: true})
	})
	if accepted && holder != nil && len(s.repairs) == 0 {
		s.HeldWithin(time.Second)
	}
}

// repairAll ends all faults, pauses and drains.
func (s *situation) repairAll() {
	for _, repair := range s.repairs {
		repair()
	}
	s.mu.Lock()
	s.severed = nil
	clear(s.down)
	clear(s.stoppedCleanly)
	s.repairs = nil
	s.mu.Unlock()
	s.Sleep(settleTimeout)
	at := s.hosts[0]
	_, err := call(at, api.PauseRequest{})
	for _, h := range s.hosts {
		_, undrainErr := call(at, api.DrainRequest{Node: h.Name})
		err = errors.Join(err, undrainErr)
	}
	if err != nil {
		s.Fail("resume and undrain: %v", err)
	}
	s.Rejoined()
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
		if time.Since(stableSince) >= status.DetectionTime {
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
	probed     bool // another host is in a position to probe the address
}

func (g groupTruth) reachable() bool { return g.holder != "" && !g.unplugged && !g.filtered }

func (g groupTruth) served() bool { return g.reachable() && !g.serviceOff }

func (s *situation) truthOf(group string) groupTruth {
	h := s.Holder(group)
	if h == nil {
		return groupTruth{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	canProbe := func(other *Host) bool {
		isWitness := s.setup.Witness && other == s.hosts[len(s.hosts)-1]
		return other != h && !isWitness && !s.down[other] && !other.isUnplugged() && !slices.Contains(s.severed, other)
	}
	return groupTruth{
		probed:     slices.ContainsFunc(s.hosts, canProbe) && !slices.Contains(s.severed, h),
		holder:     h.Name,
		unplugged:  h.isUnplugged(),
		filtered:   h.filtersVIPs(),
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
		case api.GroupUnverified:
			// Where a probe is possible, "unverified" would be an evasion.
			consistent = consistent && (!truth.probed || len(s.severed) > 0)
			// A node cannot know that a holder from which it receives nothing has lost its lease.
			consistent = consistent || (truth.holder == "" && s.isCut(s.Host(g.Holder), s.Host(status.Node)))
		case api.GroupUnknown:
			isUnheard := func(h *Host) bool { return s.isCut(h, s.Host(status.Node)) }
			consistent = !status.Quorum || slices.ContainsFunc(s.fullNodes(), isUnheard)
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
	s.stop(victim, victim.PowerOff, victim.Start)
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
