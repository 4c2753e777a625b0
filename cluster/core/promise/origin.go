package promise

import (
	"errors"
	"time"
)

const (
	// minSuspension is more than two readings of the suspended time can differ, and less than any real suspension.
	minSuspension = time.Millisecond
	// minAdoptedLease is how much of a lease must be left for adoption. The daemon needs that long to renew it.
	minAdoptedLease = time.Second
)

// Reasons why a process may not continue its predecessor's lease.
var (
	ErrRebooted  = errors.New("the host was rebooted")
	ErrSuspended = errors.New("the machine was suspended")
	ErrTooLate   = errors.New("the restart took longer than the restart-hold")
)

// Origin identifies a process, and the clock by which it has measured grants. It decides whether another process may rely on what
// this one has saved.
type Origin struct {
	BootID    string
	Suspended time.Duration // how long the machine had been suspended since it booted
	DataDirID string
	Opened    uint64 // how many processes have used the data directory, this one included
}

// PassesGrantsTo reports whether next may resume the [VoterState] of this process. A process in between may have used another store,
// and have granted what this state does not show.
func (o Origin) PassesGrantsTo(next Origin) bool {
	return o.compareClocks(next) == nil && o.DataDirID == next.DataDirID && o.Opened+1 == next.Opened
}

// CheckAdoption returns an error unless next may resume the [ClientState] of this process, of whose lease the given time is left.
// Only the clocks are compared. No process can have come in between, because the first to read a restart-hold deletes it.
func (o Origin) CheckAdoption(next Origin, left time.Duration) error {
	if err := o.compareClocks(next); err != nil {
		return err
	}
	if left < minAdoptedLease {
		return ErrTooLate
	}
	return nil
}

// compareClocks returns an error if the instants of the two processes cannot be compared. Most machines measure a suspension only
// in whole seconds.
func (o Origin) compareClocks(next Origin) error {
	switch {
	case o.BootID != next.BootID:
		return ErrRebooted
	case next.Suspended-o.Suspended > minSuspension:
		return ErrSuspended
	}
	return nil
}
