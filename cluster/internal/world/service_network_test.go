package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// enableProbes turns on the probes of the service network, which a specification has by default.
func enableProbes(w *World) {
	groups := groupsOf(w.setup)
	for i := range groups {
		groups[i].Probe = true
		groups[i].Preempt = true
	}
	w.apply(w.Host("a"), groups...)
	w.Sleep(15 * time.Second)
}

// A holder whose switch port stops forwarding is replaced, although it keeps its lease over the cluster's network.
func TestHoldersPortFails(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.expect(deadPort)
		enableProbes(w)
		holder := w.Holder("g1")
		repair := w.Unplug(holder)
		next := w.awaitTakeover("g1", holder, 4*time.Second)
		w.stays("g1", next, 10*time.Second)
		repair()
		w.Sleep(5 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// The hosts' clocks need not agree, so the cut may come at any time between two hellos. Every profile has its own limit.
func TestHoldersPortFailsAtAnyMoment(t *testing.T) {
	for _, profile := range []state.Profile{state.LAN, state.WAN} {
		for _, cut := range []func(*World, *Host, string) func(){(*World).CutCable, (*World).CutInbound, (*World).CutOutbound} {
			Play(t, withWitness(managementNetwork, group(1, "preempt: false")), func(w *World) {
				w.expect(deadPort)
				setProfile(w, w.Host("a"), profile)
				for phase := range time.Duration(6) {
					w.Sleep(damping + 5*time.Second + phase*50*time.Millisecond)
					holder := w.Holder("g1")
					repair := cut(w, holder, serviceNetwork)
					w.awaitTakeover("g1", holder, portFailoverTime)
					repair()
				}
			})
		}
	}
}

// Lost frames make hellos late all the time, but a port that loses a tenth of them still serves its clients.
func TestLateHellosMoveNothing(t *testing.T) {
	for _, setup := range []Setup{withWitness(managementNetwork, web()), {Hosts: 3, Network: managementNetwork, Spec: specOf(web())}} {
		Play(t, setup, func(w *World) {
			w.judgeOnlySafety()
			a := w.Host("a")
			awaitHealthy(a)
			w.DamageCable(a, serviceNetwork, 0.1)
			w.stays("g1", a, 10*time.Minute)
		})
	}
}

// A restart-hold does not delay the replacement of such a holder, whether the holder has it or the only other host.
func TestHoldersPortFailsDuringRestartHold(t *testing.T) {
	for _, onHolder := range []bool{true, false} {
		Play(t, pairWithWitness, func(w *World) {
			w.expect(deadPort)
			enableProbes(w)
			holder := w.Holder("g1")
			if onHolder {
				restartHold(w, holder, 30*time.Second)
			} else {
				restartHold(w, w.Hosts(holder)[0], 30*time.Second)
			}
			w.Unplug(holder)
			w.awaitTakeover("g1", holder, portFailoverTime)
		})
	}
}

// The peers miss the hellos of a daemon that restarts. Its successor does not take that for a failed port, even if the
// peers' reports are slow.
func TestRestartIsNoPortFailure(t *testing.T) {
	need.Time(t)
	for _, setup := range []Setup{pairWithWitness, {Hosts: 3, Groups: 1}} {
		Play(t, setup, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			w.Delay(w.Hosts(holder), []*Host{holder}, 400*time.Millisecond)
			restartHold(w, holder, 20*time.Second)
			holder.Stop()
			w.stays("g1", holder, 1500*time.Millisecond)
			holder.Start()
			w.stays("g1", holder, 10*time.Second)
		})
	}
}

// If no host receives any hellos, the network is at fault, and no group moves.
func TestWholeServiceNetworkFails(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		for _, h := range w.Hosts() {
			w.Unplug(h)
		}
		w.stays("g1", holder, 10*time.Second)
	})
}

