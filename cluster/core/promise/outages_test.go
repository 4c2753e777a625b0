package promise

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"vipd/e2e/need"
)

// outage is a fault in an otherwise healthy cluster.
type outage struct {
	name                     string
	hosts, voters, addresses int
	median, maximum          time.Duration // limits for the downtime
	disturb                  func(w *cluster, holder *host)
}

// die fails a host permanently.
func (h *host) die() {
	h.kill()
	h.paused = true
}

// next returns the successor for the first address.
func (w *cluster) next() *host { return w.hosts[w.assignments[w.addresses[0]].order[1]] }

// reachesOnly partitions a host from all but some of the others and a holder that is about to fail.
func (w *cluster) reachesOnly(h, holder *host, n int) {
	for _, o := range w.hosts {
		if o != h && o != holder {
			w.reach(h, n > 0, o)
			n--
		}
	}
}

// restart restarts a process, with or without its saved voter state.
func (h *host) restart(delay time.Duration, keepsState bool) {
	h.kill()
	h.w.after(delay, func() {
		if !keepsState {
			h.saved = nil
		}
		h.start(h.client.id)
	})
}

// move assigns the address to another host.
func (w *cluster) move(holder, to *host) {
	order := slices.DeleteFunc(w.randomOrder(to.id), func(i int) bool { return i == holder.id })
	w.assign(w.addresses[0], append(order, holder.id), 500*time.Microsecond)
}

// setTiming changes the timing of the cluster. Each host learns of it after a delay.
func (w *cluster) setTiming(t Timing) {
	w.timing = t
	for _, h := range w.hosts {
		w.after(w.upTo(300*ms), func() { h.setTiming(t) })
	}
}

// other returns a host that is not the holder.
func (w *cluster) other(holder *host) *host { return w.hosts[(holder.id+1)%len(w.hosts)] }

const takeover = 300 * ms // the lease, 1 %, the margin, and some messages

var outages = []outage{
	{"the holder dies", 3, 3, 1, 270 * ms, takeover, func(_ *cluster, h *host) { h.die() }},
	{"the holder dies, of five", 5, 5, 1, 270 * ms, takeover, func(_ *cluster, h *host) { h.die() }},
	{"the holder and its successor die", 5, 5, 1, 270 * ms, takeover, func(w *cluster, h *host) {
		h.die()
		w.next().die()
	}},
	{"the holder's process dies while its kernel serves", 3, 3, 1, 10 * ms, 15 * ms, func(_ *cluster, h *host) { h.kill() }},
	{"the holder is partitioned", 3, 3, 1, 270 * ms, takeover, func(w *cluster, h *host) {
		h.paused = true
		w.isolate(h, true)
	}},
	{"the holder's requests are lost", 3, 3, 1, 270 * ms, takeover, func(w *cluster, h *host) {
		h.paused = true
		w.reach(h, false, w.hosts...)
	}},
	{"the responses to the holder are lost", 3, 3, 1, 50 * ms, 100 * ms, func(w *cluster, h *host) {
		for _, o := range w.hosts {
			w.reach(o, false, h)
		}
	}},
	{"the holder dies, and its successor reaches 2 of 5 voters", 5, 5, 1, 270 * ms, takeover, func(w *cluster, h *host) {
		w.reachesOnly(w.next(), h, 1)
		h.die()
	}},
	{"the holder dies, and its successor reaches a bare quorum", 5, 5, 1, 270 * ms, takeover, func(w *cluster, h *host) {
		w.reachesOnly(w.next(), h, 2)
		h.die()
	}},
	{"the holder dies, and another host is 100 ms away", 3, 3, 1, 400 * ms, 600 * ms, func(w *cluster, h *host) {
		w.other(h).latency = 100 * ms
		w.run(time.Second)
		w.servers(w.addresses[0])[0].die()
	}},
	{"the holder dies while its successors change", 5, 5, 1, 280 * ms, takeover, func(w *cluster, h *host) {
		for range 4 {
			w.assign(w.addresses[0], w.randomOrder(h.id), 100*ms)
			w.run(w.upTo(100 * ms))
		}
		h.die()
	}},
	{"the holder is repeatedly partitioned for 150 ms", 3, 3, 1, 0, 0, func(w *cluster, h *host) {
		for i := range time.Duration(10) {
			w.after(i*300*ms, func() { w.reach(h, false, w.hosts...) })
			w.after(i*300*ms+150*ms, func() { w.reach(h, true, w.hosts...) })
		}
	}},
	{"another voter dies", 3, 3, 1, 0, 0, func(w *cluster, h *host) { w.other(h).die() }},
	{"the successor misses a renewal, and dies soon after", 3, 3, 1, 0, 0, func(w *cluster, h *host) {
		next := w.next()
		w.reach(h, false, next)
		w.run(150 * ms)
		w.reach(h, true, next)
		w.run(200 * ms)
		next.die()
	}},
	{"a voter is added while another one is dead", 4, 3, 1, 0, 100 * ms, func(w *cluster, h *host) {
		w.other(h).die()
		w.run(time.Second)
		w.changeVoters(w.hosts[3])
	}},
	{"the address moves", 3, 3, 1, ms, 2 * ms, func(w *cluster, h *host) { w.move(h, w.other(h)) }},
	{"the address is assigned to a dead host", 3, 3, 1, 0, 0, func(w *cluster, h *host) {
		w.other(h).die()
		w.move(h, w.other(h))
	}},
	{"the address is assigned to a host without a quorum", 5, 5, 1, 0, 0, func(w *cluster, h *host) {
		w.reachesOnly(w.other(h), h, 0)
		w.move(h, w.other(h))
	}},
	{"the other host's process crashes", 2, 2, 1, 0, 0, func(w *cluster, h *host) { w.other(h).restart(50*ms, true) }},
	{"the other host boots", 2, 2, 1, takeover, 330 * ms, func(w *cluster, h *host) { w.other(h).restart(50*ms, false) }},
	{"all processes crash", 3, 3, 3, 5 * ms, 50 * ms, func(w *cluster, _ *host) {
		for _, h := range w.hosts {
			h.restart(ms, true)
		}
	}},
	{"all hosts boot", 3, 3, 3, takeover, 330 * ms, func(w *cluster, _ *host) {
		for _, h := range w.hosts {
			h.restart(ms, false)
		}
	}},
	{"leases become longer", 3, 3, 3, 0, 0, func(w *cluster, _ *host) { w.setTiming(wan) }},
	{"leases become much longer", 3, 3, 3, 0, ms, func(w *cluster, _ *host) {
		w.setTiming(shortest)
		w.run(time.Second)
		w.setTiming(wan)
	}},
	{"leases become shorter again", 3, 3, 3, 0, 0, func(w *cluster, _ *host) {
		w.setTiming(wan)
		w.run(10 * time.Second)
		w.setTiming(fast)
	}},
	{"the holder restarts during an extended lease", 3, 3, 1, ms, ms, func(w *cluster, h *host) {
		long := fast
		long.Lease = 10 * time.Second
		h.setTiming(long)
		w.run(200 * ms)
		h.restart(2*time.Second, true)
	}},
	{"the holder's next process resumes its lease", 3, 3, 3, 0, 0, func(w *cluster, h *host) {
		h.exitForRestart()
		w.after(100*ms, func() { h.start(0) })
	}},
	{"one process after another crashes", 3, 3, 1, 5 * ms, 15 * ms, func(w *cluster, _ *host) {
		for i, h := range w.hosts {
			w.after(time.Duration(i)*100*ms, func() { h.restart(ms, true) })
		}
	}},
}

