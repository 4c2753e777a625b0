package world

import (
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"vipd/cluster"
	"vipd/cluster/loop"
	"vipd/vip"
)

// Host is a machine with its disk, kernel and daemon. Its methods return when their effect is complete. Virtual time
// passes during a call only if the method's comment says so.
type Host struct {
	Name        string
	world       *World
	ip          netip.Addr
	links       []string // see Setup.Links; a change takes effect at the next start
	portOffset  int      // is added to the default ports at the next start
	disk        *disk
	unit        loop.Mutex   // held while the daemon is being started or stopped
	unitChanged loop.Topic   // stands for the signals of systemd
	serviceDown atomic.Bool  // makes ServiceCheck fail on this host
	booting     atomic.Bool  // the services are still starting
	announced   atomic.Int64 // how many addresses the host has announced
	gateway     netip.Addr   // what route lookups name as the next hop, if it is valid; guarded by the world's mu

	// The world's mu guards the following fields.
	on            bool
	boots         int
	hardware      driftingClock // measures leases
	kernelTime    driftingClock // the slewed clock, for timers and the fence's timeouts
	asleep        int64         // the total time spent suspended, in nanoseconds
	resumed       time.Time     // the end of the last pause or suspension
	timers        map[*timer]bool
	addresses     []hostAddress
	fence         *table
	hooks         []*hookRun // the prepare and release scripts that are running
	service       hostUnit
	sockets       []*Connection // cleared by a boot
	runtimeStore  []byte        // cleared by a boot
	watchers      map[chan<- struct{}]bool
	fenceWatchers map[chan<- struct{}]bool
	reloads       int // how many firewall reloads are holding the nftables lock
	reloaded      *sync.Cond
	exposedUntil  map[netip.Addr]time.Time // until when the last flush of the firewall excuses split brain
	process       *process                 // nil if no daemon is running
	newest        *process                 // the process that was started last
	ports         map[string]*port         // by network
	diskHistory

	isPrepared       bool // the script /prepare has started the service
	failsNextRequest bool
	ignoresLoopback  bool // the service listens only on the virtual IPs
	isRestored       bool // the disk has been restored from a backup, so that the vote does not count for now

	// These count the active faults of each kind; see network_faults.go.
	tcpBlocked       int
	connectBlocked   int
	udpBlocked       int
	fragmentsBlocked int
	uplinkDown       int

	failingReadBacks int // how many more changes of the addresses succeed, but return an error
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

// isResponsive reports whether vipctl would get a response from a member on the host.
func (h *Host) isResponsive() bool {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	return h.runsVipd()
}

// runsVipd is isResponsive for a caller that holds the world's mu.
func (h *Host) runsVipd() bool {
	return h.process != nil && !h.process.stopped && !h.world.orders.removed[h.Name]
}

// isMissing reports whether the host is a member whose daemon does not run. The caller holds the world's mu.
func (h *Host) isMissing() bool { return !h.runsVipd() && !h.world.orders.removed[h.Name] }

func (h *Host) isWitness() bool {
	return h.world.setup.Witness && h == h.world.hosts[len(h.world.hosts)-1]
}

// Start starts the daemon, and first boots the machine if it is off. It does nothing if the daemon is running.
func (h *Host) Start() {
	h.unit.Lock()
	defer h.unit.Unlock()
	w := h.world
	w.mu.Lock()
	if h.process != nil || w.over {
		w.mu.Unlock()
		return
	}
	if !h.on {
		h.on = true
		h.boots++
		if h.hardware.rate == 0 { // The machine lost power while it was paused or suspended.
			h.setClockRates(1, 1)
		}
	}
	w.mu.Unlock()
	w.note("%s starts", h.Name)
	p, err := h.start()
	for errors.Is(err, syscall.ENOSPC) {
		time.Sleep(100 * time.Millisecond)
		p, err = h.start()
	}
	if err != nil {
		w.Fail("start %s: %v", h.Name, err)
	}
	w.mu.Lock()
	h.process = p
	h.newest = p
	if w.over { // The world has ended while the daemon was starting.
		p.stopRequested = true
		p.end()
	}
	w.observe()
	w.mu.Unlock()
	w.background.Go(p.trackMember)
	w.background.Go(func() { w.attempt(func() { h.supervise(p) }) })
}

// supervise restarts the daemon if it exits without having been asked to, as systemd would.
func (h *Host) supervise(p *process) {
	w := h.world
	<-p.ended
	w.mu.Lock()
	unexpected := h.process == p && !p.stopRequested
	if h.process == p {
		h.process = nil
	}
	w.mu.Unlock()
	if !unexpected {
		return
	}

	w.note("the daemon on %s has exited: %v", h.Name, p.err)
	time.Sleep(100 * time.Millisecond)
	w.mu.Lock()
	stillDown := h.newest == p
	w.mu.Unlock()
	if stillDown {
		h.Start()
	}
}

// Stop stops the daemon with SIGTERM. Virtual time passes while the daemon hands over its groups.
func (h *Host) Stop() {
	h.unit.Lock()
	defer h.unit.Unlock()
	h.world.note("the daemon on %s receives SIGTERM", h.Name)
	if p := h.requestStop(); p != nil {
		<-p.ended
	}
}

// requestStop asks the daemon to exit. It returns the daemon's process, or nil if none is running.
func (h *Host) requestStop() *process {
	h.world.mu.Lock()
	defer h.world.mu.Unlock()
	p := h.process
	if p != nil {
		p.stopRequested = true
		p.end()
		h.process = nil
	}
	return p
}

// Kill ends the daemon with SIGKILL.
func (h *Host) Kill() {
	h.unit.Lock()
	defer h.unit.Unlock()
	h.world.awaitWrites()
	h.world.fault(func() { h.crash(true) }, "the daemon on %s receives SIGKILL", h.Name)
	h.insert(h.disk.copy())
}

// PowerOff cuts the host's power. Data that was not synced is lost.
func (h *Host) PowerOff() {
	h.unit.Lock()
	defer h.unit.Unlock()
	h.powerOff()
}

// powerOff is PowerOff for a caller that holds unit.
func (h *Host) powerOff() {
	h.world.awaitWrites()
	h.world.fault(func() {
		h.crash(false)
		h.world.change(h, func() {
			h.on = false
			h.addresses = nil
			h.fence = nil
			h.sockets = nil
			h.runtimeStore = nil
			h.isPrepared = false
			h.service = hostUnit{isReserved: h.service.isReserved, starts: h.service.starts}
		})
	}, "%s loses power", h.Name)
	h.insert(h.disk.afterPowerLoss())
}

// awaitWrites waits until no write is in progress, so that a disk can be copied.
func (w *World) awaitWrites() {
	w.quiescing.Lock() // Only one goroutine at a time may call Wait.
	defer w.quiescing.Unlock()
	synctest.Wait()
}

// crash ends the daemon's process at once. The caller holds the world's mu.
func (h *Host) crash(hostSurvives bool) {
	p := h.process
	if p == nil {
		return
	}
	h.process = nil
	p.halt(false)
	p.dead = true
	p.wake()
	p.helper.killLeased()
	if boot := h.boots; hostSurvives {
		h.world.after(willDelay, func() { p.helper.executeWill(boot) })
	}
	h.world.network.close(p, hostSurvives)
	p.end()
}

// serves reports whether the host serves an address. The caller holds the world's mu.
func (h *Host) serves(ip netip.Addr) bool {
	if !h.on || h.kernelTime.rate == 0 {
		return false
	}
	for _, address := range h.addresses {
		if address.Prefix.Addr() != ip {
			continue
		}
		now := h.kernelTime.now() // This is slow in virtual time, and clients ask all the time.
		if address.owner != nil && address.until <= now {
			continue
		}
		if h.fence == nil {
			return true
		}
		held, guarded := h.fence.guarded[ip]
		return !guarded || held && now < h.fence.until
	}
	return false
}

// passes reports whether the host's fence lets a guarded address pass. NAT rules would then serve the address even if the
// host does not have it. The caller holds the world's mu.
func (h *Host) passes(ip netip.Addr) bool {
	isRunning := h.on && h.kernelTime.rate != 0
	return isRunning && h.fence != nil && h.fence.guarded[ip] && h.kernelTime.now() < h.fence.until
}

// occupies reports whether the host does anything with an address that only one host may do at a time. The caller holds
// the world's mu.
func (h *Host) occupies(ip netip.Addr) bool {
	return h.serves(ip) || h.passes(ip) || h.runsHookFor(ip) || h.runsUnitFor(ip)
}

// runsHookFor reports whether a prepare or release script is running for an address. The caller holds the world's mu.
func (h *Host) runsHookFor(ip netip.Addr) bool {
	isForIP := func(run *hookRun) bool { return slices.Contains(run.addresses, ip) }
	return !h.isPaused() && slices.ContainsFunc(h.hooks, isForIP)
}

// isPaused reports whether the machine is paused or suspended. The caller holds the world's mu.
func (h *Host) isPaused() bool { return h.kernelTime.rate == 0 }

// notifyWatchers tells the daemon that the host's addresses have changed. The caller holds the world's mu.
func (h *Host) notifyWatchers() {
	for changed := range h.watchers {
		loop.Wake(changed)
	}
}

// AddAddress adds an address manually, like `ip addr add`.
func (h *Host) AddAddress(prefix string) {
	w := h.world
	w.note("an operator adds %s to %s", prefix, h.Name)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.change(h, func() {
		address := vip.Address{Prefix: netip.MustParsePrefix(prefix), Interface: "eth0"}
		h.addresses = append(h.addresses, hostAddress{Address: address})
	})
	h.notifyWatchers()
}
