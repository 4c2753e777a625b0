package health

import (
	"encoding/json"
	"fmt"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// clusterOf returns a cluster of the members n0, n1 and so on, of which the first five vote.
func clusterOf(t *testing.T, members int) *state.State {
	t.Helper()
	var names []string
	for i := range members {
		names = append(names, fmt.Sprintf("n%d", i))
	}
	view := *clustertest.ClusterOf(t, names...)
	view.Voters.Names = names[:5]
	return &view
}

// Every node applies every command. If that triggered a report, each command would make all nodes report to all others.
func TestFollowingTheLogIsRoutine(t *testing.T) {
	before := Report{Applied: 7, Interfaces: map[string]string{"eth0": ""}}
	after := before
	after.Applied = 8
	clustertest.Diff(t, "routine after applying a command", true, after.isRoutine(before, 5))
	clustertest.Diff(t, "routine after reaching the voter configuration", false, after.isRoutine(before, 8))
	after.Interfaces = map[string]string{"eth0": "it is down"}
	clustertest.Diff(t, "routine after a link failure", false, after.isRoutine(before, 5))
}

// storeAt returns the empty Store of a node.
func storeAt(node string, view *state.State) *Store {
	return NewStore(node, platform.HostClock(), func() *state.State { return view })
}

// lastSeq is the sequence number of the last report from deliver.
var lastSeq uint64

// deliver passes a peer's report to r.
func deliver(t *testing.T, r *Store, from string, report Report) {
	t.Helper()
	body, err := json.Marshal(report)
	clustertest.Check(t, err)
	lastSeq++
	r.Receive(wire.Report{Node: from, Incarnation: "r-" + from, Seq: lastSeq, Body: body})
}
