package vrrp_test

import (
	"net/netip"
	"testing"
	"time"

	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
)

// ranked is a router of priority 100 that receives an advert every second.
type ranked struct {
	*testing.T
	m   *vrrp.Machine
	now time.Time
}

func newRanked(t *testing.T, first vrrp.Event) *ranked {
	m := vrrp.NewMachine(vrrp.Config{
		Version: vrrp.V3, VRID: 51, Priority: 100, Interval: time.Second,
		Addresses: []netip.Addr{ip("10.0.0.100")}, Source: ip("10.0.0.1"),
	})
	r := &ranked{t, m, time.Unix(0, 0)}
	r.m.Step(r.now, first)
	return r
}

// receive passes the router an advert, one second after the last event.
func (r *ranked) receive(priority uint8, rank vrrp.Rank) []vrrp.Action {
	r.Helper()
	a := vrrp.Advertisement{
		Version: vrrp.V3, VRID: 51, Priority: priority, Interval: time.Second, Addresses: ips("10.0.0.100"),
	}
	b := a.Marshal(vrrp.Wire{Src: ip("10.0.0.9"), Dst: vrrp.Group4})
	r.now = r.now.Add(time.Second)
	p := vrrp.Packet{Src: ip("10.0.0.9"), Dst: vrrp.Group4, TTL: vrrp.TTL, Payload: b}
	if got, ok := r.m.Accepts(p); !ok || got.Priority != priority {
		r.Fatalf("Accepts() = %+v, want the advert accepted", got)
	}
	return r.m.Step(r.now, vrrp.Received{Packet: p, Rank: rank})
}

// A BACKUP never preempts a senior router, however low its priority. It takes over when the senior's adverts stop.
func TestSeniorIsNotPreempted(t *testing.T) {
	r := newRanked(t, vrrp.Start{})
	for range 10 {
		if got := r.receive(1, vrrp.Senior); got != nil {
			t.Fatalf("actions = %v, want none", got)
		}
	}
	due := r.m.Deadline()
	if want := r.now.Add(3*time.Second + 156*time.Second/256); due != want {
		t.Errorf("Deadline() = %v, want %v", due, want)
	}
	if got := r.m.Step(due.Add(-1), vrrp.Tick{}); got != nil {
		t.Errorf("actions 1 ns before the deadline = %v, want none", got)
	}
	r.m.Step(due, vrrp.Tick{})
	if r.m.State() != vrrp.Master {
		t.Errorf("state at the deadline = %v, want MASTER", r.m.State())
	}
}

// Two masters compare priorities, whatever their ranks.
func TestSeniorMasters(t *testing.T) {
	r := newRanked(t, vrrp.Inherit{})
	r.receive(99, vrrp.Senior)
	if r.m.State() != vrrp.Master {
		t.Error("yielded to a lower priority")
	}
	r.receive(101, vrrp.Senior)
	if r.m.State() != vrrp.Backup {
		t.Error("did not yield to a higher priority")
	}
}

// A junior router of the highest priority does not delay a BACKUP. A MASTER responds to it and remains master.
func TestJuniorIsIgnored(t *testing.T) {
	r := newRanked(t, vrrp.Start{})
	due := r.m.Deadline()
	for range 3 {
		r.receive(254, vrrp.Junior)
	}
	if got := r.m.Deadline(); got != due {
		t.Errorf("Deadline() = %v, want %v", got, due)
	}
	r.m.Step(due, vrrp.Tick{})
	r.now = due
	got := r.receive(254, vrrp.Junior)
	want := []vrrp.Action{vrrp.SendAdvert{Priority: 100}, vrrp.AnnounceAgain{}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("actions (-want +got):\n%s", diff)
	}
	if got := r.receive(0, vrrp.Junior); r.m.State() != vrrp.Master || len(got) != 1 {
		t.Errorf("actions after priority 0 = %v, want one, and to remain MASTER", got)
	}
}
