package fence

import (
	"errors"
	"fmt"
	"time"

	"vipd/vip/clock"
)

const (
	// If writing a timeout took too long, the next attempt allows allowanceGrowth times as much.
	allowanceGrowth = 4
	maxAttempts     = 4
)

// A lease keeps the fence's deadline in the kernel. The fence is open while both timers of a table are running, so it
// shuts when the first one expires.
//
// The kernel counts a timeout from the moment it processes the update. If the daemon is stopped between reading the
// clock and sending the update, that timer runs too long. The lease therefore keeps this invariant: one timer, the
// limiter, is known to expire by the deadline, and is never written. A renewal writes the other timer, the spare, and
// reads the clock again. Only if the write was in time do the two swap roles. A late write is thus always capped by
// the limiter.
//
// A lease is not safe for concurrent use.
type lease struct {
	now     func() int64
	renewer renewer

	open     bool
	deadline int64                 // the last one that was written
	spare    map[*timerSet]timerID // the other timer of each set is the limiter
}

// start opens the fence until the deadline.
func (l *lease) start(deadline int64) error {
	if err := l.shut(); err != nil {
		return err
	}
	// The fence stays shut while only the spare timers run.
	timeout, err := l.writeSpare(deadline, func(updates []timerUpdate) error { return l.renewer.start(true, updates) })
	if err != nil {
		return err
	}
	l.swap(deadline)
	if err := l.renewer.start(false, l.spareUpdates(timeout)); err != nil {
		return err
	}
	l.open = true
	return nil
}

// extend moves the deadline of an open fence. See [Fence.Extend].
func (l *lease) extend(deadline int64) error {
	if !l.open {
		return ErrShut
	}
	timeout, err := l.writeSpare(deadline, l.renewer.restart)
	if err == nil {
		l.swap(deadline)
		// The former limiter must run at least as long as the new one. It does not matter if this write is late.
		err = l.renewer.restart(l.spareUpdates(timeout))
	}
	switch {
	case errors.Is(err, ErrShut) && deadline >= l.deadline:
		return ErrStalled // too little is left to write, but the fence shuts in time anyway
	case errors.Is(err, ErrShut), errors.Is(err, errExpired):
		if err := l.shut(); err != nil {
			return err
		}
		return ErrShut
	}
	return err
}

// shut stops the timers of an open fence.
func (l *lease) shut() error {
	if !l.open {
		return nil
	}
	if err := l.renewer.stop(); err != nil {
		return err
	}
	l.open = false
	return nil
}

// writeSpare sets the spare timers so that they are certain to expire by the deadline, and returns their timeout.
// It returns ErrShut if too little time is left, and ErrStalled if every attempt took too long.
func (l *lease) writeSpare(deadline int64, write func([]timerUpdate) error) (time.Duration, error) {
	allowance := writeAllowance
	for range maxAttempts {
		left := time.Duration(deadline - l.now())
		timeout := roundDown(clock.TimeoutWithin(left - allowance))
		switch {
		case Timeout(left) == 0:
			return 0, fmt.Errorf("%v left: %w", left, ErrShut)
		case left > maxTimeout:
			return 0, fmt.Errorf("a lease of %v is longer than %v", left, maxTimeout)
		case timeout == 0:
			return 0, ErrStalled
		}
		if err := write(l.spareUpdates(timeout)); err != nil {
			return 0, err
		}
		// The timers were set before this reading of the clock.
		left = time.Duration(deadline - l.now())
		if timeout <= clock.TimeoutWithin(left) {
			return timeout, nil
		}
		allowance *= allowanceGrowth
	}
	return 0, ErrStalled
}

// spareUpdates returns the updates that set the spare timer of each table.
func (l *lease) spareUpdates(timeout time.Duration) []timerUpdate {
	var updates []timerUpdate
	for _, set := range l.renewer.sets {
		updates = append(updates, timerUpdate{set: set, id: l.spare[set], timeout: timeout})
	}
	return updates
}

// swap makes the spare timers, which are known to expire by the deadline, the limiters.
func (l *lease) swap(deadline int64) {
	l.deadline = deadline
	for _, set := range l.renewer.sets {
		l.spare[set] = l.spare[set].other()
	}
}

// adopt continues the lease that another process wrote. It returns ErrShut unless all timers are running.
func (l *lease) adopt() error {
	if err := l.renewer.newSession(); err != nil {
		return err
	}
	for _, set := range l.renewer.sets {
		left, err := l.renewer.remaining(set)
		if err != nil {
			return err
		}
		if len(left) != 2 {
			return ErrShut
		}
		// One of the timers is known to expire in time, so the earlier one does.
		if left[1] > left[0] {
			l.spare[set] = 1
		}
	}
	l.open = true
	l.deadline = l.now() + int64(maxTimeout) // an upper bound; the kernel stores only timeouts
	return nil
}
