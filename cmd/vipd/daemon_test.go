package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/trust"
	"vipd/e2e/need"
	"vipd/e2e/poll"
	"vipd/storage"
)

// asDaemon makes this test's program run as vipd.
const asDaemon = "VIPD_TEST_AS_DAEMON"

func TestMain(m *testing.M) {
	if os.Getenv(asDaemon) != "" {
		main()
	}
	os.Exit(m.Run())
}

// waitTimeout is the time that a loaded machine may need for something that usually takes milliseconds.
const waitTimeout = 20 * time.Second

// testDaemon is a process of vipd with its own directory.
type testDaemon struct {
	*exec.Cmd
	dir    string
	client *api.Client
}

// newDaemon returns a daemon with a node file. It is not started yet.
func newDaemon(t *testing.T, config string) *testDaemon {
	t.Helper()
	dir := t.TempDir()
	d := &testDaemon{dir: dir, client: api.NewClient(dir+"/sock", func(string) {})}
	config = "data_dir: " + dir + "/data\nsocket: " + dir + "/sock\nrealtime: false\n" + config
	path := filepath.Join(dir, "vipd.yaml")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	d.Cmd = exec.Command(program, "--config", path)
	d.Env = append(os.Environ(), asDaemon+"=1")
	return d
}

// start runs the daemon until the test ends. It returns when the daemon responds.
func (d *testDaemon) start(t *testing.T) {
	t.Helper()
	if err := d.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = d.Process.Signal(syscall.SIGTERM) // It may have exited already.
		_ = d.Wait()                          // The exit status depends on the test.
	})
	d.await(t, "the daemon responds", func(api.Status) bool { return true })
}

// await waits until the daemon's status fulfils a condition.
func (d *testDaemon) await(t *testing.T, what string, holds func(api.Status) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	poll.Within(t, waitTimeout, what, func() bool {
		status, err := api.Call(ctx, d.client, api.StatusRequest{})
		return err == nil && holds(status)
	})
}

// The program that reads the log through a pipe may exit (`vipd 2>&1 | logger`). The daemon continues.
func TestDaemonSurvivesItsLogReader(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	d := newDaemon(t, "node: n1\nlisten: 127.0.0.1\n")
	d.Stdout = write
	d.Stderr = write
	d.start(t)
	write.Close()
	read.Close()
	for range 3 { // each writes a line
		if _, err := api.Call(t.Context(), d.client, api.ReloadRequest{}); err != nil {
			t.Fatalf("reload after the reader of the log has ended: %v", err)
		}
	}
	if err := d.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := d.Wait(); err != nil {
		t.Errorf("the daemon did not end cleanly: %v", err)
	}
}

// The settings that follow from the command line or from `witness: true` are not changes of the node file.
func TestReloadOfWitnessChangesNothing(t *testing.T) {
	d := newDaemon(t, "node: n1\nlisten: 127.0.0.1\nwitness: true\n")
	d.Args = append(d.Args, "--advertise", "127.0.0.1")
	d.start(t)
	result, err := api.Call(t.Context(), d.client, api.ReloadRequest{})
	if err != nil || len(result.Changes) > 0 {
		t.Errorf("reload = %+v, %v; want no changes", result.Changes, err)
	}
}

// If a host was renamed and its node file contains no name, the node keeps its old name.
func TestHostRenamed(t *testing.T) {
	d := newDaemon(t, "listen: 127.0.0.1\n")
	data, err := storage.Open(d.dir + "/data")
	if err != nil {
		t.Fatal(err)
	}
	// The cluster has continued without this node, so the daemon opens no ports.
	id := storage.Identity{Node: "before", ClusterID: "c", Secret: make([]byte, 32), Superseded: "c.2"}
	if err := errors.Join(data.SaveIdentity(id), data.Close()); err != nil {
		t.Fatal(err)
	}
	d.start(t)
	d.await(t, "the node has its stored name", func(s api.Status) bool { return s.Node == "before" })
}

// A member that needs more room to start than it has reserved waits, reports that, and then continues. Here it has to
// create a directory on a file system without free inodes.
func TestDiskFullAtStart(t *testing.T) {
	need.Root(t)
	d := newDaemon(t, "node: n1\nlisten: 10.0.0.1\n")
	disk := d.dir + "/data"
	if err := errors.Join(os.Mkdir(disk, 0o700), syscall.Mount("none", disk, "tmpfs", 0, "size=32m,nr_inodes=64")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(disk, 0); err != nil {
			t.Error(err)
		}
	})
	data, err := storage.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	id := storage.Identity{Node: "n1", ClusterID: "c", Secret: trust.NewSecret().Bytes()}
	stores, err := data.OpenRaft(consensus.Logger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(stores.Close(), data.SaveIdentity(id), data.Close(), os.Remove(disk+"/raft/snapshots")); err != nil {
		t.Fatal(err)
	}
	for name := disk + "/fill"; err == nil; name += "/fill" {
		err = os.Mkdir(name, 0o700)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
	// Use a separate network namespace, because a member creates packet filters.
	program, err := exec.LookPath("unshare")
	if err != nil {
		t.Fatal(err)
	}
	d.Args = append([]string{"unshare", "--net", d.Path}, d.Args[1:]...)
	d.Path = program
	d.start(t)
	waits := func(s api.Status) bool {
		blocked, _ := s.Conditions.Find(condition.StartupBlocked, s.Node)
		return strings.Contains(blocked.Detail, "room on the disk")
	}
	d.await(t, "the daemon waits for disk space", func(s api.Status) bool { return s.Cluster == "c" && waits(s) })
	if _, err := api.Call(t.Context(), d.client, api.LeaveRequest{Force: true}); err == nil {
		t.Error("leave succeeded although the disk is full")
	}
	if err := os.RemoveAll(disk + "/fill"); err != nil {
		t.Fatal(err)
	}
	d.await(t, "the daemon continues", func(s api.Status) bool { return s.Cluster == "c" && !waits(s) })
}