// A switch drops the virtual IP on the holder's port. Another host takes over, and keeps the group until an operator
// moves it back.
func TestSwitchDropsVIPOnOnePort(t *testing.T) {
	need.Time(t)
	for _, hosts := range []int{2, 3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			w.expect(filteredPort)
			enableProbes(w)
			holder := w.Holder("g1")
			repair := w.FilterVIPs(holder)
			next := w.awaitTakeover("g1", holder, 15*time.Second)
			w.stays("g1", next, 10*time.Second)
			repair()
			w.stays("g1", next, 30*time.Second)
			w.Move("g1", holder)
			w.stays("g1", holder, 30*time.Second)
		})
	}
}

// If the switch drops the virtual IP on all ports, the group moves once and then stays.
func TestSwitchDropsVIPOnAllPorts(t *testing.T) {
	need.Time(t)
	for _, hosts := range []int{2, 3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			for _, h := range w.Hosts() {
				w.FilterVIPs(h)
			}
			next := w.awaitTakeover("g1", holder, 15*time.Second)
			w.stays("g1", next, 2*time.Minute)
		})
	}
}

// A standby whose own port has failed does not blame the holder for its failed probes.
func TestStandbysPortFails(t *testing.T) {
	need.Time(t)
	for _, hosts := range []int{2, 3} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			w.Unplug(w.Hosts(holder)[0])
			w.stays("g1", holder, time.Minute)
		})
	}
}

// Hellos cannot tell which of two hosts is cut off. The host that still reaches a client takes over, sooner than
// keepalived would, and the group does not return to the dead port.
func TestPairFailsOverWhenTheHoldersPortFails(t *testing.T) {
	need.Time(t)
	Play(t, pairWithWitness, func(w *World) {
		w.expect(deadPort)
		enableProbes(w)
		for range 2 {
			holder := w.Holder("g1")
			repair := w.Unplug(holder)
			next := w.awaitTakeover("g1", holder, 3*time.Second)
			w.stays("g1", next, 2*time.Minute)
			repair()
			w.Sleep(10 * time.Second)
		}
	})
}

// The holder keeps its group if the standby's port fails, or if the whole network does.
func TestPairKeepsAHolderThatIsNotAtFault(t *testing.T) {
	need.Time(t)
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		repairStandby := w.Unplug(w.Hosts(holder)[0])
		w.stays("g1", holder, 30*time.Second)
		repairStandby()
		w.Sleep(5 * time.Second)

		repairStandby = w.Unplug(w.Hosts(holder)[0])
		repairHolder := w.Unplug(holder)
		w.stays("g1", holder, 30*time.Second)
		repairHolder()
		repairStandby()
		w.stays("g1", holder, 10*time.Second)
	})
}

// A prober whose own packets get lost reports its failed probes afterwards. They say nothing about the holder.
func TestCutOffProberDoesNotBlameTheHolder(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		prober := w.Hosts(holder)[0]
		mustCall(holder, api.RoleRequest{Node: prober.Name, Role: "learner"})
		w.Sleep(5 * time.Second)
		for phase := range time.Duration(4) { // The report must arrive before the next probe.
			repair := w.CutDirection([]*Host{prober}, []*Host{holder})
			w.Sleep(6*time.Second + phase*250*time.Millisecond)
			repair()
			w.stays("g1", holder, 10*time.Second)
		}
	})
}

// The holder is already cut off from one of its two peers when its port fails, or begins to drop the virtual IP.
func TestPortFailsWhileALinkIsCut(t *testing.T) {
	for _, fault := range []struct {
		row
		begin func(*World, *Host) func()
	}{{deadPort, (*World).Unplug}, {filteredPort, (*World).FilterVIPs}} {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			w.expect(fault.row, failover)
			enableProbes(w)
			holder := w.Holder("g1")
			w.CutPath(holder, w.Hosts(holder)[0])
			w.Sleep(10 * time.Second)
			fault.begin(w, holder)
			w.awaitTakeover("g1", holder, keepalivedFailover+time.Second)
		})
	}
}

// A holder that restarts while it is cut off from one peer gets no report from that peer. It still notices that its port has failed.
func TestPortFailsAfterARestartBehindACutLink(t *testing.T) {
	Play(t, threeHosts, func(w *World) {
		w.expect(deadPort, failover)
		enableProbes(w)
		_, holder, third := roles(w)
		w.CutPath(holder, third)
		restartHold(w, holder, 20*time.Second)
		holder.Stop()
		holder.Start()
		w.stays("g1", holder, 10*time.Second)
		w.Unplug(holder)
		w.awaitTakeover("g1", holder, portFailoverTime)
	})
}

