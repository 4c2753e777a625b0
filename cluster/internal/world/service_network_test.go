package world

import (
	"context"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
)

// A holder whose port on the clients' network passes nothing is replaced, although the cluster hears it on its own network. It may
// hold groups again once the port is mended.
func TestHolderCutOffFromClients(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		mend := w.Unplug(holder)
		w.Within(4*time.Second, "a host answers that clients reach", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
		w.Sleep(10 * time.Second)
		if w.Holder("g1") == holder {
			w.Fail("%s has the group again", holder.Name)
		}
		mend()
		w.Sleep(5 * time.Second)
		w.HeldWithin(time.Second)
	})
}

// Nobody is to blame if no host hears another one: the network passes no broadcasts.
func TestNetworkWithoutBroadcasts(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		for _, h := range w.Hosts() {
			w.Unplug(h)
		}
		w.Sleep(10 * time.Second)
		if w.Holder("g1") != holder {
			w.Fail("the group was moved")
		}
	})
}

// asksClients has the members ask for the groups' addresses, as they do unless a specification says otherwise.
func enableProbes(w *World) {
	groups := groupsOf(w.setup)
	for i := range groups {
		groups[i].Probe, groups[i].Preempt = true, true
	}
	w.Command(w.Host("a"), "apply", func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.ApplyRequest{Groups: groups})
		return err
	})
	w.Sleep(15 * time.Second)
}

// A switch passes only the own address of one host, so no client reaches what that host holds. Another one takes over, and keeps the group
// until an operator says that the switch is repaired.
func TestSwitchDropsAddressAtOneHost(t *testing.T) {
	for _, hosts := range []int{2, 3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			mend := w.FilterVIPs(holder)
			w.Within(15*time.Second, "a host answers that clients reach", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
			next := w.Holder("g1")
			w.stays("g1", next, 10*time.Second)
			mend()
			w.stays("g1", next, 30*time.Second)
			w.Move("g1", holder)
			w.stays("g1", holder, 30*time.Second)
		})
	}
}

// If the switch drops the address everywhere, it is moved once and then stays.
func TestSwitchDropsAddressEverywhere(t *testing.T) {
	for _, hosts := range []int{2, 3, 5} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			for _, h := range w.Hosts() {
				w.FilterVIPs(h)
			}
			w.Within(15*time.Second, "another host tries", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
			w.stays("g1", w.Holder("g1"), 2*time.Minute)
		})
	}
}

// A member that is cut off from the clients' network accuses nobody.
func TestAskerCutOffFromClients(t *testing.T) {
	for _, hosts := range []int{2, 3} {
		Play(t, Setup{Hosts: hosts, Groups: 1}, func(w *World) {
			enableProbes(w)
			holder := w.Holder("g1")
			w.Unplug(w.Hosts(holder)[0])
			w.stays("g1", holder, time.Minute)
		})
	}
}

// pairWithWitness has two hosts on the clients' network, and a witness that is not on it.
var pairWithWitness = Setup{Hosts: 3, Groups: 1, Witness: true}

// Hellos cannot tell which of two hosts is cut off. The host that still reaches a client takes over, sooner than
// keepalived would, and the group does not return to the dead port.
func TestPairFailsOverWhenTheHoldersPortFails(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		for range 2 {
			holder := w.Holder("g1")
			repair := w.Unplug(holder)
			w.Within(3*time.Second, "the standby takes over", func() bool { h := w.Holder("g1"); return h != nil && h != holder })
			w.stays("g1", w.Holder("g1"), 2*time.Minute)
			repair()
			w.Sleep(10 * time.Second)
		}
	})
}

// The holder keeps its group if the standby's port fails, or if the whole network does.
func TestPairKeepsAHolderThatIsNotAtFault(t *testing.T) {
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
