package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// A file system turns read-only after an error, as ext4 does on most systems. The node reports that, keeps its lease
// and its group, and returns to normal after the repair.
func TestDiskReadOnly(t *testing.T) {
	t.Parallel()
	s, disks := formOnDisks(t, 3, func(h *lab.Host) string {
		if h.Name != "node1" {
			return ""
		}
		return blockDisk(t, h)
	})
	s.apply(web)
	n := s.Nodes[0]
	s.move("web", n)
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	at := time.Now()
	w.step("the file system of %s, which holds web, becomes read-only", n)
	device := s.shell("findmnt", "-no", "SOURCE", disks.at(n))
	s.shell("mount", "-o", "remount,errors=remount-ro", disks.at(n))
	s.Must(os.WriteFile("/sys/fs/ext4/"+filepath.Base(device)+"/trigger_fs_error", []byte("1"), 0o200))
	w.step("the cluster keeps accepting commands")
	s.Await("apply is done", func(ctx context.Context) error {
		_, err := api.Call(ctx, s.Except(n)[0].Client,
			api.ApplyRequest{Groups: []state.Group{web, harness.Group("more", "10.9.0.110")}})
		return err
	})
	w.awaitHeld("web", n, web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
	s.Await(n.Name+" keeps its lease and reports the failed disk", func(ctx context.Context) error {
		status, err := n.Status(ctx)
		if err == nil && (!status.Quorum || !harness.HasCondition(status, condition.DiskFailed, "is read-only")) {
			return fmt.Errorf("quorum %t, conditions %v", status.Quorum, status.Conditions)
		}
		return err
	})
	s.Must(n.Kill())
	w.step("a repaired copy of the file system is mounted")
	image := filepath.Join(n.Host.Dir, "repaired.img")
	s.shell("cp", "--sparse=always", filepath.Join(n.Host.Dir, "disk.img"), image)
	s.shell("e2fsck", "-fp", image)
	s.shell("mount", "-o", "loop", image, disks.at(n))
	s.Cleanup(func() { s.Must(unix.Unmount(disks.at(n), unix.MNT_DETACH)) })
	s.Must(n.Restart(s.Wait()))
	s.awaitHealthy()
}
