package health

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/state"
)

// Times of the questions for the other members' addresses.
const (
	askEach         = 10 * time.Second       // and sooner after a takeover, or without an answer
	askEachPerGroup = 100 * time.Millisecond // at least: each question is a broadcast, so with many groups each has its turn more rarely
	askSpacing      = 20 * time.Millisecond  // between two questions of a member, on average
	// Each question is sent up to tries times, since a frame may get lost. An answer takes less than a millisecond on most networks.
	tries        = 3
	answerWithin = 100 * time.Millisecond
	// maxAsked limits how many addresses are asked for at once, and maxDoubts how many a report has.
	maxAsked, maxDoubts = 64, 64
)

// doubtAfter returns how many questions in a row, one each second, have no answer before a member says so: three in a small cluster. By then
// it knows whether it still hears the holder's broadcasts.
func doubtAfter(view *state.State) int {
	interval := presenceInterval(len(view.Nodes))
	return int((networkSilence(interval)+interval)/loop.Tick) + 2
}

// AnswerWatcher asks for the addresses that other members have, as a client does.
type AnswerWatcher struct {
	Base
	kernel  machine.Kernel
	changed chan struct{}         // other members may have to ask now
	trials  map[netip.Addr]*trial // used by Run only

	mu         sync.Mutex
	unanswered map[netip.Addr]ProbeFailure
}

// NewAnswerWatcher returns an AnswerWatcher. It starts nothing.
func NewAnswerWatcher(b Base, kernel machine.Kernel) *AnswerWatcher {
	return &AnswerWatcher{Base: b, kernel: kernel, changed: loop.Subscribe(b.Raft.Commits(), &b.Reports.Changed), trials: map[netip.Addr]*trial{}}
}

// trial is what this member knows of an address that another one has.
type trial struct {
	ProbeFailure
	on     string    // the interface
	due    time.Time // when to ask again
	failed int       // questions in a row without an answer
	doubts bool      // they were enough to say so
}

// AddTo adds to a report the addresses of other members for which this one gets no answer.
func (w *AnswerWatcher) AddTo(report *Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	report.FailedProbes = w.unanswered
}

// Run asks until ctx ends.
func (w *AnswerWatcher) Run(ctx context.Context) error {
	for loop.Sleep(ctx, loop.UntilTick()) {
		if !loop.Woken(w.changed) && !w.anyDue(time.Now()) {
			continue
		}
		view, reports := w.Raft.View(), w.Reports.recent()
		w.trials = trialsOf(view, reports, w.Self.Node, w.trials)
		now := time.Now()
		for _, asked := range w.due(now) {
			w.ask(ctx, now, view, reports, asked)
		}
		if ctx.Err() == nil {
			w.publish()
		}
	}
	return nil
}

// trialsOf returns the addresses that a member should ask for. It keeps what is known of an address while that has the same
// holder.
func trialsOf(view *state.State, reports map[string]Report, self string, before map[netip.Addr]*trial) map[netip.Addr]*trial {
	type network struct{ name, holder string }
	mine, trials := map[network]bool{}, map[netip.Addr]*trial{}
	nodes := slices.Sorted(maps.Keys(reports))
	for holder, said := range reports {
		for group := range said.Holds {
			g := view.Groups[group]
			if holder == self || g == nil || !g.Probe || said.Refused[group] != "" || !view.Nodes[holder].Live() {
				continue
			}
			for _, a := range g.Addresses {
				ip, on := a.Prefix.Addr(), network{a.Interface, holder}
				if _, known := mine[on]; !known {
					mine[on] = slices.Contains(askersAmong(nodes, view, reports, a.Interface, holder), self)
				}
				if !mine[on] || said.InUse[ip.String()] != "" {
					continue
				}
				trials[ip] = before[ip]
				if t := before[ip]; t == nil || t.Holder != holder || t.on != a.Interface {
					trials[ip] = &trial{ProbeFailure: ProbeFailure{Holder: holder}, on: a.Interface}
				}
			}
		}
	}
	return trials
}

func (w *AnswerWatcher) anyDue(now time.Time) bool {
	for _, t := range w.trials {
		if !t.due.After(now) {
			return true
		}
	}
	return false
}

// due returns the addresses to ask for now. The addresses of one question have the same interface, family and holder.
func (w *AnswerWatcher) due(now time.Time) (questions [][]netip.Addr) {
	type kind struct {
		on, holder string
		is6        bool
	}
	all := slices.SortedFunc(maps.Keys(w.trials), func(a, b netip.Addr) int { return w.trials[a].due.Compare(w.trials[b].due) })
	byKind := map[kind][]netip.Addr{}
	for _, ip := range all[:min(len(all), maxAsked)] {
		if t := w.trials[ip]; !t.due.After(now) {
			k := kind{t.on, t.Holder, ip.Is6()}
			byKind[k] = append(byKind[k], ip)
		}
	}
	return slices.Collect(maps.Values(byKind))
}

