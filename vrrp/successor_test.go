package vrrp_test

import (
	"testing"
	"time"

	"vipd/e2e/need"
	"vipd/e2e/poll"
	"vipd/vrrp"
)

// A node that runs a virtual router fails without a priority 0 advert. Its successor, which has another source address,
// inherits the router before keepalived's timer expires, so keepalived never becomes master.
func TestSuccessionIsInvisibleToKeepalived(t *testing.T) {
	need.Tools(t, "ip", "keepalived")
	t.Parallel()
	interval := 500 * time.Millisecond
	for keepalivedTookOver(t, interval) {
		interval *= 2 // on a busy machine, adverts may reach keepalived late
		if interval > 4*time.Second {
			t.Fatal("keepalived became master with every advert interval")
		}
	}
}

// keepalivedTookOver reports whether keepalived became master while a successor took over.
func keepalivedTookOver(t *testing.T, interval time.Duration) bool {
	t.Helper()
	tr := transport{version: 3, interval: interval}
	local := newNamespace(t, "vipd")
	remote := newNamespace(t, "keepalived")
	cable(t, local, remote)
	local.IP(t, "addr", "add", "10.0.0.3/24", "dev", "eth0")

	first := tr.config()
	first.Priority = highPriority
	second := first
	second.Source = ip("10.0.0.3")
	predecessor := startRunner(t, local, "eth0", first)
	successor := startRunner(t, local, "eth0", second)
	timeout := 10*tr.interval + slack

	predecessor.events <- vrrp.Inherit{}
	keepalived := startKeepalived(t, remote, tr.keepalived())
	poll.Within(t, timeout, "keepalived is BACKUP", func() bool { return keepalived.Count("Entering BACKUP STATE") > 0 })

	sent := predecessor.sentCount()
	poll.Within(t, timeout, "the next advert", func() bool { return predecessor.sentCount() > sent })
	predecessor.events <- vrrp.Shutdown{}
	gap := time.After(2 * tr.interval) // keepalived waits for more than three intervals
	<-gap
	successor.events <- vrrp.Inherit{}

	// Wait for enough adverts to cover several of keepalived's down intervals.
	poll.Within(t, 10*timeout, "ten adverts of the successor", func() bool { return successor.sentCount() >= 10 })
	return keepalived.Count("Entering MASTER STATE") > 0
}
