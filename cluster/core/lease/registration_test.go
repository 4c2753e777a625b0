package lease

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

// registeredLease is a lease whose state a test sets.
type registeredLease struct {
	status   VoterStatus
	hasLease bool
	extended bool
	granted  time.Duration
}

func (l *registeredLease) HasLease() bool              { return l.hasLease }
func (l *registeredLease) LongestGrant() time.Duration { return l.granted }

func TestDueCommand(t *testing.T) {
	running := clustertest.ClusterOf(t, "a", "b")
	extended := clustertest.Grow(t, running, state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: time.Minute}})
	otherExtended := clustertest.Grow(t, running, state.Command{ExtendLease: &state.ExtendLease{Node: "b", Lease: time.Minute}})
	stopped := clustertest.Grow(t, running, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("a")}}})
	leaving := clustertest.Grow(t, stopped, state.Command{Leave: &state.Leave{Node: "a"}})
	left := *leaving
	left.Voters.Names = []string{"b"}
	nothing := func(*Registration) {}
	wasRegistered := VoterStatus{WasRegistered: true}
	for _, tt := range []struct {
		name  string
		view  *state.State
		lease registeredLease
		setup func(*Registration)
		want  string
	}{
		{"up to date", running, registeredLease{}, nothing, ""},
		{"not registered", stopped, registeredLease{}, nothing, "started"},
		{"declared failed", stopped, registeredLease{status: wasRegistered}, nothing, ""},
		{"back after a failure", stopped, registeredLease{status: wasRegistered, hasLease: true}, nothing, "started"},
		{"restarted", running, registeredLease{}, func(r *Registration) { r.Self.Incarnation = "next" }, "started"},
		{"not a member", running, registeredLease{}, func(r *Registration) { r.Self.DataDirID = "other" }, ""},
		{"replaced by another process", stopped, registeredLease{status: VoterStatus{Replaced: true}}, nothing, ""},
		{"stopping", stopped, registeredLease{}, func(r *Registration) { r.SetStopping(true) }, ""},
		{"leaving voter", leaving, registeredLease{}, nothing, "started"},
		{"told to leave before it has registered", leaving, registeredLease{}, func(r *Registration) { r.SetStopping(true) }, "started"},
		{"leaving voter that grants already", leaving, registeredLease{status: wasRegistered}, nothing, ""},
		{"leaving, and no longer a voter", &left, registeredLease{}, nothing, ""},
		{"at another address", stopped, registeredLease{}, func(r *Registration) { r.Self.Address = "elsewhere:2" }, ""},
		{"restart-hold in use", extended, registeredLease{extended: true}, nothing, ""},
		{"restart-hold over", extended, registeredLease{}, nothing, "extend lease"},
		{"restart-hold erased", running, registeredLease{granted: 10 * time.Second}, nothing, "extend lease"},
		{"restart-hold erased during another node's", otherExtended, registeredLease{granted: 10 * time.Second}, nothing, "extend lease"},
	} {
		r := &Registration{
			Self:        state.Identity{Node: "a", DataDirID: "i-a", Incarnation: "r-a", Gossip: "a:1", Address: "a:2"},
			Lease:       &tt.lease,
			Clock:       newFakeClock(),
			Voter:       func() VoterStatus { return tt.lease.status },
			RestartHold: &RestartHold{},
			Observer:    NoObserver{},
		}
		if tt.lease.extended {
			r.RestartHold.ExtendUntil(uptime.Never)
		}
		tt.setup(r)
		got := ""
		if cmd := r.Due(tt.view); cmd != nil {
			got = cmd.Name()
			clustertest.Grow(t, tt.view, *cmd) // fails the test if the state rejects the command
		}
		clustertest.Diff(t, tt.name, tt.want, got)
	}
}