// No fault causes more downtime than it has to.
func TestOutages(t *testing.T) {
	need.Time(t)
	for _, o := range outages {
		t.Run(o.name, func(t *testing.T) { o.test(t, false) })
	}
}

// The same holds if the third voter is a witness.
func TestOutagesWithWitness(t *testing.T) {
	need.Time(t)
	for _, o := range outages {
		if o.voters == 3 {
			t.Run(o.name, func(t *testing.T) { o.test(t, true) })
		}
	}
}

func (o outage) test(t *testing.T, witness bool) {
	var times []time.Duration
	for seed := range uint64(15) {
		times = append(times, o.play(t, seed, witness))
	}
	slices.Sort(times)
	median, longest := times[len(times)/2], times[len(times)-1]
	t.Logf("downtime: median %v, maximum %v", median, longest)
	if median > o.median || longest > o.maximum {
		t.Errorf("want a median of at most %v, and a maximum of at most %v", o.median, o.maximum)
	}
}

// play returns the longest downtime of any address.
func (o outage) play(t *testing.T, seed uint64, witness bool) time.Duration {
	w := newCluster(seed, fast, o.hosts, o.voters, o.addresses)
	if witness {
		w.addWitness()
	}
	w.run(2*time.Second + w.upTo(fast.Renew))
	if w.held() < o.addresses {
		w.fatal(t, seed, "not all addresses are held at the start")
	}
	o.disturb(w, w.servers(w.addresses[0])[0])
	held, longest := w.now, time.Duration(0)
	for end := w.now + 3*time.Second; w.now < end; w.run(ms / 4) {
		if w.held() == o.addresses {
			held = w.now
		}
		longest = max(longest, w.now-held)
	}
	if w.held() < o.addresses {
		w.problem += " an address has no holder in the end"
	}
	if w.problem != "" {
		w.fatal(t, seed, w.problem)
	}
	return longest
}

// A restarted holder gets its addresses back ahead of the successors, even if its claims need several datagrams.
func TestRestartedHolderKeepsItsAddresses(t *testing.T) {
	for seed := range uint64(2) {
		w := newCluster(seed, fast, 3, 3, 6*PerDatagram)
		w.run(2 * time.Second)
		h := w.hosts[0]
		had := len(h.open)
		h.restart(ms, true)
		w.run(20 * ms)
		if len(h.open) != had {
			w.fatal(t, seed, fmt.Sprintf("of %d addresses, %d are left", had, len(h.open)))
		}
	}
}
