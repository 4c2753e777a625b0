package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// addGroup adds a group to the setup, and returns the specification with it. The caller applies that.
func (w *World) addGroup() []state.Group {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.vips = append(w.vips, addressOf(w.setup.Groups))
	w.setup.Groups++
	return groupsOf(w.setup)
}

// A failover does not probe for a conflict. After an outage of the whole cluster the new holder does, because another
// host may have taken the address meanwhile.
func TestAddressInUseAfterOutage(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		g := groupsOf(w.setup)[0]
		g.Probe = true
		w.apply(w.Host("a"), g)
		w.Sleep(10 * time.Second)
		holder := w.Holder("g1")
		holder.Kill()
		w.awaitTakeover("g1", holder, failoverTime)

		free := w.Occupy(0)
		w.rebootAll()
		w.Sleep(5 * time.Second)
		w.expectNoHolder("g1", "a host outside the cluster uses the address")
		free()
		w.HeldWithin(4 * time.Second)
	})
}

// A new address is not served while a host outside the cluster uses it, even if the assigned holder dies meanwhile.
func TestNewAddressInUse(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		free := w.Occupy(1)
		groups := w.addGroup()
		groups[1].Probe = true
		if result := mustCall(w.Host("a"), api.ApplyRequest{Groups: groups, Force: true}); len(result.Unheld) != 1 {
			w.Fail("apply returns %+v, want one unheld group", result)
		}
		w.hosts[0].Kill()
		w.Sleep(3 * time.Second)
		w.expectNoHolder("g2", "a host outside the cluster uses the address")
		free()
		w.HeldWithin(4 * time.Second)
	})
}

// A new group is moved while its first holder is still probing, so two members probe at once. The second one must not
// mistake the first for a conflict, which would cost another probe.
func TestMembersProbeSimultaneously(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		groups := w.addGroup()
		groups[1].Probe = true
		groups[1].Priorities = map[string]int{"a": 150}
		w.inBackground(func() { try(w.Host("b"), api.ApplyRequest{Groups: groups, Force: true}) })
		w.Sleep(200 * time.Millisecond)
		movedAt := time.Now()
		w.Move("g2", w.Host("c"))
		w.awaitHolder("g2", w.Host("c"), time.Second)
		if took := time.Since(movedAt); took > 600*time.Millisecond {
			w.Fail("c served the address after %v, so it has probed twice", took)
		}
	})
}

// A host gets a second new address while it is probing the first. The second probe starts at once.
func TestProbesOverlap(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for range 2 {
			groups := w.addGroup()
			for i := range groups {
				groups[i].Probe = true
				groups[i].Priorities = map[string]int{"a": 150}
			}
			w.inBackground(func() { try(w.Host("a"), api.ApplyRequest{Groups: groups, Force: true}) })
			w.Sleep(probeTime / 3)
		}
		w.awaitHolder("g3", w.Host("a"), probeTime)
	})
}

// After a short loss of quorum, neither the holder nor its successor probes for a conflict.
func TestNoProbeAfterShortQuorumLoss(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		g := groupsOf(w.setup)[0]
		g.Probe = true
		w.apply(w.Leader(), g)
		w.Sleep(3 * time.Second)
		w.failFor(state.LAN.Lease+200*time.Millisecond, (*World).Isolate, w.hosts[:2]...)
		w.HeldWithin(200 * time.Millisecond)
		w.Sleep(5 * time.Second)
		holder := w.Holder("g1")
		w.Isolate(holder)
		w.awaitTakeover("g1", holder, failoverTime)
	})
}

// The voters learn at once that a new address has passed its probe. If the first holder fails before its next renewal,
// the successor does not probe again.
func TestFailoverRightAfterFirstProbe(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		groups := w.addGroup()
		groups[1].Probe = true
		w.inBackground(func() { try(w.Host("a"), api.ApplyRequest{Groups: groups}) })
		w.HeldWithin(3 * time.Second)
		holder := w.Holder("g2")
		w.Sleep(2 * time.Millisecond)
		holder.PowerOff()
		w.awaitTakeover("g2", holder, failoverTime)
	})
}

// A new group moves back and forth before any probe has finished. Its last holder serves it after one more probe.
func TestGroupReturnsDuringProbe(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		groups := w.addGroup()
		groups[1].Probe = true
		groups[1].Priorities = map[string]int{"a": 150}
		w.inBackground(func() { try(w.Host("b"), api.ApplyRequest{Groups: groups, Force: true}) })
		for _, node := range []string{"c", "a", "c", "a", "c", "a"} { // This outlasts the time for placing a new group.
			w.Sleep(probeTime - 50*time.Millisecond)
			w.inBackground(func() { try(w.Host("b"), api.MoveRequest{Group: "g2", Node: node}) })
		}
		w.awaitHolder("g2", w.Host("a"), probeTime+handoverTime)
	})
}

// A daemon can acquire an address just after its start, while another member is still probing for it. The daemon therefore
// learns its peers' MAC addresses at once, without waiting for their periodic reports.
func TestRestartedMemberRecognizesItsPeers(t *testing.T) {
	withSeeds(t, 3, func(w *World, _, _ *Host, others []*Host) {
		restarted := others[0]
		w.Sleep(loop.UntilTick() + loop.Tick/10)
		restarted.Kill()
		restarted.Start()
		w.Sleep(handoverTime)
		cluster := restarted.Node().RunningMember().Control.Health.Cluster()
		for _, peer := range w.Hosts(restarted) {
			if cluster.HostOf(peer.mac(serviceNetwork)) != peer.Name {
				w.Fail("%s would take a probe from %s for a conflict", restarted.Name, peer.Name)
			}
		}
	})
}
