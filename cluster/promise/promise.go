// Package promise has the rules by which no two members ever answer for the same address.
//
// A voter promises an address to one member at a time. A member answers for an address only while a majority of the
// voters promises that address to it. Two majorities share a voter. Nothing else is needed: no log, no leader, no disk.
//
// Each member has a session with each voter. One small [Ask] per interval renews all that a voter promised in its
// session, however many addresses that is. Members say in advance what they would take, and in which order. So when a
// holder falls silent, the voters give its addresses to the next in line by themselves.
//
// [Voter] and [Member] are state machines without goroutine, clock, socket or disk. Each rule stands in one place, with
// its reason beside it. The tests play every order of events on small clusters, and show for each rule what happens
// without it.
package promise

import (
	"cmp"
	"net/netip"
	"time"
)

// Instant is a time in nanoseconds on a machine's own clock. That clock runs at the rate of the hardware whatever
// corrects the time of day, continues while the machine is suspended, and never jumps. Compare it only with instants of
// the same boot of the same machine.
type Instant int64

// Add returns the instant d later.
func (t Instant) Add(d time.Duration) Instant { return t + Instant(d) }

// Sub returns how much later t is than u.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }

// Before reports whether t is earlier than u.
func (t Instant) Before(u Instant) bool { return t < u }

// After reports whether t is later than u.
func (t Instant) After(u Instant) bool { return t > u }

// Timing has the times of the promises, which are the same in the whole cluster.
type Timing struct {
	Renew  time.Duration // interval of a member's Asks
	Lease  time.Duration // how long a member counts a promise, from when it sent the Ask
	Margin time.Duration // how much longer a voter keeps a promise, because the kernel may shut the fence late
	Idle   time.Duration // interval of the Asks to a voter that the member can spare: see Spare
}

// Promise returns how long a voter keeps its word after an Ask for this lease has arrived: 1 % more, for clocks that run
// at different rates.
func (t Timing) PromiseDuration(lease time.Duration) time.Duration {
	return lease + lease/100 + t.Margin
}

// Run is the random number of one process of a member. Promises are made to a process. For the voters, the next process on
// the host is another member, and so is one that runs on a copy of the disk.
type LeaseID uint64

// Claim says which place a member has in the line for an address.
type Claim struct {
	Address    netip.Addr
	Number     uint64 // a member that gives an address back claims it under a new number
	Generation uint64 // of the decision that named the line; a newer one has a higher number
	Rank       int    // place in that line, or None
	Used       bool   // the member, or an owner before it, has answered for the address: see the event Used
}

// Ranks that have a meaning. The others are places in line.
const (
	Chosen = 0  // the member that should have the address. A holder makes way for it
	None   = -1 // the member does not want the address
	Leave  = -2 // the member keeps the address until somebody else comes, and does not want it afterwards
)

// before reports whether a comes before b in line.
func before(a, b Claim, runA, runB LeaseID) bool {
	return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(a.Rank, b.Rank), cmp.Compare(runA, runB)) < 0
}

// Grant says that the voter promises an address for the claim with this number.
type Grant struct {
	Address netip.Addr
	Number  uint64
	// Vacant says that nobody had the address when it was claimed, as far as the voter knows. So a host outside the
	// cluster may have taken it.
	Vacant bool
}

// Ask is what a member says to a voter: once per interval, and whenever it has news.
type RenewRequest struct {
	LeaseID     LeaseID
	Previous    LeaseID        // an earlier process on this host, which is dead and whose addresses are gone; 0: none
	Session     uint64         // as the voter numbered it; 0: the member counts nothing that this voter promised
	Number      uint64         // grows with each Ask of a run
	Lease       time.Duration  // for which the member would count a promise, from when it sent this
	Expiry      Instant        // of that lease, by the member's clock. The voter sends it back in the Answer
	ConfigIndex uint64         // index of the voter configuration that the member counts by
	Claims      Changes[Claim] // that the voter may not know yet. A member that no majority answers sends none
	GrantsAcked uint64         // the member knows the grants up to this change
	Idle        bool           // the member claims nothing in this session, however long it is
}

// Answer is what a voter says to a member: to each Ask, and whenever it has news.
type RenewResponse struct {
	Voter       string
	LeaseID     LeaseID
	Session     uint64
	Number      uint64  // of the newest Ask
	Expiry      Instant // what this session has been granted is promised beyond this instant of the member's clock
	ClaimsAcked uint64  // the voter knows the claims up to this change
	Grants      Changes[Grant]
	Challengers []Claim // claims that come before the member's own, on addresses that it has been granted
}

// VotersCommitted is a committed voter configuration: an event from a machine's own log, and what a voter answers to a
// member that counts by an older one.
type VotersCommitted struct {
	Index uint64
	Names []string
}

func quorum(voters int) int { return voters/2 + 1 }

// Events of both machines.
type (
	// Batch has events that count together: what they cause is done once.
	Batch[Event any] []Event
	// Tick says that time has passed and that everything that arrived before has been handled. It is due at Deadline. After a
	// delay, the caller reads its socket first: otherwise the voter would take members for dead whose Asks are waiting there.
	Tick struct{}
	// Suspended says that the machine was suspended: no instant from before may be compared with one from after it.
	Suspended struct{}
	// TimingChanged says that the cluster has another timing, or that this member needs a longer lease for a restart.
	TimingChanged struct{ Timing Timing }
)