// One of four hosts has a failed port, and another one dies. The holder lags behind the log, so only the holder still lists the
// dead host as missing after the failure is committed. The holder must not conclude that its own port has failed.
func TestLaggingHolderIsNotIsolated(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1}, func(w *World) {
		enableProbes(w)
		leader := w.awaitLeader()
		followers := w.Hosts(leader)
		holder, dying := followers[0], followers[1]
		mustCall(leader, api.RoleRequest{Node: holder.Name, Role: "learner"})
		w.Move("g1", holder)
		w.Unplug(leader)
		w.stays("g1", holder, 10*time.Second)
		w.BlockTCP(holder)
		dying.PowerOff()
		w.stays("g1", holder, 10*time.Second)
	})
}

// A holder whose port has failed gives its group up once, even if the holder or its successor has an outdated line of
// succession. The holder must not claim the group back before the successor has received its grants.
func TestYieldingHolderDoesNotOvertakeItsSuccessor(t *testing.T) {
	for name, fallBehind := range map[string]func(w *World, leader, holder, successor *Host){
		"the holder knows of no successor": func(w *World, leader, holder, successor *Host) {
			mustCall(leader, api.DrainRequest{Node: successor.Name, On: true})
			w.Sleep(2 * time.Second)
			w.BlockTCP(holder)
			mustCall(leader, api.DrainRequest{Node: successor.Name})
		},
		"the successor has missed two moves": func(w *World, leader, holder, successor *Host) {
			w.BlockTCP(successor)
			mustCall(leader, api.DrainRequest{Node: leader.Name})
			w.Move("g1", leader)
			w.Move("g1", holder)
			mustCall(leader, api.DrainRequest{Node: leader.Name, On: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(4) { // Random lease IDs break a tie between two claims.
				Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
					w.expect(deadPort)
					enableProbes(w)
					leader, holder, successor := roles(w)
					mustCall(leader, api.DrainRequest{Node: leader.Name, On: true})
					fallBehind(w, leader, holder, successor)
					w.Delay([]*Host{holder}, []*Host{successor}, 20*time.Millisecond)
					w.stays("g1", holder, 3*time.Second)

					announced := holder.announced.Load()
					w.Unplug(holder)
					w.awaitTakeover("g1", holder, portFailoverTime)
					if holder.announced.Load() != announced {
						w.Fail("%s has taken g1 again after it had yielded", holder.Name)
					}
					w.stays("g1", successor, 3*time.Second)
				})
			}
		})
	}
}

// The probes of a stalled holder fail because its fence has closed, which says nothing about its network. A partition before
// the stall closes the fence early, so that the failure is reported while the holder's last report is still current.
func TestStallIsNotABlackhole(t *testing.T) {
	need.Time(t)
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		enableProbes(w)
		for stall := 2500 * time.Millisecond; stall < 3500*time.Millisecond; stall += 30 * time.Millisecond {
			holder := w.Holder("g1")
			repair := w.Isolate(holder)
			w.Sleep(400 * time.Millisecond)
			resume := halt(w, holder)
			repair()
			w.Sleep(stall)
			resume()
			w.Sleep(8 * time.Second)
		}
	})
}

// A link fails briefly in three successive ticks, so that three probes in a row can begin during an outage and then find the
// holder's own address reachable. The group stays, wherever the outages fall between two probes.
func TestFlappingLinkIsNotABlackhole(t *testing.T) {
	const outage = 350 * time.Millisecond // longer than three requests, but shorter than a whole probe
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		prober := w.Hosts(holder)[0]
		for range 20 { // Each round begins 100 ms later within the probes' interval of 2 s.
			for range health.ProbeFailureThreshold {
				repair := w.CutDirection([]*Host{prober}, []*Host{holder})
				w.stays("g1", holder, outage)
				repair()
				w.stays("g1", holder, loop.Tick-outage)
			}
			w.stays("g1", holder, 5*time.Second+100*time.Millisecond)
		}
	})
}
