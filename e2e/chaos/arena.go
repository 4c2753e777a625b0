package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/spec"
	"vipd/cluster/state"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

const (
	nodeCount = 5
	// diskSize is the size of a node's file system. It is small enough to fill quickly, but has room for a Raft log at its
	// limit of 16 MiB and for two snapshots.
	diskSize = 64 << 20
	// sharedID is the VRRP router ID that the cluster shares with the keepalived peers.
	sharedID = 51
)

// arena holds the cluster, the keepalived peers and the observers of one run.
type arena struct {
	*harness.Cluster
	began      time.Time
	peers      []*peer
	disks      map[string]string // mount point of each node's file system, by node name
	supervisor *supervisor
	watch      *watcher
	out        io.Writer

	memberships memberships
	releases    releases

	mu     sync.Mutex
	notes  []string
	leader *harness.Node // the node that the current fault against the leader hit
}

// The watched addresses. The clients' specifications move the last one between groups, or omit it.
var (
	web4     = netip.MustParseAddr("10.9.0.50")
	web6     = netip.MustParseAddr("fd09::50:1")
	db4      = netip.MustParseAddr("10.9.0.51")
	shared4  = netip.MustParseAddr("10.9.0.52")
	roaming4 = netip.MustParseAddr("10.9.0.53")
	watched  = []netip.Addr{web4, web6, db4, shared4, roaming4}
)

// build creates the cluster, the peers and the probe. The caller must close the arena, even after an error.
func build(ctx context.Context, upgrade bool, out io.Writer) (*arena, error) {
	a := &arena{disks: map[string]string{}, out: out, began: time.Now()}
	a.releases.upgrade = upgrade
	if upgrade {
		if _, err := harness.NextBinaries(ctx); err != nil {
			return a, err
		}
	}
	c, err := harness.Create(ctx, harness.Options{Nodes: nodeCount, Profile: "fast", DataDir: a.mountDisk})
	if err != nil {
		return a, err
	}
	a.Cluster = c
	for i, priority := range []int{90, 60} {
		h, err := a.Lab.AddHost(fmt.Sprintf("legacy%d", i+1))
		if err != nil {
			return a, err
		}
		a.peers = append(a.peers, &peer{host: h, priority: priority})
	}
	if err := a.AwaitHealthy(ctx); err != nil {
		return a, err
	}
	if _, err := a.Apply(ctx, specification(0)...); err != nil {
		return a, fmt.Errorf("apply: %w", err)
	}
	for _, p := range a.peers {
		if err := p.start(); err != nil {
			return a, err
		}
	}
	a.began = time.Now()
	a.supervisor = supervise(a)
	a.watch, err = startWatcher(a)
	return a, err
}

// mountDisk mounts a small file system for a host's data directory and returns its path.
func (a *arena) mountDisk(h *lab.Host) string {
	dir := filepath.Join(h.Dir, "disk")
	size := fmt.Sprintf("size=%d", diskSize)
	if err := errors.Join(os.MkdirAll(dir, 0o755), unix.Mount("chaos", dir, "tmpfs", 0, size)); err != nil {
		a.note("%s has no separate disk: %v", h, err)
		return ""
	}
	a.disks[h.Name] = dir
	return filepath.Join(dir, "data")
}

// close stops the observers and removes the lab.
func (a *arena) close() error {
	var errs []error
	if a.supervisor != nil {
		a.supervisor.end()
	}
	if a.watch != nil {
		errs = append(errs, a.watch.end())
	}
	for _, dir := range a.disks {
		errs = append(errs, unix.Unmount(dir, unix.MNT_DETACH))
	}
	if a.Cluster != nil {
		errs = append(errs, a.Cluster.Close())
	}
	return errors.Join(errs...)
}

// since returns the time since the run began.
func (a *arena) since() time.Duration { return time.Since(a.began) }

// printf prints a progress message.
func (a *arena) printf(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fmt.Fprintf(a.out, "%8.1f s  %s\n", a.since().Seconds(), fmt.Sprintf(format, args...))
}

// note adds a remark to the report.
func (a *arena) note(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if text := fmt.Sprintf(format, args...); !slices.Contains(a.notes, text) {
		a.notes = append(a.notes, text)
	}
}

func (a *arena) cast() Cast {
	cast := Cast{Groups: []string{"web", "db", "shared"}, Upgrade: a.releases.upgrade}
	for i := range nodeCount {
		cast.Nodes = append(cast.Nodes, fmt.Sprintf("node%d", i+1))
	}
	for _, p := range a.peers {
		cast.Peers = append(cast.Peers, p.host.Name)
	}
	return cast
}

func (a *arena) peer(name string) *peer {
	i := slices.IndexFunc(a.peers, func(p *peer) bool { return p.host.Name == name })
	return a.peers[i]
}

// specification encodes a client's register value as a specification. The value is stored as the priority of a node that
// does not exist, and also decides which group, if any, has the roaming address.
func specification(value int) []state.Group {
	shared := harness.Group("shared", shared4.String())
	shared.VRRP = &state.VRRP{RouterID: sharedID, Version: 3, AdvertInt: 200 * time.Millisecond}
	db := harness.Group("db", db4.String())
	db.Priorities = map[string]int{"node2": 150, "node3": 140}
	register := harness.Group("register", "10.9.0.59")
	register.Priorities = map[string]int{valueName(value): spec.DefaultPriority}
	groups := []state.Group{harness.Group("web", web4.String(), web6.String()), db, shared, register}
	switch value % 5 {
	case 0, 1:
		groups = append(groups, harness.Group("one", roaming4.String()))
	case 2, 3:
		groups = append(groups, harness.Group("other", roaming4.String()))
	}
	return groups
}

func valueName(value int) string { return fmt.Sprintf("value-%d", value) }

// valueOf decodes what [specification] wrote. ok is false for any other specification.
func valueOf(groups []state.Group) (value int, ok bool) {
	for _, g := range groups {
		for name := range g.Priorities {
			if n, err := fmt.Sscanf(name, "value-%d", &value); g.Name == "register" && n == 1 && err == nil {
				return value, true
			}
		}
	}
	return 0, false
}

func (a *arena) probeOptions() probe.Options {
	o := a.ProbeOptions(watched...)
	o.MaxRate = 4000 // The hosts that reply share this machine's CPUs.
	// A preferred node that lost its lease can regain a group about 20 ms later. That must not count as split brain.
	o.Window = 12 * time.Millisecond
	o.Threshold = 100 * time.Millisecond
	return o
}
