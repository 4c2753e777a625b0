package world

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/trust"
	"vipd/cluster/spec"
	"vipd/e2e/need"
)

// playBootstrap runs a scenario on new hosts whose node files have the same `cluster` section.
func playBootstrap(t *testing.T, s Setup, scenario func(*World)) {
	t.Helper()
	playFromScratch(t, s, func(w *World) {
		config := membership.BootstrapConfig{
			Secret:        trust.NewSecret(),
			Specification: func() (spec.Spec, error) { return spec.Spec{Groups: groupsOf(s)}.Normal(), nil },
		}
		for _, h := range w.hosts {
			config.Hosts = append(config.Hosts, h.ip)
		}
		w.bootstrap = func(context.Context) (membership.BootstrapConfig, error) { return config, nil }
		scenario(w)
	})
}

// clusters returns the IDs of all clusters that hosts belong to.
func (w *World) clusters() map[string]bool {
	ids := map[string]bool{}
	for _, h := range w.hosts {
		if status, err := call(h, api.StatusRequest{}); err == nil && status.Cluster != "" {
			ids[status.Cluster] = true
		}
	}
	return ids
}

// Hosts with the same node file create a cluster when the last of them has started, and no sooner.
func TestBootstrapWaitsForAllHosts(t *testing.T) {
	playBootstrap(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		w.Host("a").Start()
		w.Host("c").Start()
		w.Sleep(20 * time.Second)
		if ids := w.clusters(); len(ids) > 0 {
			w.Fail("a cluster was created without b: %v", ids)
		}
		w.Host("b").Start()
		w.HeldWithin(20 * time.Second)
	})
}

// A host that returns with an empty disk replaces the member of the same name.
func TestReimagedHostRejoins(t *testing.T) {
	need.Time(t)
	playBootstrap(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		for _, h := range w.hosts {
			h.Start()
		}
		w.HeldWithin(20 * time.Second)
		w.Within(settleTimeout, "all hosts vote", func() bool {
			return !slices.ContainsFunc(w.hosts, func(h *Host) bool { return role(w.Host("a"), h) != "voter" })
		})
		for _, h := range w.hosts[:2] {
			h.Wipe()
			w.Sleep(3 * time.Second)
			h.Start()
			w.Sleep(30 * time.Second)
			w.Settle()
			if ids := w.clusters(); len(ids) != 1 {
				w.Fail("got clusters %v, want one", ids)
			}
		}
	})
}

// If the cluster has lost its quorum together with a host's disk, the reimaged host reports that as the reason why it
// cannot join.
func TestReimagedHostReportsMissingQuorum(t *testing.T) {
	playBootstrap(t, Setup{Hosts: 2, Groups: 1}, func(w *World) {
		for _, h := range w.hosts {
			h.Start()
		}
		w.HeldWithin(20 * time.Second)
		h := w.Host("a")
		h.Wipe()
		h.Start()
		w.Within(time.Minute, "the status says that a quorum is missing", func() bool {
			return warns(h, condition.StartupBlocked, "only a quorum")
		})
	})
}

// Hosts never create two clusters, however they crash or lose their disks during the bootstrap.
func TestBootstrapCreatesOneCluster(t *testing.T) {
	need.Time(t)
	for seed := range uint64(5) {
		playBootstrap(t, Setup{Hosts: 3, Groups: 1, Seed: seed}, func(w *World) {
			random := rand.New(rand.NewPCG(seed, 5))
			for range 30 {
				switch h := w.hosts[random.IntN(len(w.hosts))]; {
				case h.Node() == nil:
					h.Start()
				case random.IntN(3) == 0:
					h.Kill()
				case random.IntN(3) == 0:
					h.Wipe()
				}
				w.Sleep(time.Duration(random.IntN(5000)) * time.Millisecond)
				if ids := w.clusters(); len(ids) > 1 {
					w.Fail("two clusters: %v", ids)
				}
			}
		})
	}
}
