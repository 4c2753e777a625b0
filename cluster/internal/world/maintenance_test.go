package world

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/need"
)

// useServiceCheck makes g1 depend on the service of hosts a and b, after applying changes to it. It returns the holder and
// the other host.
func useServiceCheck(w *World, changes ...func(*state.Group)) (holder, standby *Host) {
	holder, standby = w.Host("a"), w.Host("b")
	w.Move("g1", holder)
	g := groupsOf(w.setup)[0]
	g.Checks = []state.CheckUse{{Name: ServiceCheck().Name}}
	for _, change := range changes {
		change(&g)
	}
	w.applyWithCheck(holder, g, ServiceCheck())
	w.Sleep(checkFailoverTime + placementTime) // until the standby has run the check and is in line
	w.awaitHolder("g1", holder, 0)
	return holder, standby
}

// Each of these faults prevents every commit, but leaves the lease alone.
var withoutCommits = map[string]func(w *World){
	"the disks of a quorum have failed": func(w *World) {
		w.Host("a").FullDisk(true)
		w.Host("c").FullDisk(true)
	},
	"TCP is blocked": func(w *World) {
		w.BlockTCP(w.Host("a"))
		w.BlockTCP(w.Host("b"))
	},
}

func TestFailedCheckNeedsNoCommit(t *testing.T) {
	need.Time(t)
	for name, preventCommits := range withoutCommits {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				holder, standby := useServiceCheck(w)
				preventCommits(w)
				w.Sleep(time.Minute)
				holder.SetService(false)
				w.awaitHolder("g1", standby, checkFailoverTime)

				// The group does not return by itself, but it does when the other service fails.
				holder.SetService(true)
				w.stays("g1", standby, 5*time.Second)
				standby.SetService(false)
				w.awaitHolder("g1", holder, checkFailoverTime)
			})
		})
	}
}

func TestFailedCheckMovesNothingDuringPause(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, _ := useServiceCheck(w)
		mustCall(holder, api.PauseRequest{On: true})
		holder.SetService(false)
		w.stays("g1", holder, 10*time.Second)
	})
}

// The history names the check, and not a failure of the node, although the leader did not order the move.
func TestYieldedGroupIsRecordedWithItsCause(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby := useServiceCheck(w)
		holder.SetService(false)
		w.awaitHolder("g1", standby, checkFailoverTime)
		w.Sleep(placementTime)
		reason := standby.memberView().Assignments["g1"].Reason
		if reason.Cause != state.NodeUnhealthy || !strings.Contains(reason.Detail, "check service fails") {
			w.Fail("the move is recorded as %q", reason)
		}
	})
}

func (h *Host) memberView() *state.State {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	return h.memberStatus().view
}

// While the witness is down, stopping either host would cost the quorum.
func TestDrainProtectsTheQuorum(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.Move("g1", holder)
		mustCall(holder, api.DrainRequest{Node: standby.Name, On: true, DryRun: true})
		witness.PowerOff()
		w.Sleep(5 * time.Second)
		for _, h := range []*Host{holder, standby} {
			expectRefusal(h, api.DrainRequest{Node: h.Name, On: true}, "no quorum; first bring back the missing voters")
		}
		mustCall(holder, api.DrainRequest{Node: witness.Name, On: true})
		mustCall(holder, api.DrainRequest{Node: standby.Name, On: true, Force: true})
	})
}

// A host that shuts down hands its groups over at once, even under a restart-hold, and then keeps voting.
func TestHandOverBeforeShutdown(t *testing.T) {
	need.Time(t)
	for _, hold := range []time.Duration{0, 20 * time.Second} {
		Play(t, pairWithWitness, func(w *World) {
			holder, standby := useServiceCheck(w)
			w.Host("c").PowerOff()
			w.Sleep(recoveryTime)
			if hold > 0 {
				restartHold(w, holder, hold)
			}
			mustCall(holder, api.HandOverRequest{})
			w.awaitHolder("g1", standby, plannedDowntime)
			w.stays("g1", standby, 30*time.Second)
		})
	}
}

// A preferred host does not take its group back before its services have started, unless no other host can serve.
func TestBootingHostDoesNotPreempt(t *testing.T) {
	need.Time(t)
	Play(t, pairWithWitness, func(w *World) {
		preferred, standby := w.Host("a"), w.Host("b")
		preferHost(w, preferred)
		boot := func() {
			preferred.Stop()
			preferred.booting.Store(true)
			preferred.Start()
			w.stays("g1", standby, time.Minute)
		}
		boot()
		preferred.booting.Store(false)
		w.awaitHolder("g1", preferred, placementTime)
		boot()
		standby.PowerOff()
		w.awaitHolder("g1", preferred, failoverTime)
	})
}

// Status does not promise a failover that the quorum would not survive.
func TestHiddenDependenciesOfTheQuorum(t *testing.T) {
	for name, inject := range map[string]func(*World){
		"the witness is reached through the VIP": func(w *World) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.Host("c").gateway = addressOf(0)
		},
		"the witness could not reconnect": func(w *World) { w.BlockTCP(w.Host("c")) },
	} {
		t.Run(name, func(t *testing.T) {
			Play(t, pairWithWitness, func(w *World) {
				oneCanFail := func() bool {
					tolerance := w.statusAt(w.Host("b")).FaultTolerance
					return tolerance != nil && tolerance.Nodes == 1
				}
				w.Within(settleTimeout, "one node can fail", oneCanFail)
				inject(w)
				w.Within(time.Minute, "status withdraws that claim", func() bool { return !oneCanFail() })
			})
		})
	}
}

// The dry run is what operators ask before a reboot, so it has to know of a host that is shutting down.
func TestDryRunBeforeAReboot(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby, witness := w.Host("a"), w.Host("b"), w.Host("c")
		w.Move("g1", holder)
		w.Sleep(2 * time.Second)
		expect := func(h *Host, mayStop bool) {
			if _, err := call(holder, api.DrainRequest{Node: h.Name, On: true, DryRun: true}); (err == nil) != mayStop {
				w.Fail("may %s stop? got error %v, want the answer %t", h.Name, err, mayStop)
			}
		}
		expect(holder, true)
		mustCall(holder, api.PauseRequest{On: true})
		expect(holder, true) // It still hands over.
		mustCall(holder, api.PauseRequest{})

		expect(witness, true)
		mustCall(standby, api.HandOverRequest{})
		w.Sleep(time.Second)
		expect(witness, false)
		if nodes := w.statusAt(holder).Nodes; !nodes[1].Stopping {
			w.Fail("status does not say that %s is shutting down: %+v", standby.Name, nodes[1])
		}
	})
}
