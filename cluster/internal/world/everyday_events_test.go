package world

import (
	"fmt"
	"slices"
	"time"

	"vipd/cluster/api"
)

// everydayEvent is something that happens to people's clusters.
type everydayEvent struct {
	name  string
	row   row
	begin func(w *World, victim *Host) (end func())
	hits  reach
	// isCommand is set if an operator causes the event, so that it needs a working cluster.
	isCommand bool
	// isCommon is set if `make test` plays the event in every setup.
	isCommon bool
	network  string // the one that the event affects, if any
}

// reach says whom an event can hit.
type reach int

const (
	anyNode  reach = iota
	anyHost        // but not the witness
	everyone       // the event has no single victim
)

// events returns what can happen to a setup.
func (s everydaySetup) events() []everydayEvent {
	events := slices.Concat(hostEvents, s.serviceEvents(), s.commands())
	for _, network := range s.networks() {
		events = append(events, s.cableEvents(network)...)
	}
	for i, e := range events {
		if e.name == pathCut.name && s.uses(fallsBack) {
			events[i] = splitPair
		}
	}
	return events
}

var pathCut = everydayEvent{name: "path to a peer cut", row: harmless, begin: func(w *World, h *Host) func() {
	return w.CutPath(h, w.Hosts(h)[0])
}}

// Without that path, both hosts of a pair serve. Clients then follow the one that remains.
var splitPair = everydayEvent{name: "hosts separated", row: plannedMove, begin: func(w *World, h *Host) func() {
	w.touch(w.Holder("g1"))
	return pathCut.begin(w, h)
}}

// This disk has no reserve, so the daemon restarts once it can write again.
var fullDisk = everydayEvent{name: "disk full", row: failover, begin: func(w *World, h *Host) func() {
	w.touch(h)
	h.FullDisk(true)
	return func() { h.FullDisk(false) }
}}

var hostEvents = []everydayEvent{
	{name: "power loss", row: failover, begin: powerOff, isCommon: true},
	{name: "reboot", row: plannedMove, begin: func(w *World, h *Host) func() {
		h.Stop()
		return powerOff(w, h)
	}},
	{name: "daemon killed", row: failover, begin: kill},
	{name: "daemon crashes and restarts", row: failover, begin: func(w *World, h *Host) func() {
		w.failFor(100*time.Millisecond, kill, h)
		return nothing
	}},
	{name: "daemon hangs", row: failover, begin: halt},
	{name: "daemon restarted", row: plannedMove, begin: func(w *World, h *Host) func() {
		w.failFor(100*time.Millisecond, stop, h)
		return nothing
	}},
	{name: "machine paused", row: failover, begin: pauseMachine},
	{name: "machine suspended", row: failover, begin: func(_ *World, h *Host) func() { return h.Suspend() }},

	{name: "disk slow", row: harmless, begin: slowDisk(300 * time.Millisecond)},
	fullDisk,
	{name: "disk restored", row: failover, begin: restoreDisk, isCommand: true},

	pathCut,
	{name: "TCP blocked", row: harmless, begin: (*World).BlockTCP},
	{name: "UDP blocked", row: failover, begin: (*World).BlockUDP},
	{name: "fragments blocked", row: harmless, begin: (*World).BlockFragments},
}

func (s everydaySetup) cableEvents(network string) []everydayEvent {
	// The lease notices a fault on the only network. If it has another link, the probes have to.
	silent, hits := deadPort, anyHost
	if len(s.networks()) == 1 {
		silent = failover
	}
	if network == s.clusterNetwork() {
		hits = anyNode
	}
	cable := func(name string, r row, fault func(*World, *Host, string) func()) everydayEvent {
		begin := func(w *World, h *Host) func() { return fault(w, h, network) }
		return everydayEvent{name: network + " " + name, row: r, begin: begin, hits: hits, network: network}
	}
	events := []everydayEvent{
		cable("pulled", failover, (*World).PullCable),
		cable("cut", silent, (*World).CutCable),
		cable("cut outbound", silent, (*World).CutOutbound),
		{name: network + " switch reboots", row: failover, hits: everyone, network: network, begin: func(w *World, _ *Host) func() {
			return w.RebootSwitch(network)
		}},
	}
	events[0].isCommon = true
	events[1].isCommon = silent == deadPort
	// A host of a pair that hears nothing, and has no link of its own, has to assume that its peer is dead, as with keepalived.
	if s.Hosts > 2 || len(s.networks()) > 1 {
		events = append(events, cable(cutInbound, silent, (*World).CutInbound))
	}
	lossy := func(percent float64, r row) everydayEvent {
		return cable(fmt.Sprintf("loses %.0f percent", percent), r, func(w *World, h *Host, network string) func() {
			return w.DamageCable(h, network, percent/100)
		})
	}
	events = append(events, lossy(1, harmless), lossy(10, failover), lossy(40, failover))
	if network == serviceNetwork {
		events = append(events, everydayEvent{name: "eth0 drops VIPs", row: filteredPort, begin: (*World).FilterVIPs, hits: anyHost})
	}
	return events
}

