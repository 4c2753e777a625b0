package world

import (
	"context"
	"os"
	"sync"
	"testing"
	"testing/synctest"

	"vipd/cluster/api"
)

// directory creates a directory in memory if possible, because the world determines the speed of disks.
func tempDir(t *testing.T) string {
	root, err := os.MkdirTemp("/dev/shm", "vipd-world-")
	if err != nil {
		return t.TempDir()
	}
	return root
}

var (
	formedMu sync.Mutex
	images   = map[Setup][]image{}
)

// formed returns the disks of a cluster that was created and stopped. They are created only once for each setup.
func formedDisks(t *testing.T, s Setup) []image {
	t.Helper()
	s.Seed = 0
	formedMu.Lock()
	defer formedMu.Unlock()
	if images[s] != nil {
		return images[s]
	}
	images[s] = disksAfter(t, s, (*World).form)
	return images[s]
}

// left returns the disks of hosts that were stopped after a scenario.
func disksAfter(t *testing.T, s Setup, scenario func(*World)) (disks []image) {
	t.Helper()
	root := tempDir(t)
	defer os.RemoveAll(root)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(s, root)
		w.attempt(func() { scenario(w) })
		w.end()
		if len(w.failures) > 0 {
			t.Fatalf("form a cluster: %v\n%s", w.failures, w.journal)
		}
		for _, h := range w.hosts {
			disks = append(disks, h.disk.image())
		}
	})
	return disks
}

// form creates a cluster with its groups and adds all other hosts, in the same way as vipctl.
func (w *World) form() {
	w.initCluster(w.hosts[0])
	for _, h := range w.hosts[1:] {
		w.join(w.hosts[0], h)
	}
}

func (w *World) initCluster(first *Host) {
	ctx := context.Background()
	first.Start()
	if _, err := api.Call(ctx, first.Node(), api.InitRequest{}); err != nil {
		w.Fail("init: %v", err)
	}
	if _, err := api.Call(ctx, first.Node(), api.ApplyRequest{Groups: groupsOf(w.setup)}); err != nil {
		w.Fail("apply: %v", err)
	}
	w.Settle()
}

func (w *World) join(member, joining *Host) {
	ctx := context.Background()
	joining.Start()
	token, err := api.Call(ctx, member.Node(), api.TokenRequest{})
	if err == nil {
		_, err = api.Call(ctx, joining.Node(), api.JoinRequest{Token: token.Token})
	}
	if err != nil {
		w.Fail("%s joins: %v", joining.Name, err)
	}
}
