package main

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/probe"
)

const (
	// pollInterval is how often each node's status is requested.
	pollInterval = 400 * time.Millisecond
	// recordFor is the length of one recording, which stays in memory until it is analysed. Between two recordings, the
	// addresses are unwatched for as long as the next prober takes to start.
	recordFor = 5 * time.Minute
)

// Span is a period, in time since the start of the run.
type Span struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
	// Who is the host that the period refers to, if any.
	Who string `json:"who,omitempty"`
}

// Lane holds the observations of one node.
type Lane struct {
	Node string `json:"node"`
	Up   []Span `json:"up"`    // The daemon responded on its socket.
	Held []Span `json:"lease"` // The node had a lease.
	Led  []Span `json:"led"`   // The node was the leader and had a lease.
	// Earlier is when the node ran the version that the cluster started with.
	Earlier []Span `json:"earlier,omitempty"`
	// Busiest is the highest rate of commands per second over a period of at least busyFor, which ended at BusiestAt.
	Busiest   float64       `json:"busiest"`
	BusiestAt time.Duration `json:"busiest_at_ns"`
	from      mark
}

// busyFor is the period over which the command rate is measured.
const busyFor = 10 * time.Second

// mark is the latest log index at some time.
type mark struct {
	at    time.Duration
	index uint64
}

// recordIndex records a node's latest log index. Progress while a node catches up does not count towards its command rate.
func (l *Lane) recordIndex(index uint64, now time.Duration) {
	span := now - l.from.at
	leaseIsNew := len(l.Held) == 0 || now-l.Held[len(l.Held)-1].From < span
	switch {
	case index < l.from.index || l.from.index == 0 || leaseIsNew:
		l.from = mark{now, index}
	case span >= busyFor:
		if rate := float64(index-l.from.index) / span.Seconds(); rate > l.Busiest {
			l.Busiest = rate
			l.BusiestAt = now
		}
		l.from = mark{now, index}
	}
}

// watcher records the nodes' status and a client's view of the addresses.
type watcher struct {
	arena *arena
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu      sync.Mutex
	lanes   []*Lane
	current *probe.Probe
	reports []probe.Report
	err     error
}

func startWatcher(a *arena) (*watcher, error) {
	p, err := probe.Start(a.probeOptions())
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	w := &watcher{arena: a, stop: stop, current: p}
	for _, n := range a.Nodes {
		lane := &Lane{Node: n.Name}
		w.lanes = append(w.lanes, lane)
		w.tasks.Go(func() { w.pollStatus(ctx, n, lane) })
	}
	w.tasks.Go(func() { w.rotateRecordings(ctx) })
	return w, nil
}

// end stops the watcher. Afterwards, lanes and reports are complete.
func (w *watcher) end() error {
	w.stop()
	w.tasks.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current == nil {
		return w.err
	}
	report, err := w.current.Stop()
	w.current = nil
	w.err = errors.Join(w.err, err)
	w.reports = append(w.reports, report)
	return w.err
}

// rotateRecordings starts a new recording periodically.
func (w *watcher) rotateRecordings(ctx context.Context) {
	tick := time.NewTicker(recordFor)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		w.next()
	}
}

// next starts a new recording as soon as the previous one has stopped, and analyses that one concurrently.
func (w *watcher) next() {
	w.mu.Lock()
	defer w.mu.Unlock()
	previous, at := w.current, len(w.reports)
	w.reports = append(w.reports, probe.Report{})
	w.tasks.Go(func() {
		report, err := previous.Stop()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.reports[at] = report
		w.err = errors.Join(w.err, err)
	})
	<-previous.Done()
	next, err := probe.Start(w.arena.probeOptions())
	if err == nil {
		w.current = next
	}
	w.err = errors.Join(w.err, err)
}

// await waits until a host serves an address. If host is empty, any host will do.
func (w *watcher) await(ctx context.Context, addr netip.Addr, host string) error {
	w.mu.Lock()
	p := w.current
	w.mu.Unlock()
	return p.Await(ctx, addr, host)
}

// pollStatus polls a node's status.
func (w *watcher) pollStatus(ctx context.Context, n *harness.Node, lane *Lane) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		callCtx, cancel := context.WithTimeout(ctx, pollInterval)
		s, err := n.Status(callCtx)
		cancel()
		now := w.arena.since()
		up := err == nil
		extend(&lane.Up, up, now)
		extend(&lane.Held, up && s.Quorum, now)
		extend(&lane.Earlier, w.arena.releases.upgrade && up && s.Version != harness.NextVersion, now)
		if up && s.Quorum {
			lane.recordIndex(s.Index, now)
		}
		extend(&lane.Led, up && s.Quorum && s.Leader == n.Name, now)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// extend lengthens the last span if the condition still holds, or starts a new span if it has just become true.
func extend(spans *[]Span, holds bool, now time.Duration) {
	if !holds {
		return
	}
	if last := len(*spans) - 1; last >= 0 && now-(*spans)[last].To < 2*pollInterval+pollInterval/2 {
		(*spans)[last].To = now
		return
	}
	*spans = append(*spans, Span{From: now, To: now})
}