func (s everydaySetup) serviceEvents() (events []everydayEvent) {
	if s.uses("http://") {
		events = append(events,
			everydayEvent{name: "service fails", row: failedCheck, hits: anyHost, begin: func(_ *World, h *Host) func() {
				return failService(h)
			}},
			everydayEvent{name: "service fails everywhere", row: failedCheck, hits: everyone, begin: func(w *World, _ *Host) func() {
				return failService(w.hosts...)
			}},
			everydayEvent{name: "one request fails", row: failedCheck, hits: anyHost, begin: func(w *World, h *Host) func() {
				w.touch(h)
				h.FailOneRequest()
				return nothing
			}})
	}
	if s.uses("about: role") {
		events = append(events, everydayEvent{name: "promoted", row: failedCheck, hits: anyHost, begin: func(_ *World, h *Host) func() {
			h.MakePrimary()
			return nothing
		}})
	}
	if s.uses("about: outside") {
		events = append(events,
			everydayEvent{name: "uplink fails", row: failedCheck, hits: anyHost, begin: (*World).CutUplink},
			everydayEvent{name: "gateway ignores checks", row: harmless, hits: everyone, begin: func(w *World, _ *Host) func() {
				return w.MuteGateway()
			}})
	}
	for i := range events {
		events[i].isCommon = true
	}
	return events
}

func (s everydaySetup) commands() []everydayEvent {
	events := []everydayEvent{
		{name: "group added", row: harmless, hits: everyone, begin: addGroup},
		{name: "pause", row: harmless, hits: everyone, begin: func(w *World, h *Host) func() {
			order(h, api.PauseRequest{On: true})
			return func() { order(h, api.PauseRequest{}) }
		}},
	}
	if s.uses("about: role") {
		return asCommands(events) // Only the primary can serve, so vipd refuses the other commands.
	}
	events = append(events,
		everydayEvent{name: "move", row: plannedMove, hits: everyone, begin: func(w *World, h *Host) func() {
			w.touch(h)
			order(h, api.MoveRequest{Group: "g1", Node: w.Hosts(h)[0].Name})
			return func() { order(h, api.MoveRequest{Group: "g1", Auto: true}) }
		}},
		everydayEvent{name: "drain", row: plannedMove, hits: anyHost, begin: func(w *World, h *Host) func() {
			w.touch(h)
			order(h, api.DrainRequest{Node: h.Name, On: true, Force: s.Hosts == 2})
			return func() { order(h, api.DrainRequest{Node: h.Name}) }
		}},
		everydayEvent{name: "leaves and joins", row: plannedMove, hits: anyHost, begin: leave})
	if !s.uses("vrrp") {
		events = append(events,
			everydayEvent{name: "upgrade with a restart-hold", row: harmless, hits: anyHost, begin: upgrade},
			everydayEvent{name: "drill", row: failover, hits: everyone, begin: func(w *World, h *Host) func() {
				w.touch(h)
				order(h, api.DrillRequest{Group: "g1"})
				return nothing
			}})
	}
	return asCommands(events)
}

func asCommands(events []everydayEvent) []everydayEvent {
	for i := range events {
		events[i].isCommand = true
	}
	return events
}

// order gives a command that has to succeed.
func order[Out any](at *Host, request api.Request[Out]) {
	if _, err := callWithin(time.Minute, at, request); err != nil {
		at.world.Fail("%T on %s: %v", request, at.Name, err)
	}
}

func nothing() {}

func slowDisk(latency time.Duration) func(*World, *Host) func() {
	return func(_ *World, h *Host) func() {
		h.SlowDisk(latency)
		return func() { h.SlowDisk(0) }
	}
}

// restoreDisk restores a host from a backup that lacks the newest entries of the log.
func restoreDisk(w *World, h *Host) (end func()) {
	backup := h.Snapshot()
	w.token(w.hosts[0])
	w.Sleep(2 * time.Second)
	w.fault(func() { h.isRestored = true }, "%s is restored", h.Name)
	h.RollBack(backup)
	return func() { w.fault(func() { h.isRestored = false }, "%s has had the time to rejoin", h.Name) }
}

func failService(hosts ...*Host) (repair func()) {
	set := func(up bool) {
		for _, h := range hosts {
			h.SetService(up)
		}
	}
	set(false)
	return func() { set(true) }
}

func addGroup(w *World, at *Host) (end func()) {
	added := groupsOf(Setup{Groups: 200})[199]
	order(at, api.ApplyRequest{Groups: append(w.setup.specification().Groups, added), Checks: w.setup.specification().Checks})
	return func() { order(at, api.ApplyRequest{Partial: true, Delete: []string{added.Name}}) }
}

func leave(w *World, h *Host) (end func()) {
	w.touch(h)
	order(h, api.LeaveRequest{})
	return func() { order(h, api.JoinRequest{Token: w.token(w.Hosts(h)[0])}) }
}

func upgrade(w *World, h *Host) (end func()) {
	restartHold(w, h, 10*time.Second)
	w.failFor(2*time.Second, stop, h)
	return nothing
}

const cutInbound = "cut inbound"
