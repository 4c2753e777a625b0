package e2e

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// disks maps each host to a separate file system for its data, so that a test can inject disk failures.
type disks map[string]string

// at returns the mount point of a node's disk.
func (d disks) at(n *harness.Node) string { return d[n.Host.Name] }

// formOnDisks creates a cluster whose nodes store their data on disks created by mount. If mount returns "", the node
// has no separate disk.
func formOnDisks(t *testing.T, nodes int, mount func(*lab.Host) string) (*scenario, disks) {
	t.Helper()
	mounts := disks{}
	c := harness.New(t, harness.Options{Nodes: nodes, DataDir: func(h *lab.Host) string {
		mounts[h.Name] = mount(h)
		if mounts[h.Name] == "" {
			return ""
		}
		return filepath.Join(mounts[h.Name], "data")
	}})
	// Cleanups run in reverse order, so this one runs before the cluster's directories are removed.
	t.Cleanup(func() {
		for _, dir := range mounts {
			if dir == "" {
				continue
			}
			if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
				t.Error(err)
			}
		}
	})
	s := newScenario(t, c)
	s.awaitHealthy()
	return s, mounts
}

// blockDisk mounts an ext4 image for a host. Unlike tmpfs, ext4 can be frozen.
func blockDisk(t *testing.T, h *lab.Host) string {
	t.Helper()
	dir := filepath.Join(h.Dir, "disk")
	image := filepath.Join(h.Dir, "disk.img")
	for _, command := range [][]string{
		{"mkdir", dir}, {"truncate", "-s", "64M", image}, {"mkfs.ext4", "-q", image}, {"mount", "-o", "loop", image, dir},
	} {
		if out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", command, err, out)
		}
	}
	return dir
}

// Logs have filled the disks of all nodes, which then restart in turn. The cluster keeps serving and accepts commands.
func TestRestartsOnFullDisks(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	s, mounts := formOnDisks(t, 3, func(h *lab.Host) string { return blockDisk(t, h) })
	s.apply(harness.Group("web", web4.String()+"/24"))
	w := s.watch(web4)
	for _, n := range s.Nodes {
		w.step("%s restarts on a full disk", n)
		s.Must(n.Terminate(s.Wait()))
		s.shell("sh", "-c", `cat /dev/zero >"$0/log"; sync -f "$0"; dd if=/dev/zero of="$0/rest" bs=1k; true`, mounts.at(n))
		s.Must(n.Start(s.Wait()))
		s.awaitHealthy()
		s.move("web", n)
		w.awaitHeld("web", n, web4)
	}
}

// shell runs a command on the machine with the lab. Exit status 1 of e2fsck means that it has repaired something.
func (s *scenario) shell(name string, args ...string) string {
	s.Helper()
	out, err := exec.CommandContext(s.Context(), name, args...).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !(name == "e2fsck" && errors.As(err, &exit) && exit.ExitCode() == 1) {
		s.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
	return strings.TrimSpace(string(out))
}
