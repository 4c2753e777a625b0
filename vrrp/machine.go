// Package vrrp implements the Virtual Router Redundancy Protocol, for groups that are shared with routers outside the
// cluster: version 2 over IPv4 (RFC 3768, with keepalived's use of the authentication field), and version 3 (RFC 5798,
// RFC 9568).
//
// It has three independent parts:
//
//   - Advertisement, with Marshal and Parse, is the packet.
//   - Machine is one virtual router as a pure state machine, without clock, socket or goroutine. It decides which
//     packets to accept.
//   - Conn sends and receives the packets. VirtualMAC is the interface with the protocol's MAC address.
//
// States and output use keepalived's names (BACKUP, MASTER). RFC 9568 calls MASTER "Active".
package vrrp

import (
	"net/netip"
	"time"
)

// Config describes one virtual router on this host. All values must fit in the packets of its version. To change
// anything except the priority, shut the Machine down, create another one, and send it Inherit or Start.
type Config struct {
	Version  uint8 // V2 or V3
	VRID     uint8 // 1 to 255
	Priority uint8 // 1 to 255; with PriorityOwner it starts as MASTER without waiting
	Interval time.Duration
	// Addresses are advertised, all of one family. Peers compare them with their own, ignoring the order.
	Addresses    []netip.Addr
	Auth         Auth // version 2
	ChecksumAsV2 bool // see Wire
	// Source is the address that adverts are sent from. It determines the address family, and breaks the tie between
	// masters of equal priority.
	Source netip.Addr

	// Peers receive the adverts by unicast instead of Group4 or Group6, if there are any.
	Peers []netip.Addr
	// MinTTL is the lowest accepted TTL of unicast adverts; 255 drops forwarded ones. Multicast adverts always need 255.
	MinTTL uint8

	// NoPreempt accepts a master of lower priority. An owner always preempts (RFC 9568 section 6.1).
	NoPreempt bool
	// PreemptDelay is how long to accept a master of lower priority, measured from its first advert.
	PreemptDelay time.Duration
}

// Machine is one virtual router (RFC 9568 section 6, RFC 3768 section 6). Pass it events in the order of their times.
// It reads no clock and is not safe for concurrent use.
type Machine struct {
	cfg      Config
	state    State
	priority uint8      // the effective one
	master   netip.Addr // see Master

	timer      timer
	timerStart time.Time // when the timer was started
	// masterInterval is the advert interval of the master while BACKUP in version 3 (Active_Adver_Interval). Otherwise it
	// is our own.
	masterInterval time.Duration
	// lowerSince is when the first advert of a master with lower priority arrived, for PreemptDelay. It is zero if the
	// last advert was not lower.
	lowerSince time.Time
}

// NewMachine returns a router in state Initialize. It waits for Start or Inherit.
func NewMachine(cfg Config) *Machine {
	return &Machine{cfg: cfg, priority: cfg.Priority, masterInterval: cfg.Interval}
}

// State returns the current state.
func (m *Machine) State() State { return m.state }

// Priority returns the effective priority.
func (m *Machine) Priority() uint8 { return m.priority }

// Config returns the configuration that was passed to NewMachine.
func (m *Machine) Config() Config { return m.cfg }

// Master returns the address of the router that advertises as master. It is the zero address if that is unknown.
func (m *Machine) Master() netip.Addr { return m.master }

// Advert is a packet to send.
type Advert struct {
	Dst     netip.Addr
	Payload []byte
}

// Adverts encodes an advert with this priority for each destination.
func (m *Machine) Adverts(priority uint8) []Advert {
	c := &m.cfg
	a := Advertisement{
		Version:   c.Version,
		VRID:      c.VRID,
		Priority:  priority,
		Interval:  c.Interval,
		Addresses: c.Addresses,
		Auth:      c.Auth,
	}
	destinations := c.Peers
	if len(destinations) == 0 {
		destinations = []netip.Addr{Group4}
		if c.Source.Is6() {
			destinations = []netip.Addr{Group6}
		}
	}
	var adverts []Advert
	for _, dst := range destinations {
		wire := Wire{Src: c.Source, Dst: dst, ChecksumAsV2: c.ChecksumAsV2}
		adverts = append(adverts, Advert{Dst: dst, Payload: a.Marshal(wire)})
	}
	return adverts
}

// Step handles an event that happened at now, and returns the resulting actions in order.
func (m *Machine) Step(now time.Time, ev Event) []Action {
	switch ev := ev.(type) {
	case Start:
		return m.start(now, ev.Wait)
	case Inherit:
		if m.state != Master {
			return m.toMaster(now, "inherited from a predecessor")
		}
	case Shutdown:
		if m.state != Initialize {
			m.state = Initialize
			m.timer = noTimer
			return []Action{Become{State: Initialize, Why: "stopped"}}
		}
	case Tick:
		return m.tick(now)
	case Received:
		return m.received(now, ev)
	case SetPriority:
		if ev.Priority != 0 {
			m.priority = ev.Priority // Deadline uses it
		}
	}
	return nil
}

// start implements RFC 9568 section 6.4.1.
func (m *Machine) start(now time.Time, w Wait) []Action {
	if m.state != Initialize {
		return nil
	}
	if m.priority == PriorityOwner {
		return m.toMaster(now, "owns the addresses")
	}
	m.toBackup(now)
	m.resume(now, w)
	return []Action{Become{State: Backup, Why: "started"}}
}

func (m *Machine) tick(now time.Time) []Action {
	due := m.Deadline()
	if due.IsZero() || now.Before(due) {
		return nil
	}
	switch {
	case m.timer == masterGone:
		return m.toMaster(now, "the master stopped")
	case m.timer == masterDown && !m.lowerSince.IsZero():
		return m.toMaster(now, "the master has a lower priority")
	case m.timer == masterDown:
		return m.toMaster(now, "no adverts from a master")
	}
	m.startTimer(advertDue, now)
	return []Action{SendAdvert{m.priority}}
}

// toMaster implements RFC 9568 section 6.4.2 (370). It sends the advert before adding the addresses, so that another
// router that is about to become master waits.
func (m *Machine) toMaster(now time.Time, why string) []Action {
	m.enter(Master, m.cfg.Source)
	m.startTimer(advertDue, now)
	return []Action{SendAdvert{m.priority}, Become{State: Master, Why: why}}
}

func (m *Machine) toBackup(now time.Time) {
	m.enter(Backup, netip.Addr{})
	m.startTimer(masterDown, now)
}

// enter changes the state, and forgets what was learned from the previous master.
func (m *Machine) enter(state State, master netip.Addr) {
	m.state = state
	m.master = master
	m.masterInterval = m.cfg.Interval
	m.lowerSince = time.Time{}
}
