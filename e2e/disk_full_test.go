package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// The disk of one node is full. The node may fail, but the cluster continues, and the node recovers when there is space
// again.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	const size = 24 << 20
	s, disks := formOnDisks(t, 3, func(h *lab.Host) string {
		if h.Name != "node1" {
			return ""
		}
		dir := filepath.Join(h.Dir, "disk")
		if err := errors.Join(os.MkdirAll(dir, 0o755),
			unix.Mount("small", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size))); err != nil {
			t.Fatal(err)
		}
		return dir
	})
	s.apply(web)
	n := s.Nodes[0]
	s.move("web", n)
	for _, other := range s.Nodes {
		if warnings := s.status(other).Conditions; !warnings.Has(condition.DiskNearlyFull, n.Name) {
			t.Errorf("conditions on %s = %q, want a warning about the disk", other, warnings)
		}
	}
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	at := time.Now()
	w.step("the disk of %s, which holds web, fills up", n)
	ballast := filepath.Join(disks.at(n), "ballast")
	fill(t, ballast)
	w.step("the cluster keeps accepting commands")
	for i := range 50 {
		g := harness.Group("more", fmt.Sprintf("10.9.0.%d", 110+i))
		// A command that was sent to a leader with a full disk fails with that error.
		s.Await("apply is done", func(ctx context.Context) error {
			_, err := api.Call(ctx, s.Except(n)[0].Client, api.ApplyRequest{Groups: []state.Group{web, g}, Prune: true})
			return err
		})
	}
	w.awaitServed("", web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
	if !n.Running() && !strings.Contains(n.Log(64<<10), "no space left on device") {
		t.Errorf("%s exited without logging that its disk is full", n)
	}
	w.step("disk space is freed")
	s.Must(os.Remove(ballast))
	if !n.Running() {
		s.Must(n.Restart(s.Wait()))
	}
	s.awaitHealthy()
	s.Must(s.Except(n)[1].Kill())
	w.awaitServed("", web4, web6)
	s.Must(s.AwaitGroup(s.Wait(), "more", "is held", func(g api.GroupStatus) bool { return g.Holder != "" }))
}

// fill writes until the disk is full.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<16); ; {
		if _, err := f.Write(block); errors.Is(err, unix.ENOSPC) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
