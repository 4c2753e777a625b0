package vrrp

import (
	"net/netip"
	"time"
)

// State is a virtual router's state (RFC 9568 section 6.3).
type State uint8

// The states. RFC 9568 calls them Initialize, Backup and Active.
const (
	Initialize State = iota
	Backup
	Master
)

// String returns keepalived's name of the state.
func (s State) String() string { return [...]string{"INIT", "BACKUP", "MASTER"}[s] }

// Event is an input of Step.
type Event interface{ event() }

// Start starts a virtual router whose interface is up (RFC 9568's Startup). If the host has been listening already, the wait for a
// master begins at Since. Heard is the advert that arrived then, if any.
type Start struct {
	Since time.Time
	Heard *Packet
}

// Inherit starts as MASTER at once and sends an advert. The caller knows that no other router is master, so there is
// nobody to wait for. A master of higher priority still wins with its next advert.
type Inherit struct{}

// Shutdown stops without an advert. If no other node inherits from a master, the caller sends an advert with
// PriorityStop after it has removed the addresses. A peer that receives it may add them within its skew time (RFC 9568
// section 6.4.3).
type Shutdown struct{}

// Tick reports that time has passed. It has no effect before Deadline.
type Tick struct{}

// Received is a packet that arrived, with the rank of its sender.
type Received struct {
	Packet Packet
	Rank   Rank
}

// Rank takes precedence over priorities. It is for routers that know more about each other than the protocol tells
// them.
type Rank uint8

// The ranks.
const (
	ByPriority Rank = iota // compare priorities, as in the RFCs
	// Senior: a BACKUP does not preempt the sender, whatever its priority. Two masters compare priorities.
	Senior
	// Junior: a BACKUP ignores the sender, and a MASTER never yields to it.
	Junior
)

// SetPriority changes the priority, 1 to 255. A BACKUP recalculates its running timer from when it was started, as
// keepalived does. A MASTER's next advert has the new value.
type SetPriority struct{ Priority uint8 }

func (Start) event()       {}
func (Inherit) event()     {}
func (Shutdown) event()    {}
func (Tick) event()        {}
func (Received) event()    {}
func (SetPriority) event() {}

// Action is something that the caller of Step must do. Actions must be executed in the returned order. They are
// comparable.
type Action interface{ action() }

// SendAdvert sends an advert with this priority to each destination. Machine.Adverts builds the packets.
type SendAdvert struct{ Priority uint8 }

// Become reports a change of state. A MASTER adds the virtual addresses to this host and announces them; in any other
// state they are removed. From and Priority describe the new master. They are zero if that is unknown or this router.
type Become struct {
	State    State
	Why      string
	From     netip.Addr
	Priority uint8
}

// AnnounceAgain makes a master announce the addresses once more. Another router was also master, so switches and
// neighbours may have learned its MAC address (keepalived's MASTER_RX_LOWER_PRI).
type AnnounceAgain struct{}

// BadAdvert reports an invalid advert. The router has still acted on it unless Dropped is set.
type BadAdvert struct {
	Reason  Reason
	From    netip.Addr
	Details string // begins with the reason
	Dropped bool
}

func (SendAdvert) action()    {}
func (Become) action()        {}
func (AnnounceAgain) action() {}
func (BadAdvert) action()     {}
