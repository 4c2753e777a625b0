// Package promise defines the lease protocol, which prevents split brain: two nodes never serve the same address.
//
// A [Voter] grants an address to one [Client] at a time, and promises to keep that grant for a known time. A client
// serves an address only while a quorum of the voters grants it. Any two quorums share a voter, so no log, leader or
// disk is needed.
//
// Each client has a session with each voter. One small [RenewRequest] per interval renews every grant of the session.
// Clients claim in advance the addresses for which they are successors, so when a holder fails, the voters grant its
// addresses to the next in line without further coordination.
//
// The log only says who the voters are and how long a lease lasts. [MemberVoter] and [MemberClient] wrap the two types with the
// rules for a log that lags, is being replayed or was rolled back, and [ChangeDelay] is the leader's part.
//
// All are pure state machines without goroutines, clocks or I/O; package lease drives them. The tests explore every order of
// events on small clusters, and show for each rule what breaks without it.
package promise

import (
	"cmp"
	"net/netip"
	"time"

	"vipd/cluster/uptime"
)

// Timing holds the durations of the protocol.
type Timing struct {
	Renew  time.Duration // the interval between a client's renewals
	Lease  time.Duration // how long a client relies on a grant, counted from when it sent the renewal
	Margin time.Duration // how much longer a voter keeps a grant, because the kernel may shut the fence late
}

// PromiseDuration returns how long a voter keeps its grants after a request for lease has arrived. It adds the margin,
// and 1 % for clock drift.
func (t Timing) PromiseDuration(lease time.Duration) time.Duration {
	return lease + lease/100 + t.Margin
}

// LeaseID is the random ID of a client. Voters grant addresses to clients, not to nodes, so neither a restarted daemon
// nor one on a copy of the disk can use another process's grants. The value 0 means "none".
type LeaseID uint64

// Claim is a client's place in line for an address.
type Claim struct {
	Address    netip.Addr
	Number     uint64 // changes whenever the client releases the address
	Generation uint64 // of the assignment that defined the line; newer assignments come first
	Rank       int    // the place in that line, or None
	Used       bool   // this client or an earlier holder has served the address; see [Used]
	Yielding   bool   // overrides Generation and Rank: claims without it come first; see [Want.Yield]
}

// Special ranks. A positive rank is a successor's place in line.
const (
	Chosen = 0  // the client is assigned the address
	None   = -1 // the client does not want the address
	Leave  = -2 // the client keeps the address until another one is chosen, but does not acquire it again
)

// precedes reports whether claim a comes before claim b. The IDs of their clients break ties.
func precedes(a, b Claim, idA, idB LeaseID) bool {
	if a.Yielding != b.Yielding {
		return b.Yielding
	}
	return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(a.Rank, b.Rank), cmp.Compare(idA, idB)) < 0
}

// Grant is a voter's promise of an address to the claim with the given number.
type Grant struct {
	Address netip.Addr
	Number  uint64
	// Vacant is true if the voter knows of no previous holder, so a host outside the cluster may use the address.
	Vacant bool
}

// RenewRequest is sent by a client to a voter once per interval, and whenever its claims change.
type RenewRequest struct {
	LeaseID     LeaseID
	Previous    LeaseID        // a dead client on the same host that serves nothing any more, or 0
	Session     uint64         // as numbered by the voter; 0 if the client relies on no grant of this voter
	Number      uint64         // increases with each request of the client
	Lease       time.Duration  // the requested lease, counted from when this request was sent
	Expiry      uptime.Instant // the end of that lease on the client's clock, for the voter to echo
	ConfigIndex uint64         // the log index of the voter configuration that defines the client's quorum
	Claims      Changes[Claim] // not acknowledged yet; empty while the client has no lease
	GrantsAcked uint64         // the client knows the grants up to this change
}

// Renewal is a request with the name of the node that sends it.
type Renewal struct {
	Node    string
	Request RenewRequest
}

// RenewResponse is sent by a voter for each request, and whenever a session's grants or challengers change.
type RenewResponse struct {
	Voter       string
	LeaseID     LeaseID
	Session     uint64         // 0 if the session has ended
	Number      uint64         // of the latest request
	Expiry      uptime.Instant // the session's grants are valid until this instant on the client's clock
	ClaimsAcked uint64         // the voter knows the claims up to this change
	Grants      Changes[Grant]
	Challengers []Claim // claims that precede the client's own on addresses that it has been granted
}

// Events of both state machines.
type (
	// Batch combines events, so that the actions they cause are produced only once.
	Batch[Event any] []Event
	// Tick says that time has passed. It is due at the machine's Deadline.
	Tick struct{}
	// Suspended says that the machine was suspended, so earlier instants cannot be compared with later ones.
	Suspended struct{}
	// TimingChanged sets the timing, after a change of the profile or for a restart-hold.
	TimingChanged struct{ Timing Timing }
)
