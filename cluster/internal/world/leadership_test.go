package world

import (
	"context"
	"fmt"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// A leader cannot assign groups to a host that it is partitioned from, so it transfers leadership to a voter that
// reaches all hosts.
func TestLeadershipMovesToBestConnectedVoter(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.CutPath(leader, holder)
		w.Within(5*time.Second, "the third host leads", func() bool { return w.Leader() == third })
		w.Settle()
	})
}

// The same happens if only one direction fails. The status names the fault, and groups can move to the affected host.
func TestOneWayPartitionOfTheLeader(t *testing.T) {
	for _, toLeader := range []bool{false, true} {
		t.Run(fmt.Sprintf("towards the leader %v", toLeader), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				leader, holder, affected := roles(w)
				from, to := leader, affected
				if toLeader {
					from, to = to, from
				}
				repair := w.CutDirection([]*Host{from}, []*Host{to})
				w.Within(2*time.Second, "the third host leads", func() bool { return w.Leader() == holder })
				isReported := func() bool {
					return warns(holder, condition.UDPBlocked,
						to.Name+" is not receiving UDP packets: none arrive from "+from.Name)
				}
				w.Within(5*time.Second, "the status reports the fault", isReported)
				w.Move("g1", affected)
				w.stays("g1", affected, time.Second)
				repair()
				w.Within(settleTimeout, "the warning ends", func() bool { return !isReported() })
			})
		})
	}
}

// The leader's firewall starts to drop new connections. Daemons that restart cannot register with it, so it steps down.
func TestLeaderBehindFirewall(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, third := roles(w)
		w.BlockNewConnections(leader)
		for _, h := range []*Host{holder, third} {
			crashAndRestart(h)
			w.Within(10*time.Second, h.Name+" has a lease again", func() bool { return hasLease(h) })
		}
		w.Within(30*time.Second, "another host leads", func() bool {
			next := w.Leader()
			return next != nil && next != leader
		})
	})
}

// As above, but the other hosts have rebooted. They grant no leases before they are registered, so all groups are down
// until the leader steps down.
func TestLeaderBehindFirewallAfterReboots(t *testing.T) {
	for name, shutDown := range map[string]func(*Host){"shutdown": (*Host).Stop, "power loss": func(*Host) {}} {
		t.Run(name, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				w.judgeOnlySafety()
				leader, holder, third := roles(w)
				shutDown(holder)
				holder.PowerOff()
				third.PowerOff()
				w.BlockNewConnections(leader)
				w.Sleep(5 * time.Second)
				holder.Start()
				w.Within(settleTimeout, "the host behind the firewall is elected", func() bool {
					return w.Leader() == leader
				})
				third.Start()
				w.Settle()
			})
		})
	}
}

// After a power failure, one host boots long before the next. Its attempts to register have backed off by then, but the
// election ends that backoff.
func TestEarlyHostRegistersAfterElection(t *testing.T) {
	need.Time(t)
	for delay := 40 * time.Second; delay < 47*time.Second; delay += 2 * time.Second {
		// With a snapshot on its disk, the early host knows that it is a member.
		Play(t, Setup{Hosts: 3, Groups: 1, LogBytes: 1000}, func(w *World) {
			for _, h := range w.hosts {
				w.Move("g1", h)
			}
			w.Sleep(5 * time.Second)
			for _, h := range w.hosts {
				h.PowerOff()
			}
			w.Host("a").Start()
			w.Sleep(delay)
			w.Host("b").Start()
			w.awaitLeader()
			w.HeldWithin(time.Second + state.LAN.Lease)
		})
	}
}

// Only one voter has the newest entry, so only that voter can be elected. Its first campaign is rejected if the other
// voter is still waiting for the leader, and Raft campaigns again only after the election timeout.
func TestOnlyElectableVoterCampaignsAgain(t *testing.T) {
	need.Time(t)
	for seed := range uint64(10) {
		Play(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			leader, lagging, _ := roles(w)
			w.CutPath(leader, lagging)
			w.inBackground(func() { try(leader, api.PauseRequest{On: true}) })
			w.Sleep(20 * time.Millisecond)
			leader.PowerOff()
			// Both voters give up on the leader within 3 s, and the next campaign follows within 4 s.
			w.Within(8*time.Second, "another host leads", func() bool { return w.Leader() != nil })
		})
	}
}

