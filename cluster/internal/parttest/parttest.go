// Package parttest makes what the parts of a node build on, for their tests.
package parttest

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/storage"
)

// Base returns what the parts of node a build on. Nobody has reported anything.
func Base(view *state.State) health.Base {
	b := health.Base{
		Self:     state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a", Gossip: "a:1", Address: "a:2"},
		Clock:    machine.HostClock(),
		Log:      clustertest.Quiet(),
		Raft:     clustertest.ReplicaOf(view),
		Peers:    nobody{},
		Counters: health.NewCounters(prometheus.NewRegistry()),
		Fatal:    loop.NewFatal(),
	}
	b.Reports = health.NewReports(b.Self, b.Clock, b.Raft)
	b.Reports.Resume(nil)
	return b
}

// nobody are the peers of a node that reaches none.
type nobody struct{}

func (nobody) Send(string, promise.Message)     {}
func (nobody) SendTo([]string, promise.Message) {}

// Hear has a node report something, by its process r-NODE.
func Hear(t testing.TB, b health.Base, node string, report health.Report) {
	t.Helper()
	run := "r-" + node
	report.Disk.Incarnation = run
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	b.Reports.Receive(promise.ReportMessage{Node: node, Incarnation: run, Seq: uint64(time.Now().UnixNano()), Body: body})
}

// Healthy is Base where all running nodes but c have reported that they are well.
func Healthy(t testing.TB, view *state.State) health.Base {
	t.Helper()
	b := Base(view)
	for node := range view.Running() {
		if node != "c" {
			Hear(t, b, node, health.Report{Interfaces: map[string]string{"eth0": ""}})
		}
	}
	return b
}

// Memory is a machine.Memory for tests.
type Memory struct{ Data []byte }

// Load implements machine.Memory.
func (m *Memory) Load() ([]byte, error) { return m.Data, nil }

// Save implements machine.Memory.
func (m *Memory) Save(data []byte) error { m.Data = data; return nil }

// Ceiling is a lease.Disk for tests.
type Ceiling struct {
	Longest time.Duration
	Last    storage.Answered
	Opens   uint64
}

// Opened implements lease.Disk.
func (c *Ceiling) Opened() uint64 { return c.Opens }

// Answered implements lease.Disk.
func (c *Ceiling) Answered() storage.Answered { return c.Last }

// SetAnswered implements lease.Disk.
func (c *Ceiling) SetAnswered(now storage.Answered) { c.Last = now }

// Lease implements lease.Disk.
func (c *Ceiling) Lease() time.Duration { return c.Longest }

// Set implements lease.Disk.
func (c *Ceiling) Set(lease time.Duration) error { c.Longest = lease; return nil }
