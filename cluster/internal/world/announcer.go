package world

import (
	"context"
	"net/netip"
	"time"

	"vipd/cluster/platform"
	"vipd/vip/announce"
)

// announcementGaps are the times between the announcements of an address, as in package announce. The last one repeats.
var announcementGaps = []time.Duration{
	100 * time.Millisecond, 400 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second,
}

// announcer updates the clients' neighbour caches. A client sends to the host whose announcement it has received last.
type announcer struct {
	*process
	permit func(netip.Addr) bool
	// calls counts the calls of Announce. current has the number of the call that announces each address.
	calls   int
	current map[netip.Addr]int
}

// OpenAnnouncer implements platform.Kernel.
func (k processKernel) OpenAnnouncer(permit, _ func(netip.Addr) bool) platform.Announcer {
	return &announcer{process: k.process, permit: permit, current: map[netip.Addr]int{}}
}

// Announce implements platform.Announcer.
func (a *announcer) Announce(targets []announce.Target) {
	w := a.host.world
	a.host.announced.Add(int64(len(targets)))
	w.mu.Lock()
	a.calls++
	call := a.calls
	for _, target := range targets {
		a.current[target.Addr] = call
	}
	w.mu.Unlock()
	a.send(targets, call, 0)
}

// send announces those targets that no later call has taken over or stopped, and schedules the next round.
func (a *announcer) send(targets []announce.Target, call, round int) {
	w := a.host.world
	isPermitted := make([]bool, len(targets))
	for i, target := range targets {
		isPermitted[i] = a.permit(target.Addr) // This takes locks of the daemon, so it must not run under mu.
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var left []announce.Target
	for i, target := range targets {
		if a.current[target.Addr] != call || a.dead {
			continue
		}
		left = append(left, target)
		if isPermitted[i] && !a.stopped && a.host.ports[target.Interface].sends() {
			w.network.neighbors[target.Addr] = a.host
		}
	}
	w.observe()
	if len(left) > 0 && !w.over {
		time.AfterFunc(announcementGaps[min(round, len(announcementGaps)-1)], func() { a.send(left, call, round+1) })
	}
}

// Stop implements platform.Announcer.
func (a *announcer) Stop(ips []netip.Addr) {
	a.host.world.mu.Lock()
	defer a.host.world.mu.Unlock()
	for _, ip := range ips {
		delete(a.current, ip)
	}
}

// Close implements platform.Announcer.
func (a *announcer) Close() error {
	a.host.world.mu.Lock()
	defer a.host.world.mu.Unlock()
	clear(a.current)
	return nil
}

func (*announcer) SetGroups(int)                  {}
func (*announcer) Conflicts() []announce.Conflict { return nil }

func (*announcer) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
