package health

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
)

// The [NetworkWatcher] finds out whether the members hear each other on the networks of the groups. The cluster itself may
// use another network, and a switch port that has a carrier may still pass nothing: then the lease is renewed, and no client
// reaches the holder.

const (
	// sendEach is the interval between a member's broadcasts in a small cluster. It looks as often for the broadcasts of
	// others.
	sendEach = 300 * time.Millisecond
	// quickMembers is how many members may broadcast that often. If there are more, each broadcasts more rarely, because
	// every host of the network receives all broadcasts.
	quickMembers = 16
)

// presenceInterval returns the interval between a member's broadcasts, for the number of members of the cluster. It is the same on all networks
// and hosts, so that a listener knows what to expect.
func presenceInterval(members int) time.Duration {
	return sendEach * time.Duration(max(1, (members+quickMembers-1)/quickMembers))
}

// networkSilence returns how long a member may be silent before it counts as unheard: two broadcasts may be lost.
func networkSilence(interval time.Duration) time.Duration { return 7 * interval / 2 }

// NetworkWatcher broadcasts this member's presence on the groups' interfaces, and records which other members do so.
type NetworkWatcher struct {
	Base
	cluster string // its ID; broadcasts of other clusters do not count
	kernel  machine.Kernel
	ports   map[string]*port // by interface; used by Run only

	mu      sync.Mutex
	unheard map[string][]string
	cutOff  []string
}

// NewNetworkWatcher returns a NetworkWatcher. It starts nothing.
func NewNetworkWatcher(b Base, kernel machine.Kernel, cluster string) *NetworkWatcher {
	return &NetworkWatcher{Base: b, kernel: kernel, cluster: cluster, ports: map[string]*port{}}
}

// AddTo adds to a report, for each interface on which this member listens, the members that it does not hear there; and the interfaces
// on which it is cut off from the others. All are sorted.
func (w *NetworkWatcher) AddTo(report *Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	report.MissingHellos, report.IsolatedOn = w.unheard, w.cutOff
}

// Run broadcasts and listens until ctx ends.
func (w *NetworkWatcher) Run(ctx context.Context) error {
	timer, err := w.Clock.NewTimer() // it costs an idle process less than one of Go's
	if err != nil {
		return fmt.Errorf("watch the networks: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = timer.Close() })
	interval, last := sendEach, time.Now()
	setTimer := func() {
		next := loop.NextBeat(last.Add(interval-sendEach/2), sendEach)
		_ = timer.Set(int64(w.Clock.Now().Add(time.Until(next)))) // it fails only when it is closed
	}
	setTimer()
	timer.Wait(func() {
		now := time.Now()
		interval, last = w.step(now, now.Sub(last), interval), now
		setTimer()
	})
	for name := range w.ports {
		w.closePort(name)
	}
	return nil
}

// step broadcasts and looks at what has arrived in the time that has passed. It returns the interval from now on.
func (w *NetworkWatcher) step(now time.Time, passed, interval time.Duration) time.Duration {
	w.openPorts()
	view, unheard, cutOff := w.Raft.View(), map[string][]string{}, []string(nil)
	for name, p := range w.ports {
		if passed > networkSilence(interval) {
			p.forget() // this process itself was held up
		}
		said := w.Reports.MissingHellos(name)
		delete(said, w.Self.Node)
		unheard[name] = p.look(w.cluster, now, interval, said)
		said[w.Self.Node] = unheard[name]
		if p.isCutOff(now, 2*interval, !said.isInMainPart(w.Self.Node) && len(said.Isolated()) > 0) {
			cutOff = append(cutOff, name)
		}
	}
	slices.Sort(cutOff)
	w.set(unheard, cutOff)
	return presenceInterval(len(view.Nodes))
}

func (w *NetworkWatcher) set(unheard map[string][]string, cutOff []string) {
	w.mu.Lock()
	changed := !maps.EqualFunc(unheard, w.unheard, slices.Equal) || !slices.Equal(cutOff, w.cutOff)
	w.unheard, w.cutOff = unheard, cutOff
	w.mu.Unlock()
	if changed {
		w.Reports.Outdated.Notify()
	}
}

// openPorts listens on the interfaces that groups use now, and broadcasts there. An interface that refuses is tried again the next
// time: one of the same name may have replaced it.
func (w *NetworkWatcher) openPorts() {
	used := w.Reports.WorkingInterfaces()
	for name := range w.ports {
		if !slices.Contains(used, name) {
			w.closePort(name)
		}
	}
	for _, name := range used {
		if w.ports[name] == nil {
			opened, err := w.kernel.OpenPresence(name)
			if err != nil {
				w.Log.Debug("members cannot hear each other", "interface", name, "error", err)
				continue
			}
			w.ports[name] = &port{Presence: opened, heard: map[string]time.Time{}}
		}
		if err := w.ports[name].Send([]byte(w.cluster + "\n" + w.Self.Node)); err != nil {
			w.Log.Debug("members do not hear this one", "interface", name, "error", err)
			w.closePort(name)
		}
	}
}

func (w *NetworkWatcher) closePort(name string) {
	if err := w.ports[name].Close(); err != nil {
		w.Log.Debug("close a packet socket", "interface", name, "error", err)
	}
	delete(w.ports, name)
}

// port is an interface on which this member listens.
type port struct {
	machine.Presence
	heard       map[string]time.Time // by member: when it was last heard, or since when it should be
	cutOffSince time.Time            // zero: it is not
}

func (p *port) forget() {
	clear(p.heard)
	p.cutOffSince = time.Time{}
}

// look records whose broadcasts have arrived. It returns the members that have been silent for too long, sorted.
func (p *port) look(cluster string, now time.Time, interval time.Duration, members Segment) (unheard []string) {
	for _, message := range p.Receive() {
		if of, node, ok := bytes.Cut(message, []byte("\n")); ok && string(of) == cluster {
			p.heard[string(node)] = now
		}
	}
	maps.DeleteFunc(p.heard, func(node string, _ time.Time) bool { _, listens := members[node]; return !listens })
	for node := range members {
		if p.heard[node].IsZero() {
			p.heard[node] = now
		}
		if now.Sub(p.heard[node]) > networkSilence(interval) {
			unheard = append(unheard, node)
		}
	}
	slices.Sort(unheard)
	return unheard
}

// isCutOff returns whether this member has been cut off for long enough to say so. reported: it is cut off now, by the
// reports.
func (p *port) isCutOff(now time.Time, longEnough time.Duration, reported bool) bool {
	switch {
	case !reported:
		p.cutOffSince = time.Time{}
	case p.cutOffSince.IsZero():
		p.cutOffSince = now
	}
	return reported && now.Sub(p.cutOffSince) >= longEnough
}

// UnheardOnNetwork maps each member that listens on a network to those listening members that it does not hear there.
type Segment map[string][]string

// CutOff returns the members that do not hear, or are not heard by, the main part of the network, sorted. The main part are the
// members that are in touch with a majority, themselves included. Without one, as on a network that passes no broadcasts or
// between two members, nobody can say who is cut off.
func (u Segment) Isolated() []string {
	cutOff := slices.DeleteFunc(slices.Sorted(maps.Keys(u)), u.isInMainPart)
	if len(cutOff) == len(u) {
		return nil
	}
	return cutOff
}

// isInMainPart reports whether a majority hears a member and is heard by it.
func (u Segment) isInMainPart(member string) bool {
	n := 0
	for other, unheard := range u {
		if !slices.Contains(unheard, member) && !slices.Contains(u[member], other) {
			n++
		}
	}
	return 2*n > len(u)
}
