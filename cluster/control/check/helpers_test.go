package check

import (
	"context"
	"testing"

	"vipd/bond"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/vip"
)

// fakeHost has fixed interfaces, or fails to list them.
type fakeHost struct {
	links map[string]vip.Interface
	err   error
}

func (h fakeHost) Interfaces() (map[string]vip.Interface, error) { return h.links, h.err }

// fakeLinks returns the same status for every bond.
type fakeLinks struct{ status bond.Status }

func (f fakeLinks) Status(string) (bond.Status, error) { return f.status, nil }

func (fakeLinks) WatchLink(ctx context.Context, _ string, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

// hostMonitor returns a monitor of node a that may run no scripts.
func hostMonitor(view *state.State, host fakeHost, bonds fakeLinks) *Monitor {
	return NewMonitor(Options{
		Clock:          platform.HostClock(),
		Connect:        connect,
		HoldersChanged: new(loop.Topic),
		Node:           "a",
		Log:            clustertest.Quiet(),
		Replica:        clustertest.ReplicaOf(view),
		Scripts:        script.NewRunner(script.Policy{}),
		Host:           host,
		Links:          bonds,
		OnChange:       func() {},
	})
}

// startMonitor returns a monitor that can run the scripts which policy allows, until the test ends.
func startMonitor(t *testing.T, policy script.Policy) *Monitor {
	t.Helper()
	m := hostMonitor(state.New(), fakeHost{}, fakeLinks{})
	scripts := script.NewRunner(policy)
	m.opts.Scripts = scripts
	go scripts.Run(t.Context())
	t.Cleanup(m.runs.Wait)
	return m
}

// notifications returns a channel that receives when the monitor's status has changed.
func notifications(m *Monitor) <-chan struct{} {
	changed := make(chan struct{}, 1)
	m.opts.OnChange = func() { loop.Wake(changed) }
	return changed
}

var connect = platform.HostKernel(clustertest.Quiet()).Connect

func taskOf(c state.Check, run runFunc) *task {
	return &task{job: job{check: c}, clock: platform.HostClock(), run: run, turn: make(chan struct{}, 1), events: newEvents(&fileWatch{})}
}
