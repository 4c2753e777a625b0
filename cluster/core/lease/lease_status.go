package lease

import (
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// Status describes this node's lease.
type Status struct {
	// Expiry is when the lease ends unless it is renewed. It is in the past while the node has no quorum, and 0
	// before the first lease.
	Expiry uptime.Instant
	// AcquiredAt is when the node acquired its current lease. It is [uptime.Never] while the node has none.
	AcquiredAt uptime.Instant
	// Settled is true if the voters have acknowledged every claim and release of this node; see [promise.Client.Settled].
	Settled bool
	// AwaitsGrants is true while a voter has more grants for this node than its last response had room for.
	AwaitsGrants bool
}

// IsAcquired reports whether the node had its lease at the last step.
func (s Status) IsAcquired() bool { return s.AcquiredAt != uptime.Never }

// leaseStatus has what the last step has found, for queries that must not wait for the next one.
type leaseStatus struct {
	clock   platform.Clock
	log     *slog.Logger
	changed *loop.Topic

	mu         sync.Mutex
	status     Status
	challenged map[netip.Addr]bool
}

// setStatus reports a lease that was acquired or lost.
func (s *leaseStatus) setStatus(status Status) {
	s.mu.Lock()
	hadLease := s.status.IsAcquired()
	s.status = status
	s.mu.Unlock()
	switch {
	case status.IsAcquired() == hadLease:
		return
	case hadLease:
		s.log.Warn("lost quorum; releasing all virtual IPs")
	default:
		s.log.Info("quorum reached; lease acquired")
	}
	s.changed.Notify()
}

func (s *leaseStatus) setChallenged(challenged map[netip.Addr]bool) (hasChanged bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasChanged = !maps.Equal(challenged, s.challenged)
	s.challenged = challenged
	return hasChanged
}

// Status returns the state of this node's lease.
func (s *leaseStatus) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Changes returns a topic that is notified when this node acquires or loses its lease, and when its voter's startup wait begins or
// ends.
func (s *leaseStatus) Changes() *loop.Topic { return s.changed }

// HasLease reports whether a quorum of the voters has acknowledged a renewal that is still valid.
func (s *leaseStatus) HasLease() bool { return s.SinceLeaseExpiry() < 0 }

// SinceLeaseExpiry returns how long ago this node's lease expired. It is negative while the lease is valid.
func (s *leaseStatus) SinceLeaseExpiry() time.Duration {
	expiry := s.Status().Expiry
	return s.clock.Now().Sub(expiry)
}

// Challenged is like [promise.MemberClient.Challenged]. Gate.Changed is notified when the result changes.
func (s *leaseStatus) Challenged() map[netip.Addr]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.challenged
}
