package promise

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// This simulation runs the state machines of whole clusters in virtual time. Each host has its own clock, and the
// network loses, duplicates and delays messages. It checks for split brain whenever a host acquires an address.

const ms = time.Millisecond

// kernelLate is how late a kernel may shut its fence. No profile has a shorter margin.
const kernelLate = 5 * ms

type cluster struct {
	*rand.Rand
	now         time.Duration // true time
	queue       events
	sequence    int
	hosts       []*host
	addresses   []netip.Addr
	timing      Timing
	assignments map[netip.Addr]assignment
	voters      VotersCommitted
	witness     *host // never claims anything; nil if there is none
	// votersMayChange is when all leases from before the last change of the voters have expired.
	votersMayChange time.Duration

	// faulty allows datagrams to be lost, duplicated and delayed, and processes to hang or die between two actions.
	faulty bool
	cut    map[[2]*host]bool // by sender and receiver

	vacant map[netip.Addr]bool // whether the holder acquired the address as vacant

	problem   string
	history   []string
	datagrams int
	steps     int
	still     int // consecutive events at the same instant
}

// assignment lists the chosen host of an address and its successors.
type assignment struct {
	generation uint64
	order      []int
}

type event struct {
	at       time.Duration
	sequence int
	do       func()
}

type events []event

func (q events) Len() int { return len(q) }
func (q events) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].at, q[j].at), cmp.Compare(q[i].sequence, q[j].sequence)) < 0
}
func (q events) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *events) Push(e any)   { *q = append(*q, e.(event)) }
func (q *events) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last] = event{}
	*q = (*q)[:last]
	return e
}

// newCluster returns a cluster that has just started for the first time. The first hosts are its voters.
func newCluster(seed uint64, timing Timing, hosts, voters, addresses int) *cluster {
	w := &cluster{
		Rand: rand.New(rand.NewPCG(seed, 1)), timing: timing, assignments: map[netip.Addr]assignment{},
		cut: map[[2]*host]bool{}, vacant: map[netip.Addr]bool{},
	}
	w.voters.Index = 1
	for i := range hosts {
		h := &host{w: w, id: i, name: fmt.Sprint("n", i), rate: 1 + (w.Float64()-0.5)*0.0099}
		w.hosts = append(w.hosts, h)
		if i < voters {
			w.voters.Names = append(w.voters.Names, h.name)
		}
	}
	for _, h := range w.hosts {
		h.disk = disk{maxLease: timing.Lease, configured: 1, voters: w.voters, assignments: map[netip.Addr]assignment{}}
		h.boot()
	}
	for i := range addresses {
		x := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		w.addresses = append(w.addresses, x)
		w.assign(x, w.randomOrder(i%hosts), 0)
	}
	return w
}

// addWitness makes the last voter a witness.
func (w *cluster) addWitness() {
	w.witness = w.host(w.voters.Names[len(w.voters.Names)-1])
	for i, x := range w.addresses {
		w.assign(x, w.randomOrder(i%len(w.hosts)), 0)
	}
}

// randomOrder returns an order of succession that begins with the given host, unless that is a witness.
func (w *cluster) randomOrder(first int) []int {
	rest := slices.DeleteFunc(w.Perm(len(w.hosts)), func(i int) bool { return i == first })
	return slices.DeleteFunc(append([]int{first}, rest...), func(i int) bool { return w.hosts[i] == w.witness })
}

func (w *cluster) after(d time.Duration, do func()) {
	w.sequence++
	heap.Push(&w.queue, event{w.now + d, w.sequence, do})
}

// upTo returns a random duration of at most d.
func (w *cluster) upTo(d time.Duration) time.Duration { return time.Duration(w.Int64N(int64(d) + 1)) }

// run advances time, and stops early if an invariant is violated.
func (w *cluster) run(d time.Duration) {
	end := w.now + d
	for len(w.queue) > 0 && w.queue[0].at <= end && w.problem == "" {
		e := heap.Pop(&w.queue).(event)
		w.still++
		if e.at > w.now {
			w.still = 0
		}
		if w.still > 100000 {
			w.problem = "livelock: time does not advance"
		}
		w.now = e.at
		e.do()
	}
	w.now = end
}

