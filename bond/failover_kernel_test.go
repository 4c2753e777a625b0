package bond

import (
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

// An active-backup bond that checks its links every 20 ms loses little traffic when its active member fails.
func TestKernelFailoverDowntime(t *testing.T) {
	h := newHost(t, "host")
	peer := newHost(t, "switch")
	h.connect("eth0", peer, "p0")
	h.connect("eth1", peer, "p1")
	peer.addBridge("br0", "p0", "p1")
	peer.address("br0", "10.0.0.1/24")
	h.mustApply(parse(t, "{name: bond0, miimon: 20, members: [eth0, eth1], addresses: [10.0.0.9/24]}"))
	h.awaitStatus("bond0", "two usable links", func(s Status) bool { return s.Usable() == 2 })
	h.echo("10.0.0.9:7")
	p := peer.startProbe("10.0.0.9:7", 2*time.Millisecond)
	p.awaitReplies(t, peer, "initial replies", settleTimeout)

	port := map[string]string{"eth0": "p0", "eth1": "p1"}
	var downtimes []time.Duration
	for range 20 {
		active := h.status("bond0").Active
		pulled := time.Now()
		peer.down(port[active])
		h.awaitStatus("bond0", "another active member", func(s Status) bool { return s.Active != "" && s.Active != active })
		p.awaitReplies(t, peer, "replies from the other member", settleTimeout)
		downtimes = append(downtimes, p.downtime(pulled, time.Now()))
		peer.up(port[active])
		h.awaitStatus("bond0", "two usable links", func(s Status) bool { return s.Usable() == 2 })
		peer.awaitForwarding(port[active])
		p.awaitReplies(t, peer, "replies after the repair", settleTimeout)
	}
	median := logPercentiles(t, "downtime after losing the active member, miimon 20 ms", downtimes)
	if limit := 100 * time.Millisecond; median > limit {
		t.Errorf("median downtime = %v, want at most %v", median, limit)
	}
}

// awaitForwarding waits until a bridge forwards on a port that has come up. Unlike a real switch, the kernel's bridge
// notices a new carrier only once a second.
func (h *host) awaitForwarding(port string) {
	h.t.Helper()
	h.eventually("the switch uses "+port, settleTimeout, func() (bool, error) {
		link, err := netlink.LinkByName(port)
		return err == nil && link.Attrs().OperState == netlink.OperUp, err
	})
}

// logPercentiles logs the median and the maximum, and returns the median.
func logPercentiles(t *testing.T, what string, times []time.Duration) time.Duration {
	t.Helper()
	slices.Sort(times)
	median := times[len(times)/2]
	t.Logf("%s: median %s, 90 %% %s, worst %s of %d", what, median.Round(time.Millisecond),
		times[len(times)*9/10].Round(time.Millisecond), times[len(times)-1].Round(time.Millisecond), len(times))
	return median
}
