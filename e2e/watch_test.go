package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

// downAfter is how long an address must go without replies to count as down.
const downAfter = 300 * time.Millisecond

// watch is a client that monitors addresses during a scenario, with ARP, ping and TCP.
type watch struct {
	*scenario
	probe *probe.Probe
	tcp   *harness.TCPClient
	addrs []netip.Addr
}

// watch starts to probe addresses and waits until each is served. When the scenario ends, it fails the test if there was
// a split brain, and prints the timeline if the test has failed.
func (s *scenario) watch(addrs ...netip.Addr) *watch {
	s.Helper()
	o := s.ProbeOptions(addrs...)
	o.MaxRate = 8000 // The probe and the hosts share this machine's CPUs.
	// A preferred node that lost its lease can regain its groups about 20 ms later, which must not count as split brain. The
	// probe repeats its request at once when the holder changes, so it still detects an overlap of a millisecond or two.
	o.Window = time.Duration(10+len(addrs)/2) * time.Millisecond
	p, err := probe.Start(o)
	s.Must(err)
	w := &watch{scenario: s, probe: p, addrs: addrs}
	s.Cleanup(func() { w.end() })
	w.awaitServed("", addrs...)
	w.tcp, err = s.StartTCPClient(addrs...)
	s.Must(err)
	s.Cleanup(func() { s.Must(w.tcp.Stop()) })
	return w
}

func (w *watch) end() {
	r, err := w.probe.Stop()
	if err != nil {
		w.Errorf("probe: %v", err)
	}
	for _, d := range r.SplitBrains() {
		w.Errorf("split brain: %s and %s both served %s for %v (%d proofs)",
			d.Hosts[0], d.Hosts[1], d.Addr, d.Until.Sub(d.At), d.Proofs)
	}
	if !w.Failed() {
		return
	}
	for _, addr := range w.addrs {
		var b bytes.Buffer
		if err := r.Timeline(&b, addr); err == nil {
			w.Logf("timeline of %s:\n%s", addr, b.String())
		}
	}
	w.Logf("the prober: %+v", r.Prober)
}

// step writes the next step to the test's log and to the timeline.
func (w *watch) step(format string, args ...any) {
	w.Helper()
	w.Logf(format, args...)
	w.probe.Mark(format, args...)
}

// awaitServed waits until a host serves all the addresses. If host is empty, any host will do.
func (w *watch) awaitServed(host string, addrs ...netip.Addr) {
	w.Helper()
	ctx := w.Wait()
	for _, addr := range addrs {
		w.Must(w.probe.Await(ctx, addr, host))
	}
}

// awaitHeld waits until a node holds a group, according to the leader and the client.
func (w *watch) awaitHeld(group string, n *harness.Node, addrs ...netip.Addr) {
	w.Helper()
	w.Must(w.AwaitHolder(w.Wait(), group, n))
	w.awaitServed(n.Host.Name, addrs...)
}

// awaitTakeover waits until a node other than n holds a group, according to the leader and the client, and returns that node.
// While a cluster recovers, the holder may change several times.
func (w *watch) awaitTakeover(group string, n *harness.Node, addrs ...netip.Addr) (holder *harness.Node) {
	w.Helper()
	w.Await(fmt.Sprintf("a node other than %s holds and serves %s", n, group), func(ctx context.Context) (err error) {
		if holder, err = w.Holder(ctx, group); err != nil {
			return err
		}
		if holder == n {
			return errors.New("the holder has not changed")
		}
		for _, addr := range addrs {
			err = errors.Join(err, w.probe.Await(ctx, addr, holder.Host.Name))
		}
		return err
	})
	return holder
}

// settle lets the probe's window pass. Otherwise an address that returns to its previous host at once would look like
// split brain.
func (w *watch) settle() { w.observe(100 * time.Millisecond) }

// observe keeps watching for d. Use it only to show that something does not happen.
func (w *watch) observe(d time.Duration) { <-time.After(d) }

// checkDowntime checks that no outage that ended after since exceeded limit, and returns the longest. Stalls of the probe
// itself do not count. A limit of 0 allows no interruption.
func (w *watch) checkDowntime(addr netip.Addr, since time.Time, limit time.Duration) time.Duration {
	w.Helper()
	if limit == 0 {
		w.checkUninterrupted(addr, since)
		return 0
	}
	var longest, stalled time.Duration
	for _, outage := range w.probe.Outages(addr, since) {
		longest = max(longest, outage.Duration-outage.Stalled)
		stalled = max(stalled, outage.Stalled)
	}
	_, withoutTCP, err := w.tcp.Failures(w.Wait(), addr, since)
	w.Must(err)
	if withoutTCP-stalled > limit {
		w.Errorf("connections to %s failed for %v, want at most %v", addr, withoutTCP, limit)
	}
	if longest > limit {
		w.Errorf("downtime of %s = %v, want at most %v", addr, longest, limit)
	} else {
		w.Logf("%s: longest outage %v", addr, longest.Round(100*time.Microsecond))
	}
	return longest
}

// checkUninterrupted checks that no ping and no connection to an address has failed after since.
func (w *watch) checkUninterrupted(addr netip.Addr, since time.Time) {
	w.Helper()
	w.awaitServed("", addr)
	failed, _, err := w.tcp.Failures(w.Wait(), addr, since)
	w.Must(err)
	if lost := w.probe.Lost(addr, since); lost > 0 || failed > 0 {
		w.Errorf("%s lost %d pings and %d connections, want none", addr, lost, failed)
	}
}

// awaitUnserved waits until no host has replied for an address for d, on any stream.
func (w *watch) awaitUnserved(addr netip.Addr, d time.Duration) {
	w.Helper()
	w.Await("no host serves "+addr.String(), func(context.Context) error {
		rec := w.probe.Since(time.Now().Add(-2 * d))
		if late := time.Since(rec.End); late > d {
			return fmt.Errorf("the probe is %v late", late)
		}
		for _, e := range slices.Backward(rec.Events) {
			at := time.Unix(0, e.Received)
			if rec.End.Sub(at) <= d && rec.Addrs[e.Addr] == addr && !e.Announcement {
				return fmt.Errorf("%s replied %v ago", rec.Hosts[e.Host].Name, rec.End.Sub(at))
			}
		}
		if rec.End.Sub(rec.Start) < d {
			return errors.New("the probe has not run for long enough")
		}
		return nil
	})
}
