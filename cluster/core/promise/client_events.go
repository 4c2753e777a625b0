package promise

import (
	"net/netip"

	"vipd/cluster/uptime"
)

// ClientEvent is an input of [Client.Step].
type ClientEvent interface{ clientEvent() }

// Want sets the client's place in line for an address.
type Want struct {
	Address    netip.Addr
	Generation uint64
	Rank       int
	// Retain postpones yielding a held address to a challenger, for example until a release hook has finished. It
	// does not prolong a grant.
	Retain bool
	// Yield puts the client behind every claimant that does not yield, whatever their generations and ranks. The client
	// gives a held address to any claimant that precedes it, and keeps the address as long as there is none.
	Yield bool
	// Group, if set, makes the client yield the addresses with this name together. A voter names only some of many challengers, and
	// a move that is called off would otherwise leave a group on two hosts.
	Group string
}

// Removed confirms that the host no longer serves a revoked address. The client then releases it to the voters.
type Removed struct{ Address netip.Addr }

// Used says that the host serves addresses that were vacant, so no host outside the cluster uses them.
type Used struct{ Addresses []netip.Addr }

func (Tick) clientEvent()            {}
func (Batch[E]) clientEvent()        {}
func (Suspended) clientEvent()       {}
func (TimingChanged) clientEvent()   {}
func (VotersCommitted) clientEvent() {}
func (Want) clientEvent()            {}
func (Removed) clientEvent()         {}
func (Used) clientEvent()            {}
func (RenewResponse) clientEvent()   {}

// ClientAction is an output of [Client.Step], which the caller must perform.
type ClientAction interface{ clientAction() }

// SendRequest sends a request to a voter, which may be on the same host.
type SendRequest struct {
	To      string
	Request RenewRequest
}

// Revoke orders the host to stop serving an address. The caller confirms that with [Removed].
type Revoke struct{ Address netip.Addr }

// SetDeadline sets when the fence must shut for all addresses, which may be earlier than before. 0 means now.
type SetDeadline struct{ At uptime.Instant }

// Acquire permits the host to serve an address. Vacant is as in [Grant].
type Acquire struct {
	Address netip.Addr
	Vacant  bool
}

func (SendRequest) clientAction() {}
func (Revoke) clientAction()      {}
func (SetDeadline) clientAction() {}
func (Acquire) clientAction()     {}
