package health

import (
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"

	"vipd/bond"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vip"
)

// baseOf returns what the parts of a node build on. What it broadcasts is written down.
func baseOf(node string, view *state.State) (b Base, said *broadcasts) {
	said = &broadcasts{}
	b = Base{
		Self:     state.Identity{Node: node, DataDirID: "i-" + node, Incarnation: "r-" + node},
		Clock:    machine.HostClock(),
		Log:      clustertest.Quiet(),
		Raft:     clustertest.ReplicaOf(view),
		Peers:    said,
		Counters: NewCounters(prometheus.NewRegistry()),
		Fatal:    loop.NewFatal(),
	}
	b.Reports = NewReports(b.Self, b.Clock, b.Raft)
	return b, said
}

// broadcasts are the reports that a node sent.
type broadcasts []promise.ReportMessage

func (b *broadcasts) Send(string, promise.Message) {}
func (b *broadcasts) SendTo(_ []string, m promise.Message) {
	*b = append(*b, m.(promise.ReportMessage))
}

// fakeHost has some interfaces, unless they cannot be read.
type fakeHost struct {
	machine.Addresses // for methods that no test calls
	links             map[string]vip.Interface
	err               error
}

func (h fakeHost) Interfaces() (map[string]vip.Interface, error) { return h.links, h.err }

// fakeLinks are links that stand as a test says.
type fakeLinks struct {
	health map[string]bond.Health
	status bond.Status
}

func (fakeLinks) SetUses(map[string][]netip.Addr)      {}
func (f fakeLinks) Health(name string) bond.Health     { return f.health[name] }
func (f fakeLinks) Status(string) (bond.Status, error) { return f.status, nil }