// ask asks for some addresses that one member has on one interface, and notes the answers.
func (w *AnswerWatcher) ask(ctx context.Context, now time.Time, view *state.State, reports map[string]Report, ips []netip.Addr) {
	of := *w.trials[ips[0]]
	found, err := w.resolve(ctx, view, of.on, ips)
	expected := w.Reports.MACs()
	answered := func(ip netip.Addr) bool { return err != nil || includes(expected, found[ip]) }
	reached := true
	if slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !answered(ip) }) {
		own := w.resolveOwn(ctx, view, of)
		reached = len(own) > 0 || ReceivesHellos(reports, of.on, w.Self.Node, of.Holder)
		expected = append(expected, own...) // some networks answer for every address
	}
	for i, ip := range ips {
		t := w.trials[ip]
		switch {
		case !answered(ip) && found[ip] != nil:
			t.fails(view, now, OtherHost)
			t.By = found[ip].String()
		case !answered(ip) && reached:
			t.fails(view, now, Dropped)
		case !answered(ip):
			t.fails(view, now, HolderUnreachable)
		case err == nil && i == 0 && w.dropsPings(ctx, view, of, ip):
			t.fails(view, now, PingsDropped)
		default:
			t.failed, t.doubts = 0, false
			t.due = now.Add(max(askEach, time.Duration(len(view.Groups))*askEachPerGroup, time.Duration(len(w.trials))*askSpacing))
		}
	}
}

func (t *trial) fails(view *state.State, now time.Time, what ProbeResult) {
	if t.Result == HolderUnreachable && what != HolderUnreachable { // the network may have come back between two questions
		t.failed = 0
	}
	if t.failed++; t.failed == 1 {
		t.Since = now
	}
	if t.doubts = t.failed >= doubtAfter(view); t.doubts {
		t.due = now // behind the others that are due, or maxAsked such addresses would be the only ones asked for
	}
	t.Result, t.By = what, ""
}

// resolve returns which hosts answer on an interface's network for addresses.
func (w *AnswerWatcher) resolve(ctx context.Context, view *state.State, on string, ips []netip.Addr) (map[netip.Addr]net.HardwareAddr, error) {
	found, virtual := map[netip.Addr]net.HardwareAddr{}, view.VirtualAddresses()
	for range tries {
		missing := slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return found[ip] != nil })
		if len(missing) == 0 {
			break
		}
		more, err := w.kernel.Resolve(ctx, on, missing, virtual, answerWithin)
		if err != nil {
			w.Log.Debug("cannot ask for the addresses of another member", "interface", on, "error", err)
			return nil, err
		}
		maps.Copy(found, more)
	}
	return found, nil
}

// resolveOwn returns which hosts answer on a network for the holder's own addresses.
func (w *AnswerWatcher) resolveOwn(ctx context.Context, view *state.State, of trial) []net.HardwareAddr {
	for _, ip := range view.Nodes[of.Holder].IPs() {
		if found, _ := w.resolve(ctx, view, of.on, []netip.Addr{ip}); found[ip] != nil {
			return []net.HardwareAddr{found[ip]}
		}
	}
	return nil
}

// dropsPings reports whether pings to an address are not answered, but pings to the holder's own address are. A holder that
// answers no pings at all proves nothing.
func (w *AnswerWatcher) dropsPings(ctx context.Context, view *state.State, of trial, ip netip.Addr) bool {
	return errors.Is(w.ping(ctx, of.on, ip), os.ErrDeadlineExceeded) && slices.ContainsFunc(view.Nodes[of.Holder].IPs(), func(own netip.Addr) bool {
		return own.Is4() == ip.Is4() && w.ping(ctx, of.on, own) == nil
	})
}

// ping returns nil if an address answers pings, and os.ErrDeadlineExceeded if it does not.
func (w *AnswerWatcher) ping(ctx context.Context, on string, ip netip.Addr) (err error) {
	for range tries {
		if err = w.kernel.Ping(ctx, on, ip, answerWithin); !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
	return err
}

// publish says which addresses are not answered, and reports at once if that has changed.
func (w *AnswerWatcher) publish() {
	unanswered := map[netip.Addr]ProbeFailure{}
	for _, ip := range slices.SortedFunc(maps.Keys(w.trials), netip.Addr.Compare) {
		if t := w.trials[ip]; t.doubts && len(unanswered) < maxDoubts {
			unanswered[ip] = t.ProbeFailure
		}
	}
	w.mu.Lock()
	changed := !maps.Equal(unanswered, w.unanswered)
	w.unanswered = unanswered
	w.mu.Unlock()
	if changed {
		w.Reports.Outdated.Notify()
	}
}
