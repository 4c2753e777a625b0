package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
)

// announcedFaults are those of which a host learns at once. The first three leave the address reachable, so they count until
// another host replies.
var announcedFaults = []fault{
	{id: "process", title: "A tracked process dies", prepare: findTrackedProcess, inject: killTrackedProcess, killsService: true},
	{id: "carrier", title: "A tracked interface loses its carrier", inject: pullTrackedLink, killsService: true},
	{id: "file", title: "A tracked file changes", inject: writeTrackedFile, killsService: true},
	daemonCrash,
	partitionedHolder,
}

// announcedSettings returns the products that track a process, an interface and a file.
func announcedSettings(bin string) []setting {
	const window = 3 * time.Second
	return []setting{
		{id: "vipd:tracking", product: tracking{vipd{bin: bin, tracks: true}}, window: window},
		{id: "vipd:tracking-100", product: tracking{vipd{bin: bin, tracks: true, addresses: 400}}, window: window},
		{id: "keepalived:tracking", product: tracking{keepalived{advert: 100 * time.Millisecond, tracks: true}}, window: window},
	}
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
	return t.product.(bootstrapper).bootstrap(ctx, c)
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
