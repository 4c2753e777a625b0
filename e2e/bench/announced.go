package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/vishvananda/netlink"
)

// announcedFaults are those of which a host learns at once. They leave the address reachable, so they count until
// another host replies.
var announcedFaults = []fault{
	{id: "process", title: "A tracked process dies", prepare: findTrackedProcess, inject: killTrackedProcess, keepsReplying: true},
	{id: "carrier", title: "A tracked interface loses its carrier", inject: pullTrackedLink, keepsReplying: true},
	{id: "file", title: "A tracked file changes", inject: writeTrackedFile, keepsReplying: true},
}

// withTracked gives the setting's machines a process, an interface and a file for its product to track.
func (s setting) withTracked() setting {
	s.product = tracking{s.product}
	return s
}

const (
	trackedProcess = "tail"
	trackedLink    = "uplink"
	trackedFile    = "/run/fault"
)

// tracking is a product whose machines have what it tracks. A reboot repairs all three.
type tracking struct{ product }

func (t tracking) start(ctx context.Context, m *machine) error {
	setUp := fmt.Sprintf("ip link add %[1]s type veth peer far; ip link set far up && ip link set %[1]s up && echo 0 >%s", trackedLink, trackedFile)
	if err := errors.Join(m.run(ctx, setUp), m.spawn(ctx, trackedProcess, "-f", "/dev/null")); err != nil {
		return err
	}
	return t.product.start(ctx, m)
}

func (t tracking) bootstrap(ctx context.Context, c *cluster) error {
	if b, ok := t.product.(bootstrapper); ok {
		return b.bootstrap(ctx, c)
	}
	return nil
}

// findTrackedProcess keeps the search for the process out of the measurement.
func findTrackedProcess(_ context.Context, _ *cluster, holder *machine) (err error) {
	holder.tracked, err = holder.processesNamed(trackedProcess)
	return err
}

func killTrackedProcess(_ context.Context, _ *cluster, holder *machine) error {
	holder.needsReboot = true
	return holder.tracked.signal(syscall.SIGKILL)
}

func pullTrackedLink(_ context.Context, _ *cluster, holder *machine) error {
	holder.needsReboot = true
	return holder.Do(func() error { return netlink.LinkSetDown(&netlink.Veth{Name: "far"}) })
}

func writeTrackedFile(_ context.Context, _ *cluster, holder *machine) error {
	holder.needsReboot = true
	return os.WriteFile(fmt.Sprintf("/proc/%d/root%s", holder.init.Load().Pid, trackedFile), []byte("1\n"), 0o644)
}
