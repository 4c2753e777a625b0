package vrrprouter

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/vrrp"
)

var (
	ownSource     = netip.MustParseAddr("10.0.0.1")
	memberSource  = netip.MustParseAddr("10.0.0.2")
	outsideSource = netip.MustParseAddr("10.0.0.9")
)

func configFrom(source netip.Addr) vrrp.Config {
	return vrrp.Config{
		Version: vrrp.V3, VRID: 7, Priority: 128, Interval: time.Second, Source: source,
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")},
	}
}

func advertFrom(source netip.Addr, priority uint8) vrrp.Packet {
	advert := vrrp.NewMachine(configFrom(source)).Adverts(priority)[0]
	return vrrp.Packet{Src: source, Dst: advert.Dst, TTL: vrrp.TTL, Payload: advert.Payload}
}

// watch plays events to a lookout, as time passes.
type watch struct {
	lookout
	now time.Time
}

func (w *watch) pass(d time.Duration, canHear bool) {
	const step = 100 * time.Millisecond
	for range d / step {
		w.now = w.now.Add(step)
		w.listened(w.now, canHear)
	}
}

func (w *watch) hear(source netip.Addr, priority uint8) {
	w.received(w.now, advertFrom(source, priority), func(a netip.Addr) bool { return a == memberSource })
}

// wait returns how long a router that starts now with an event remains a BACKUP, if no more adverts arrive.
func (w *watch) wait(start vrrp.Event) time.Duration {
	router := vrrp.NewMachine(configFrom(ownSource))
	if router.Step(w.now, start); router.State() == vrrp.Master {
		return 0
	}
	return router.Deadline().Sub(w.now)
}

// A router waits only for an outside master that may exist, and only for the rest of the time that it may.
func TestLookout(t *testing.T) {
	const full = 3500 * time.Millisecond
	for name, tt := range map[string]struct {
		play func(w *watch)
		want time.Duration
	}{
		"at first":              {func(*watch) {}, full},
		"after a second":        {func(w *watch) { w.pass(time.Second, true) }, full - time.Second},
		"after a long silence":  {func(w *watch) { w.pass(time.Minute, true) }, 0},
		"a member is master":    {func(w *watch) { w.hear(memberSource, 100) }, 0},
		"a peer vouches":        {func(w *watch) { w.vouched(w.now.Add(1)) }, 0},
		"a peer vouched before": {func(w *watch) { w.vouched(w.now.Add(-1)) }, full},
		"briefly deaf": {func(w *watch) {
			w.hear(memberSource, 100)
			w.pass(2*time.Second, false)
		}, 0},
		"long deaf": {func(w *watch) {
			w.hear(memberSource, 100)
			w.pass(4*time.Second, false)
		}, full},
		"an outside master": {func(w *watch) {
			w.pass(time.Minute, true)
			w.hear(outsideSource, 200)
			w.vouched(w.now)
			w.pass(time.Second, true)
		}, full - time.Second},
		"an outside master resigns": {func(w *watch) { w.hear(outsideSource, 0) }, 500 * time.Millisecond},
		"a member yields": {func(w *watch) {
			w.hear(outsideSource, 200)
			w.hear(memberSource, 128)
		}, full},
		"the master turns out to be a member": {func(w *watch) {
			w.hear(outsideSource, 200)
			w.recognize(func(netip.Addr) bool { return true })
		}, 0},
		"a member outbids": {func(w *watch) {
			w.hear(outsideSource, 100)
			w.hear(memberSource, 128)
		}, 0},
	} {
		w := &watch{now: time.Unix(1000, 0)}
		w.lookout = newLookout(configFrom(ownSource), w.now)
		tt.play(w)
		clustertest.Diff(t, name, tt.want, w.wait(w.start(w.now)))
	}
}

// In the fallback, the holder may still be MASTER, so the wait runs from its last advert.
func TestLookoutWithoutLease(t *testing.T) {
	w := &watch{now: time.Unix(1000, 0)}
	w.lookout = newLookout(configFrom(ownSource), w.now)
	w.hear(memberSource, 150)
	w.pass(time.Second, true)
	clustertest.Diff(t, "wait", 2500*time.Millisecond, w.wait(w.startWithoutLease(w.now)))
}
