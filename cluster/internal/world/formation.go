package world

import (
	"sync"
	"testing"

	"vipd/cluster/api"
)

var (
	formedMu sync.Mutex
	images   = map[Setup][]image{}
)

// formedDisks returns the disks of a cluster that was formed and then stopped. The result is cached for each setup.
func formedDisks(t *testing.T, s Setup) []image {
	t.Helper()
	s.Seed = 0
	s.WithoutStatus = false
	s.WithAdversary = false
	formedMu.Lock()
	defer formedMu.Unlock()
	if images[s] != nil {
		return images[s]
	}
	images[s] = disksAfter(t, s, (*World).form)
	return images[s]
}

// disksAfter runs a scenario on new hosts, stops them, and returns their disks.
func disksAfter(t *testing.T, s Setup, scenario func(*World)) []image {
	t.Helper()
	w := simulate(t, s, scenario)
	if len(w.failures) > 0 {
		t.Fatalf("form a cluster: %v\n%s\nto repeat this run: %s", w.failures, w.journal, labelWithReplay(t.Name(), *seedFlag))
	}
	return w.finalDisks
}

// form creates a cluster with its groups on the first host and joins all others, as an operator would.
func (w *World) form() {
	w.initCluster(w.hosts[0])
	for _, h := range w.hosts[1:] {
		w.join(w.hosts[0], h)
	}
}

func (w *World) initCluster(first *Host) {
	first.Start()
	mustCall(first, api.InitRequest{})
	mustCall(first, w.setup.specification())
	w.Settle()
}

func (w *World) join(member, joining *Host) {
	joining.Start()
	w.joinWith(joining, w.token(member))
}
