package health

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// A report that exceeded a datagram would never arrive, and the leader would decide on a stale one.
func TestReportAboutAThousandGroupsFits(t *testing.T) {
	a := Report{Incarnation: "r", Holds: map[string]uint64{}, GroupProblems: map[string]string{}}
	for i := range 1000 {
		group := fmt.Sprintf("the-service-of-a-customer-with-a-rather-long-name-%d", i)
		a.Holds[group] = uint64(i)
		a.GroupProblems[group] = "it cannot run VRRP: " + strings.Repeat("for a reason ", 15)
	}
	message := wire.Report{Node: "n1", Incarnation: "r", Seq: 1, Body: a.encode()}
	if size := len(wire.Marshal(message)); size > wire.MaxDatagram {
		t.Errorf("the datagram has %d bytes, want at most %d", size, wire.MaxDatagram)
	}
	view := clusterOf(t, 5)
	r := NewStore("n0", platform.HostClock(), func() *state.State { return view })
	r.Receive(message)
	got := r.Cluster().Report("n1")
	clustertest.Diff(t, "received report", a, got)
}

func TestReportOfThousandsOfAddressesInUseFits(t *testing.T) {
	a := Report{InUse: map[string]string{}}
	for i := range 16000 {
		a.InUse[fmt.Sprintf("10.0.%d.%d", i/256, i%256)] = fmt.Sprintf("%012x", rand.Int64N(1<<48))
	}
	if size := len(a.encode()); size > maxPlain {
		t.Errorf("the report has %d bytes, want at most %d", size, maxPlain)
	}
}
