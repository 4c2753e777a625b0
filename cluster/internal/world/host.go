package world

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"vipd/cluster"
	"vipd/cluster/loop"
	"vipd/vip"
)

// Host is a machine with its disk, kernel and daemon. Its methods cause events on it. They return when the event is
// complete; virtual time passes only if the comment says so.
type Host struct {
	Name  string
	world *World
	ip    netip.Addr
	disk  *disk
	// service is locked while the daemon is started or stopped.
	service loop.Mutex
	// serviceDown makes ServiceCheck fail on this host.
	serviceDown atomic.Bool

	// The world's mu guards the following fields.
	on             bool // it is turned on
	boots          int
	hardware       driftingClock // the clock that measures leases
	kernelTime     driftingClock // the adjusted clock, for timers and the fence's timeouts
	asleep         int64
	resumed        time.Time // when it was last resumed after a pause
	timers         map[*timer]bool
	addresses      []hostAddress
	fence          *table
	runtimeStore   []byte // the runtime store, which a boot clears
	watchers       map[chan<- struct{}]bool
	process        *process // nil: no daemon is running
	newest         *process // the process that was started last
	tcpBlocked     int      // number of faults that block connections to it
	connectBlocked int      // number of faults that block new connections to it
	udpBlocked     int      // number of faults that block datagrams to it
	unplugged      int      // number of faults that block its port on the clients' network
	vipsFiltered   int      // number of faults that have its port there pass only its own address
	excused        bool     // it does not count as healthy, for example because it is drained
	backup         Snapshot // of its disk, from an earlier moment
}

// Node returns the daemon's node, for sending commands, or nil if no daemon is running.
func (h *Host) Node() *cluster.Node {
	if p := h.running(); p != nil {
		return p.node
	}
	return nil
}

func (h *Host) running() *process {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	return h.process
}

// Start starts the daemon. It first turns the machine on, if necessary.
func (h *Host) Start() {
	h.service.Lock()
	defer h.service.Unlock()
	w := h.world
	w.mu.Lock()
	if h.process != nil || w.over {
		w.mu.Unlock()
		return
	}
	if !h.on {
		h.on = true
		h.boots++
	}
	w.mu.Unlock()
	w.note("%s starts", h.Name)
	p, err := h.start()
	for errors.Is(err, syscall.ENOSPC) {
		time.Sleep(100 * time.Millisecond)
		p, err = h.start()
	}
	if err != nil {
		w.Fail("%s does not start: %v", h.Name, err)
	}
	w.mu.Lock()
	h.process, h.newest = p, p
	w.gaps.disturbed[route{h.ip, h.ip}] = time.Now()
	w.mu.Unlock()
	w.background.Go(func() { w.attempt(func() { h.supervise(p) }) })
}

// follow restarts the daemon when it exits by itself, like the service manager.
func (h *Host) supervise(p *process) {
	<-p.ended
	h.world.mu.Lock()
	byItself := h.process == p && !p.stopRequested
	if h.process == p {
		h.process = nil
	}
	h.world.mu.Unlock()
	if byItself {
		h.world.note("%s's daemon ended: %v", h.Name, p.err)
		time.Sleep(100 * time.Millisecond)
		h.world.mu.Lock()
		again := h.newest == p
		h.world.mu.Unlock()
		if again {
			h.Start()
		}
	}
}

// Stop stops the daemon, like the service manager. Virtual time passes while the daemon hands over its groups.
func (h *Host) Stop() {
	h.service.Lock()
	defer h.service.Unlock()
	h.world.note("%s is stopped", h.Name)
	if p := h.requestStop(); p != nil {
		<-p.ended
	}
}

// ask asks the daemon to exit, and returns its process, or nil if none is running.
func (h *Host) requestStop() *process {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	p := h.process
	if p != nil {
		p.stopRequested, h.process = true, nil
		p.end()
	}
	return p
}

// Kill ends the daemon with kill -9.
func (h *Host) Kill() { h.kill("%s is killed", true) }

// PowerOff turns the host off. Data that were not synced are lost.
func (h *Host) PowerOff() { h.kill("%s loses its power", false) }

func (h *Host) kill(how string, tell bool) {
	h.service.Lock()
	defer h.service.Unlock()
	synctest.Wait() // until no write is in progress, because the disk is copied
	w := h.world
	w.note(how, h.Name)
	w.mu.Lock()
	p := h.process
	if p != nil {
		p.halt(false)
		p.dead, h.process = true, nil
		p.wake()
		w.network.close(p, tell)
		p.end()
	}
	if !tell {
		w.change(h, func() { h.on, h.addresses, h.fence, h.runtimeStore = false, nil, nil, nil })
	}
	w.mu.Unlock()
	if tell {
		h.insert(h.disk.copy())
	} else {
		h.insert(h.disk.afterPowerLoss())
	}
}

// serves reports whether the host serves an address. The caller holds the world's mu.
func (h *Host) serves(ip netip.Addr) bool {
	if !h.on || h.kernelTime.rate == 0 {
		return false
	}
	for _, has := range h.addresses {
		if has.Prefix.Addr() != ip || has.owner != nil && has.until <= h.kernelTime.now() {
			continue
		}
		if h.fence == nil {
			return true
		}
		held, guarded := h.fence.guarded[ip]
		return !guarded || held && h.kernelTime.now() < h.fence.until
	}
	return false
}

// AddAddress adds an address manually, like `ip addr add`.
func (h *Host) AddAddress(prefix string) {
	w := h.world
	w.note("somebody adds %s to %s", prefix, h.Name)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.change(h, func() {
		h.addresses = append(h.addresses, hostAddress{Address: vip.Address{Prefix: netip.MustParsePrefix(prefix), Interface: "eth0"}})
	})
	for changed := range h.watchers {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}
