// Package announce tells the neighbours on a link which host has an address, by gratuitous ARP for IPv4 (RFC 5227
// section 3, RFC 5944 section 4.6) and by unsolicited neighbour advertisements for IPv6 (RFC 4861 section 7.2.6).
//
// It sends complete frames through packet sockets, so neither routing nor the state of the address in the kernel
// matters. The fence does not see these frames either: only [Announcer.Stop] and [Options].Permit keep a host from
// announcing an address that it has lost.
//
// An [Announcer] also detects address conflicts and defends its addresses (RFC 5227). [Probe] checks that an address is
// free, [Resolve] checks that it is served, and [LinkTest] and [HelloSocket] check that a link carries frames.
package announce

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"vipd/vip"
)

// Target is an address and the interface on which to announce it.
type Target struct {
	Addr      netip.Addr
	Interface string
}

// Options configure an Announcer.
type Options struct {
	Logger *slog.Logger
	// Shared reports whether an address is shared with VRRP routers outside the cluster. Such an address is not
	// defended. Shared must not call the Announcer.
	Shared func(netip.Addr) bool
	// repeats are the ascending delays after Announce at which an address is announced again, before the periodic
	// refresh takes over. Nil means defaultRepeats.
	repeats []time.Duration
	// Permit reports whether this host may still announce an address. It is called immediately before each frame; if it
	// returns false, that frame is not sent. A process that was stopped in between must not announce an address that
	// another host has since taken over. Permit must be fast and must not call the Announcer.
	Permit func(netip.Addr) bool
}

// Announcer announces addresses: first in the goroutine that calls Announce, and again from Run. Its methods may be
// called concurrently.
type Announcer struct {
	Options
	wakeup         chan struct{} // wakes Run to read the schedule again
	mu             sync.Mutex    // held while Announce sends, and for each repeat
	schedule       *schedule
	sender         *sender
	states         map[string]string // last logged state of each interface
	conflicts      conflictTable
	conflictChecks *rate.Limiter
	listenersStale bool // the listeners do not match the schedule
}

// New returns an Announcer. It starts no goroutine.
func New(opts Options) *Announcer {
	if opts.repeats == nil {
		opts.repeats = defaultRepeats
	}
	return &Announcer{
		Options:        opts,
		wakeup:         make(chan struct{}, 1),
		schedule:       newSchedule(opts.repeats),
		sender:         newSender(),
		states:         map[string]string{},
		conflicts:      conflictTable{},
		conflictChecks: rate.NewLimiter(checkRate, packetBurst),
	}
}

// Close closes the sockets. Call it after Run has returned. The Announcer cannot be used afterwards.
func (a *Announcer) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sender.close()
	return nil
}

// Announce sends the first announcement of each target, in the given order, before it returns. Run sends the repeats.
// Announce never blocks on an interface: if the transmit queue is full, Run retries shortly. Announcing a target again
// restarts its repeats.
func (a *Announcer) Announce(targets []Target) {
	if len(targets) == 0 {
		return
	}
	a.mu.Lock()
	a.listenersStale = true
	a.sender.beginBurst()
	for _, e := range a.schedule.add(time.Now(), targets) {
		if slices.Contains(a.schedule.entries[e.target.Addr], e) { // false if a later target replaced this one
			a.send(e)
		}
	}
	a.mu.Unlock()
	a.wake()
}

// SetGroups sets the number of groups in the cluster. With more groups, each address is refreshed less often, which
// keeps the cluster's total broadcast rate constant.
func (a *Announcer) SetGroups(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.schedule.groups = n
}

func (a *Announcer) wake() {
	select {
	case a.wakeup <- struct{}{}:
	default:
	}
}

// Stop ends the announcements of addresses. No frame is sent for them after it returns.
func (a *Announcer) Stop(addrs []netip.Addr) {
	if len(addrs) == 0 {
		return
	}
	a.mu.Lock()
	for _, addr := range addrs {
		a.schedule.stop(addr)
		delete(a.conflicts, addr)
	}
	a.listenersStale = true
	a.mu.Unlock()
	a.wake()
}

// maxQueuedConflicts is how many conflicting packets can queue up while Run is sending.
const maxQueuedConflicts = 256

// Run sends the repeats and defends the announced addresses (RFC 5227 section 2.4). It returns ctx's error when ctx is
// done.
func (a *Announcer) Run(ctx context.Context) error {
	conflicts := make(chan received, maxQueuedConflicts)
	listeners, stop := a.listen(ctx, conflicts)
	defer stop()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		case <-a.wakeup:
		case c := <-conflicts:
			a.handleConflict(c)
			for range len(conflicts) { // drain the queue before the next pass
				a.handleConflict(<-conflicts)
			}
		}
		timer.Reset(a.pass())
		a.updateListeners(listeners)
	}
}