// send delivers a datagram, subject to the faults of the network.
func (w *cluster) send(from, to *host, arrive func()) {
	w.datagrams++
	copies := 1
	if w.faulty && w.IntN(50) == 0 {
		copies = w.IntN(3)
	}
	for range copies {
		delay := 50*time.Microsecond + w.upTo(100*time.Microsecond) + from.latency + to.latency
		if w.faulty && w.IntN(30) == 0 {
			delay = w.upTo(3 * w.timing.Lease)
		}
		if from == to {
			delay = 5 * time.Microsecond
		}
		w.after(delay, func() {
			if !w.cut[[2]*host{from, to}] {
				to.do(arrive)
			}
		})
	}
}

// reach connects or cuts the paths from one host to others.
func (w *cluster) reach(from *host, reached bool, to ...*host) {
	for _, o := range to {
		if o != from {
			w.cut[[2]*host{from, o}] = !reached
		}
	}
}

// isolate cuts a host off in both directions, or connects it again.
func (w *cluster) isolate(h *host, isolated bool) {
	w.reach(h, !isolated, w.hosts...)
	for _, o := range w.hosts {
		w.reach(o, !isolated, h)
	}
}

// assign writes a new assignment into the log. Each host learns of it after a delay of at most within.
func (w *cluster) assign(x netip.Addr, order []int, within time.Duration) {
	l := assignment{w.assignments[x].generation + 1, order}
	w.assignments[x] = l
	for _, h := range w.hosts {
		learn := func() {
			if h.disk.assignments[x].generation < l.generation {
				h.disk.assignments[x] = l
				h.claim(x)
			}
		}
		if within == 0 {
			learn()
		} else {
			w.after(w.upTo(within), learn)
		}
	}
}

// changeVoters adds or removes one voter. Like a leader, it first waits for the leases from before the previous change.
func (w *cluster) changeVoters(h *host) {
	next := VotersCommitted{Index: w.voters.Index + 1, Names: slices.Clone(w.voters.Names)}
	if i := slices.Index(next.Names, h.name); i >= 0 {
		next.Names = slices.Delete(next.Names, i, i+1)
	} else {
		next.Names = append(next.Names, h.name)
	}
	if len(next.Names) == 0 || w.now < w.votersMayChange {
		return
	}
	w.voters = next
	w.note("the voters become %v", next.Names)
	// A quorum of the new voters has the configuration in its log when it is committed.
	for i, j := range w.Perm(len(next.Names)) {
		if v := w.host(next.Names[j]); i < Quorum(len(next.Names)) {
			v.configure(next.Index)
		} else {
			w.after(w.upTo(5*w.timing.Lease), func() { v.configure(next.Index) })
		}
	}
	for _, h := range w.hosts {
		slow := w.timing.Lease
		if w.faulty && w.IntN(4) == 0 {
			slow *= 10
		}
		w.after(w.upTo(slow), func() { h.commit(next) })
	}
	w.votersMayChange = w.now + w.timing.PromiseDuration(w.longestLease())
}

// longestLease returns the longest lease that any voter may have granted.
func (w *cluster) longestLease() time.Duration {
	longest := time.Duration(0)
	for _, h := range w.hosts {
		longest = max(longest, h.disk.maxLease, h.voter.maxLease)
	}
	return longest
}

func (w *cluster) host(name string) *host {
	return w.hosts[slices.IndexFunc(w.hosts, func(h *host) bool { return h.name == name })]
}

// servers returns the hosts that serve an address.
func (w *cluster) servers(x netip.Addr) (hosts []*host) {
	for _, h := range w.hosts {
		if h.serves(x) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// held returns how many addresses are being served.
func (w *cluster) held() int {
	n := 0
	for _, x := range w.addresses {
		if len(w.servers(x)) > 0 {
			n++
		}
	}
	return n
}

// check detects split brain.
func (w *cluster) check(x netip.Addr) {
	if hosts := w.servers(x); len(hosts) > 1 && w.problem == "" {
		w.problem = fmt.Sprintf("split brain: %v serve %v", hosts, x)
		w.note("%s", w.problem)
	}
}

func (w *cluster) note(format string, args ...any) {
	if len(w.history) > 400 {
		w.history = w.history[200:]
	}
	w.history = append(w.history, fmt.Sprintf("%10.3f ms  ", float64(w.now)/1e6)+fmt.Sprintf(format, args...))
}

// fatal fails the test and prints the latest events.
func (w *cluster) fatal(t *testing.T, seed uint64, problem string) {
	t.Helper()
	t.Fatalf("seed %d: %s\n%s", seed, problem, strings.Join(w.history[max(0, len(w.history)-60):], "\n"))
}
