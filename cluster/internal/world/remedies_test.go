package world

import (
	"testing"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

// These conditions are too brief for real hosts, or need a slow network. Package e2e/systemd follows the other remedies.

func TestProfileForASlowWitness(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		host, witness := w.Host("a"), w.Host("c")
		isSlow := func() bool { return warns(host, condition.WitnessSlow, witness.Name) }
		w.delayBothWays(w.Hosts(witness), []*Host{witness}, 300*time.Millisecond)
		w.Within(time.Minute, "status warns of the witness", isSlow)
		setProfile(w, host, state.WAN)
		w.Within(10*time.Second, "the warning ends", func() bool { return !isSlow() })
	})
}

func TestCatchingUpEnds(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, _, h := roles(w)
		w.delayBothWays(w.Hosts(h), []*Host{h}, 20*time.Millisecond)
		h.Kill()
		h.Start()
		isCatchingUp := func() bool { return warns(h, condition.CatchingUp, h.Name) }
		w.Within(5*time.Second, "the node says that it is catching up", isCatchingUp)
		if warns(leader, condition.CatchingUp, "") {
			w.Fail("the status on another node is incomplete too")
		}
		w.Within(5*time.Second, "the condition ends", func() bool { return !isCatchingUp() })
	})
}

func TestClosedFenceIsExplained(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		_, holder := giveBothGroupsToOneHost(w)
		reloaded := w.inBackground(func() {
			holder.ReloadFirewall(100 * time.Millisecond)
			holder.ReloadFirewall(3 * time.Second)
		})
		isClosed := func() bool { return warns(holder, condition.FenceClosed, holder.Name) }
		w.Within(3*time.Second, "status says that the fence is closed", isClosed)
		<-reloaded
		w.Within(time.Second, "the condition ends", func() bool { return !isClosed() })
	})
}
