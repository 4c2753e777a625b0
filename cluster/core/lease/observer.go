package lease

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// Observer is told what happens to this node's lease, so that it can explain outages to operators. No decision depends on it.
// Its methods are called on the path of every renewal, and must not block.
type Observer interface {
	// Stepped says that the Manager is running, after the machine was suspended for slept.
	Stepped(now uptime.Instant, slept time.Duration)
	// LeaseUpdated says that the status is about to change. lease is the length of an ordinary lease.
	LeaseUpdated(now uptime.Instant, before, after Status, lease time.Duration)
	// FenceArmed says that the fence is about to get a deadline. isPassing is true if addresses should be passing it already.
	FenceArmed(now, deadline uptime.Instant, isPassing bool)
	// Why returns the probable cause of the latest loss of the lease, for the cluster's history.
	Why() state.Reason
}

// NoObserver is an Observer that explains nothing.
type NoObserver struct{}

// Stepped implements Observer.
func (NoObserver) Stepped(uptime.Instant, time.Duration) {}

// LeaseUpdated implements Observer.
func (NoObserver) LeaseUpdated(uptime.Instant, Status, Status, time.Duration) {}

// FenceArmed implements Observer.
func (NoObserver) FenceArmed(_, _ uptime.Instant, _ bool) {}

// Why implements Observer.
func (NoObserver) Why() state.Reason { return state.Reason{} }