// pass sends the announcements that are due, up to maxPass, and returns how long to wait before the next call.
func (a *Announcer) pass() time.Duration {
	a.mu.Lock()
	a.sender.beginBurst()
	a.mu.Unlock()
	for range maxPass {
		if wait := a.step(); wait > 0 {
			return wait
		}
	}
	return pause
}

// step sends the first announcement that is due. If none is, it returns how long to wait for the next one.
func (a *Announcer) step() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	e, wait := a.schedule.next(time.Now())
	if e != nil {
		a.send(e)
	}
	return wait
}

// send sends an entry's announcement, unless this host may no longer do so.
func (a *Announcer) send(e *entry) {
	now := time.Now()
	if !a.Permit(e.target.Addr) {
		a.schedule.done(e, now)
		return
	}
	err := a.sender.send(e.target, e.round)
	if !errors.Is(err, errBusy) {
		a.schedule.done(e, now)
	} else if a.schedule.retry(e, now) {
		return // The error is logged only when the last retry has failed.
	}
	a.logState(e.target.Interface, err)
}

// logState logs the state of an interface if it has changed.
func (a *Announcer) logState(name string, err error) {
	state := ""
	if err != nil {
		state = err.Error()
	}
	if a.states[name] == state {
		return
	}
	a.states[name] = state
	switch {
	case err == nil:
		a.Logger.Info("announcing addresses again", "interface", name)
	case errors.Is(err, errNoNeighbours):
		a.Logger.Debug("cannot announce addresses", "interface", name, "error", err)
	default:
		a.Logger.Warn("cannot announce addresses", "interface", name, "error", err)
	}
}

// Conflicts returns the conflicts of the last minute for the addresses that are announced here, sorted by address.
func (a *Announcer) Conflicts() []Conflict {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conflicts.recent(time.Now())
}

// handleConflict records a conflict and defends the address. A neighbour that has received a former holder's stale
// gratuitous ARP keeps the wrong MAC address until it receives a newer one.
func (a *Announcer) handleConflict(r received) {
	a.mu.Lock()
	announced := len(a.schedule.entries[r.ip]) > 0
	a.mu.Unlock()
	if !announced { // with many addresses, the listeners do not filter
		return
	}
	if !a.conflictChecks.Allow() {
		return
	}
	interfaces, err := net.Interfaces()
	own := slices.ContainsFunc(interfaces, func(i net.Interface) bool { return slices.Equal(i.HardwareAddr, r.mac) })
	if err != nil || own {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	onInterface := func(e *entry) bool { return isInterface(e.target.Interface, r.index) }
	at := slices.IndexFunc(a.schedule.entries[r.ip], onInterface)
	if at < 0 || !a.Permit(r.ip) || a.Shared(r.ip) {
		return
	}
	e := a.schedule.entries[r.ip][at]
	if r.at.Before(e.start) { // the previous holder's announcement, which was still queued
		return
	}
	defend, isNew := a.conflicts.add(Conflict{Target: e.target, MAC: r.mac, LastSeen: time.Now()})
	if isNew {
		a.Logger.Warn("address conflict: another host claims a virtual IP that this node holds",
			"address", r.ip, "interface", e.target.Interface, "claimed_by", r.mac.String())
	}
	if defend {
		a.sender.beginBurst()
		a.logState(e.target.Interface, a.sender.send(e.target, 0))
	}
}

func isInterface(name string, index int) bool {
	i, err := vip.InterfaceByName(name)
	return err == nil && i.Index == index
}

// listen opens a listener for each address family and forwards what they receive to conflicts. Call stop after ctx is
// done to close them.
func (a *Announcer) listen(ctx context.Context, conflicts chan<- received) (listeners []*listener, stop func()) {
	var readers sync.WaitGroup
	for _, ipv6 := range []bool{false, true} {
		l, err := openListener(ipv6)
		if errors.Is(err, unix.EAFNOSUPPORT) {
			continue // this host has no IPv6
		}
		if err != nil {
			a.Logger.Warn("cannot detect address conflicts", "error", err)
			continue
		}
		listeners = append(listeners, l)
		readers.Go(func() { l.forward(ctx, conflicts) })
	}
	return listeners, func() {
		for _, l := range listeners {
			_ = l.file.Close()
		}
		readers.Wait()
	}
}

// updateListeners tells the listeners which addresses are announced, if that has changed.
func (a *Announcer) updateListeners(listeners []*listener) {
	a.mu.Lock()
	if !a.listenersStale {
		a.mu.Unlock()
		return
	}
	a.listenersStale = false
	announced := slices.Collect(maps.Keys(a.schedule.entries))
	a.mu.Unlock()
	for _, l := range listeners {
		otherFamily := func(ip netip.Addr) bool { return ip.Is6() != l.ipv6 }
		if err := l.setAddresses(slices.DeleteFunc(slices.Clone(announced), otherFamily)); err != nil {
			a.Logger.Warn("cannot detect address conflicts", "error", err)
		}
	}
}
