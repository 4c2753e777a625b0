package probe

import (
	"net/netip"
	"testing"
	"time"

	"vipd/e2e/lab"
)

// The switch forwards a client's frames to only one of two holders. The census finds the other.
func TestTwoHolders(t *testing.T) {
	eachFamily(t, func(t *testing.T, vip netip.Addr) {
		l := lab.New(t, lab.Options{Hosts: 3})
		add1(t, l.Hosts[0], vip)
		p := watch(t, l, nil, vip)
		await(t, p, vip, "node1")
		from := time.Now()
		add1(t, l.Hosts[2], vip)
		await(t, p, vip, "node3")
		until(t, p, vip, "a split brain", func(a *AddressReport) bool { return len(a.SplitBrains) > 0 })
		removed := time.Now()
		del(t, l.Hosts[0], vip)
		pause(100 * time.Millisecond)
		a := stop(t, p, vip)
		// There are several only if the prober stalled for longer than the window.
		for _, d := range a.SplitBrains {
			if d.Hosts != [2]string{"node1", "node3"} || d.Until.Before(from) || d.At.After(removed) {
				t.Errorf("split brain %+v, added %v, removed %v", d, from, removed)
			}
		}
	})
}

// Moves in quick succession without an overlap are not reported as split brain.
func TestQuickMoves(t *testing.T) {
	l := lab.New(t, lab.Options{Hosts: 2})
	p := watch(t, l, nil, vip4)
	const moves = 20
	for i := range moves {
		h := l.Hosts[i%2]
		add1(t, h, vip4)
		await(t, p, vip4, h.Name)
		// The pause exceeds the window, so the move back does not count as proof.
		pause(70 * time.Millisecond)
		del(t, h, vip4)
	}
	a := stop(t, p, vip4)
	if len(a.SplitBrains) > 0 {
		t.Errorf("split brains %+v", a.SplitBrains)
	}
	if len(a.Changes) != moves-1 {
		t.Errorf("%d changes, want %d", len(a.Changes), moves-1)
	}
}

// The probe detects an overlap that lasts only a few milliseconds.
func TestShortOverlap(t *testing.T) {
	l := lab.New(t, lab.Options{Hosts: 2})
	add1(t, l.Hosts[0], vip4)
	p := watch(t, l, nil, vip4)
	await(t, p, vip4, "node1")
	pause(20 * time.Millisecond)
	add1(t, l.Hosts[1], vip4)
	await(t, p, vip4, "node2")
	del(t, l.Hosts[1], vip4)
	pause(20 * time.Millisecond)
	a := stop(t, p, vip4)
	if len(a.SplitBrains) == 0 {
		t.Errorf("split brains %+v, want one", a.SplitBrains)
	}
}