// A voter that receives nothing still renews its lease. Offering it the leadership would block all commits for seconds.
func TestStoppingLeaderPassesOverADeafVoter(t *testing.T) {
	for i := range 2 {
		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
			leader := w.awaitLeader()
			deaf := w.Hosts(leader)[i]
			w.CutDirection(w.Hosts(deaf), []*Host{deaf})
			w.Sleep(1500 * time.Millisecond)
			start := time.Now()
			leader.Stop()
			if took := time.Since(start); took > time.Second {
				w.Fail("%s took %v to stop", leader.Name, took)
			}
		})
	}
}

// Raft refuses commands during a leadership transfer. An operator's command waits for the transfer to end instead of failing. If
// a follower forwards the command, the leader must not answer the retries with its first refusal.
func TestCommandDuringALeadershipTransfer(t *testing.T) {
	for name, isForwarded := range map[string]bool{"on the leader": false, "on a follower": true} {
		t.Run(name, func(t *testing.T) {
			Play(t, threeHosts, func(w *World) {
				leader := w.awaitLeader()
				followers := w.Hosts(leader)
				caller := leader
				if isForwarded {
					caller = followers[1]
				}
				stallTransfer(w, leader, followers[0])
				mustCall(caller, api.PauseRequest{On: true})
			})
		})
	}
}

// The kernel of a hung voter accepts the request to take over, but no response follows. The leader must not wait for one
// beyond the transfer's timeout of 2 s. When the voter resumes, its late campaign must interrupt no group.
func TestTransferToAHungVoterEndsOnTime(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, target := roles(w)
		w.Sleep(2 * time.Second) // Raft sends the request only to a voter that has the whole log.
		stallTransfer(w, leader, target)
		w.inBackground(func() { try(leader, api.MoveRequest{Group: "g1", Node: leader.Name}) })
		w.Within(2*time.Second+handoverTime, "g1 has moved", func() bool { return w.Holder("g1") == leader })
		target.Continue()
		w.stays("g1", leader, 5*time.Second)
		w.Rejoined()
	})
}

// A voter that receives nothing at all reports no broken path, so it can appear to be the best connected one. Choosing that
// voter must not delay any move.
func TestTransferToADeafVoterDelaysNoMove(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, deaf := roles(w)
		w.CutDirection(w.Hosts(deaf), []*Host{deaf})
		w.Sleep(1500 * time.Millisecond)
		beginTransfer(w, leader, deaf)
		w.inBackground(func() { try(leader, api.MoveRequest{Group: "g1", Node: leader.Name}) })
		w.Within(handoverTime, "g1 has moved", func() bool { return w.Holder("g1") == leader })
	})
}

// One host is down, and vipd restarts on the other, so the witness becomes the leader. The witness tries to transfer leadership
// back while the restarted host still waits for the dead host's response and is not allowed to campaign. The cluster must keep
// accepting commands, and the host must become the leader later.
func TestHostRestartsWhileTheOtherIsDown(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		witness := w.Host("c")
		host := w.awaitLeader(witness)
		w.Move("g1", host)
		w.Hosts(host, witness)[0].PowerOff()
		w.Sleep(5 * time.Second)
		host.Stop()
		host.Start()
		w.Within(time.Second, "the host has a lease again", func() bool { return hasLease(host) })
		for end := time.Now().Add(5 * time.Second); time.Now().Before(end); w.Sleep(100 * time.Millisecond) {
			start := time.Now()
			mustCall(host, api.PauseRequest{On: false})
			if took := time.Since(start); took > time.Second {
				w.Fail("a command took %v", took)
			}
		}
		w.Within(settleTimeout, "the host leads again", func() bool { return w.Leader() == host })
		w.stays("g1", host, time.Second)
	})
}

// beginTransfer makes the leader offer its leadership to target. ended is closed when the transfer has succeeded or failed.
func beginTransfer(w *World, leader, target *Host) (ended <-chan struct{}) {
	ended = w.inBackground(func() { _ = leader.Node().RunningMember().Raft.Transfer(context.Background(), target.Name) })
	w.Sleep(10 * time.Millisecond)
	return ended
}

// stallTransfer halts target and begins a transfer to that voter, which then lasts until its timeout.
func stallTransfer(w *World, leader, target *Host) {
	target.Halt()
	ended := beginTransfer(w, leader, target)
	if loop.Woken(ended) {
		w.Fail("the transfer to %s ended at once", target.Name)
	}
}
