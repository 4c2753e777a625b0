package world

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/membership"
	"vipd/cluster/spec"
	"vipd/cluster/trust"
)

// byFile plays a scenario with new hosts whose node files have the same `cluster` section.
func playBootstrap(t *testing.T, s Setup, scenario func(*World)) {
	t.Helper()
	root := tempDir(t)
	defer os.RemoveAll(root)
	var w *World
	synctest.Test(t, func(*testing.T) {
		w = newWorld(s, root)
		defer w.end()
		c := membership.BootstrapConfig{Secret: trust.NewSecret(), Specification: func() (spec.Spec, error) { return spec.Spec{Groups: groupsOf(s)}.Normal(), nil }}
		for _, h := range w.hosts {
			c.Hosts = append(c.Hosts, h.ip)
		}
		w.bootstrap = func(context.Context) (membership.BootstrapConfig, error) { return c, nil }
		w.attempt(func() { scenario(w) })
	})
	w.report(t)
}

// clusters returns the IDs of all clusters that hosts belong to.
func (w *World) clusters() map[string]bool {
	ids := map[string]bool{}
	for _, h := range w.hosts {
		if node := h.Node(); node != nil {
			if s, err := api.Call(context.Background(), node, api.StatusRequest{}); err == nil && s.Cluster != "" {
				ids[s.Cluster] = true
			}
		}
	}
	return ids
}

// Hosts with the same node file found one cluster when the last of them is there, and no sooner.
func TestFoundedWhenAllAreThere(t *testing.T) {
	playBootstrap(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.Host("a").Start()
		w.Host("c").Start()
		w.Sleep(20 * time.Second)
		if ids := w.clusters(); len(ids) > 0 {
			w.Fail("founded without b: %v", ids)
		}
		w.Host("b").Start()
		w.HeldWithin(20 * time.Second)
	})
}

// A host that comes back with an empty disk takes the place of its former self.
func TestReimagedHostTakesItsPlace(t *testing.T) {
	playBootstrap(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, h := range w.hosts {
			h.Start()
		}
		w.HeldWithin(20 * time.Second)
		w.Within(settleTimeout, "all vote", func() bool {
			return !slices.ContainsFunc(w.hosts, func(h *Host) bool { return role(w.Host("a"), h) != "voter" })
		})
		for _, name := range []string{"a", "b"} {
			h := w.Host(name)
			h.Wipe()
			w.Sleep(3 * time.Second)
			h.Start()
			w.Sleep(30 * time.Second)
			w.Settle()
			if ids := w.clusters(); len(ids) != 1 {
				w.Fail("clusters: %v", ids)
			}
		}
	})
}

// If a host lost its disk, and the cluster its majority by that, the host says so, and not that its former instance is still
// alive.
func TestReimagedWithoutMajority(t *testing.T) {
	playBootstrap(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		for _, h := range w.hosts {
			h.Start()
		}
		w.HeldWithin(20 * time.Second)
		w.Settle()
		h := w.Host("a")
		h.Wipe()
		h.Start()
		w.Within(time.Minute, "the status says that a quorum is missing", func() bool {
			return warns(h, condition.StartupBlocked, "only a quorum")
		})
	})
}

// Whatever happens to the hosts meanwhile, they found one cluster.
func TestFoundedOnceInAnyOrder(t *testing.T) {
	for seed := range uint64(5) {
		playBootstrap(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			chance := rand.New(rand.NewPCG(seed, 5))
			for range 30 {
				h := w.hosts[chance.IntN(len(w.hosts))]
				switch on := h.Node() != nil; {
				case !on:
					h.Start()
				case chance.IntN(3) == 0:
					h.Kill()
				case chance.IntN(3) == 0:
					h.Wipe()
				}
				w.Sleep(time.Duration(chance.IntN(5000)) * time.Millisecond)
				if ids := w.clusters(); len(ids) > 1 {
					w.Fail("two clusters: %v", ids)
				}
			}
		})
	}
}
