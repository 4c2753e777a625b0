package explain

import (
	"testing"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip/fence"
)

type fakeDisk struct{ last storage.LastQuorum }

func (d *fakeDisk) LastQuorum() storage.LastQuorum        { return d.last }
func (d *fakeDisk) SetLastQuorum(last storage.LastQuorum) { d.last = last }

// node tells a Tracker what the core would.
type node struct {
	*Tracker
	disk   *fakeDisk
	now    uptime.Instant
	status lease.Status
}

const length = time.Second

func (n *node) start(boot string) {
	n.Tracker = NewTracker("a", nil)
	n.status = lease.Status{AcquiredAt: uptime.Never}
	n.Begin(n.now, Start{Disk: n.disk, BootID: boot, LinkProblem: func() string { return "eth0 is down" }})
}

// step lets time pass, after which the lease has the given time left.
func (n *node) step(passed, slept, left time.Duration) {
	n.now = n.now.Add(passed)
	n.Stepped(n.now, slept)
	after := lease.Status{Expiry: n.now.Add(left), AcquiredAt: min(n.status.AcquiredAt, n.now)}
	if left <= 0 {
		after.AcquiredAt = uptime.Never
	}
	n.LeaseUpdated(n.now, n.status, after, length)
	n.status = after
}

func TestQuorumLossHasACause(t *testing.T) {
	const outage = 2 * time.Second
	restart := func(boot string) func(*node) {
		return func(n *node) {
			n.disk.last.At = time.Now().Add(-outage)
			n.start(boot)
		}
	}
	for cause, interrupt := range map[state.Cause]func(*node){
		state.DaemonKilled:  restart("first"),
		state.HostRebooted:  restart("second"),
		state.DaemonStalled: func(n *node) { n.step(outage, 0, 0) },
		state.HostSuspended: func(n *node) { n.step(outage, outage, 0) },
		state.VMPaused: func(n *node) {
			n.step(0, 0, 0)
			n.step(length, 0, 0)
		},
		state.NodePartitioned: func(n *node) {
			for passed := length / 4; passed <= outage; passed += length / 4 {
				n.step(length/4, 0, length-passed)
			}
		},
	} {
		t.Run(string(cause), func(t *testing.T) {
			n := &node{disk: &fakeDisk{}, now: uptime.Instant(time.Hour)}
			n.start("first")
			n.step(0, 0, length)
			clustertest.Diff(t, "duration before", 0, n.LastLoss().Duration())
			interrupt(n)
			clustertest.Diff(t, "duration meanwhile", 0, n.LastLoss().Duration())
			n.step(0, 0, length)
			clustertest.Diff(t, "cause", cause, n.Why().Cause)
			clustertest.Diff(t, "names the link", cause == state.NodePartitioned, n.Why().Detail != "")
			if got := n.LastLoss().Duration(); got < outage || got > outage+length {
				t.Errorf("duration = %v, want about %v", got, outage)
			}
		})
	}
}

func TestLateRenewalIsALapse(t *testing.T) {
	tracker := NewTracker("a", nil)
	renew := func(at time.Duration) { tracker.FenceArmed(uptime.Instant(at), uptime.Instant(at+length), true) }
	renew(0)
	renew(length / 2)
	clustertest.Diff(t, "after a timely renewal", Lapse{}, tracker.LastLapse())
	renew(length/2 + length - time.Millisecond)
	want := Lapse{Since: uptime.Instant(length/2 + fence.Timeout(length)), Until: uptime.Instant(length/2 + length - time.Millisecond)}
	clustertest.Diff(t, "after a late one", want, tracker.LastLapse())
}
