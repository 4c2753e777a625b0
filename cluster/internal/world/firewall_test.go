package world

import (
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
)

// giveBothGroupsToOneHost moves g2 to the holder of g1, which is not the leader.
func giveBothGroupsToOneHost(w *World) (leader, holder *Host) {
	leader, holder, _ = roles(w)
	w.Move("g2", holder)
	w.Sleep(2 * time.Second)
	return leader, holder
}

// stallHandover gives both groups to one host, which then reloads its firewall for d. A move of g2 makes the daemon on that
// host wait for the reload, in a transaction that will find the fence gone. reloaded is closed at the end of the reload.
func stallHandover(w *World, d time.Duration) (holder *Host, reloaded <-chan struct{}) {
	leader, holder := giveBothGroupsToOneHost(w)
	return holder, moveDuringReload(w, leader, holder, d)
}

func moveDuringReload(w *World, leader, holder *Host, d time.Duration) (reloaded <-chan struct{}) {
	reloaded = w.inBackground(func() { holder.ReloadFirewall(d) })
	w.inBackground(func() { try(leader, api.MoveRequest{Group: "g2", Node: leader.Name}) })
	w.Sleep(100 * time.Millisecond)
	return reloaded
}

// A holder loses its lease while it waits for a firewall reload. Afterwards it must not re-add the addresses that it wanted
// before the wait, because another host serves them and no fence blocks them.
func TestLeaseEndsDuringAFirewallReload(t *testing.T) {
	for seed := range uint64(4) {
		Play(t, Setup{Hosts: 3, Groups: 2, Seed: seed + 1}, func(w *World) {
			holder, reloaded := stallHandover(w, 3*time.Second)
			repair := w.Isolate(holder)
			<-reloaded
			w.Sleep(time.Second)
			repair()
			w.Settle()
		})
	}
}

// While the handover of one group waits for a firewall reload, a holder whose lease continues serves both groups.
func TestStalledHandoverInterruptsNoGroup(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		holder, _ := stallHandover(w, 3*time.Second)
		w.stays("g2", holder, 2*time.Second)
		w.stays("g1", holder, 3*time.Second)
		w.Settle()
	})
}

// The whole cluster loses its quorum and regains it while the holder waits for a firewall reload. An address that has come back
// must stay up. If the holder added the address before restoring the fence, the new fence would cause a second outage.
func TestQuorumReturnsDuringAFirewallReload(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		leader, holder := giveBothGroupsToOneHost(w)
		groups := groupsOf(w.setup)
		groups[0].Nodes = []string{holder.Name} // Otherwise a host that regains its lease sooner may take g1, and end the outage.
		w.apply(leader, groups...)
		reloaded := moveDuringReload(w, leader, holder, 8*time.Second)
		repairHolder := w.Isolate(holder)
		repairOther := w.Isolate(w.Hosts(holder)[0])
		w.Sleep(grantExpiry)
		repairHolder()
		w.Sleep(time.Second)
		repairOther()
		<-reloaded
		w.HeldWithin(handoverTime)
		w.stays("g1", holder, time.Second)
	})
}

// A holder hands over its last group by shutting the fence, which does not wait for a firewall reload. The address must leave
// the host without waiting either, because the reload ends by deleting the fence, and a second reload delays the repair.
func TestLastGroupMovesDuringAFirewallReload(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		w.Sleep(2 * time.Second)
		reloaded := w.inBackground(func() {
			holder.ReloadFirewall(300 * time.Millisecond)
			holder.ReloadFirewall(time.Second)
		})
		w.Move("g1", leader)
		<-reloaded
		w.Settle()
	})
}

// A group moves while the fence is missing and a second reload delays its repair. The holder must keep the grant until the new
// fence blocks the address. Otherwise that fence would pass the address, or close for the other group too.
func TestMoveWhileTheFenceIsBeingRestored(t *testing.T) {
	for _, delay := range []time.Duration{300 * time.Millisecond, 2 * time.Second} {
		Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
			w.judgeOnlySafety()
			leader, holder := giveBothGroupsToOneHost(w)
			w.inBackground(func() {
				holder.ReloadFirewall(0)
				holder.ReloadFirewall(delay)
			})
			w.Sleep(10 * time.Millisecond)
			w.inBackground(func() { try(leader, api.MoveRequest{Group: "g2", Node: leader.Name}) })
			w.stays("g1", holder, delay+time.Second)
			w.Settle()
		})
	}
}

// A partition ends after the holder's fence has shut but before its lease has expired, and a firewall reload keeps the holder
// from reopening the fence. The probes that fail meanwhile say nothing about the network, so the holder keeps its group and
// does not become the last choice for it.
func TestShutFenceIsNotABlackhole(t *testing.T) {
	Play(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		w.judgeOnlySafety()
		enableProbes(w)
		holder := w.Holder("g1")
		w.stays("g1", holder, health.VerdictTime)

		reloaded := w.inBackground(func() { holder.ReloadFirewall(2 * health.VerdictTime) })
		repair := w.Isolate(holder)
		w.Within(grantExpiry, "the fence shuts", func() bool { return w.Holder("g1") == nil })
		repair()
		<-reloaded
		w.HeldWithin(handoverTime)
		w.stays("g1", holder, health.VerdictTime)
	})
}
