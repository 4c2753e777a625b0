package fence

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"vipd/vip/clock"
)

const (
	// minTimeout is one jiffy of the slowest kernel (HZ=100). Kernels older than about 2024 treat a timeout that rounds
	// to zero jiffies as "never expires", so no shorter one is ever written.
	minTimeout = 10 * time.Millisecond
	// maxTimeout limits the damage of a wrong end: the fence would stay open.
	maxTimeout = time.Minute
	// firstSlack is subtracted from the timeout to allow for the time that writing takes, usually about 30 µs. If writing
	// took longer, the next attempt subtracts slackGrowth times as much.
	firstSlack  = 2 * time.Millisecond
	slackGrowth = 4
	maxAttempts = 4
)

// Open opens the fence until the given time of [Options].Now. It fails with ErrHeld while addresses are held: an older
// lease allowed them, which says nothing about this one. It fails with ErrShut if less than 14 ms remain.
func (f *Fence) Open(until int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.addresses[held]); n > 0 {
		return fmt.Errorf("open the fence: %w", f.blame(fmt.Errorf("%d %w", n, ErrHeld)))
	}
	if err := f.shut(); err != nil {
		return err
	}
	expires, err := f.prepare(0, until)
	if err != nil {
		return fmt.Errorf("open the fence: %w", err)
	}
	err = f.writer.commit(func(tx *transaction) {
		for _, t := range f.tables {
			tx.add(t.use[0], t.protos, 0)
		}
	})
	if err != nil {
		return fmt.Errorf("open the fence: %w", f.blame(err))
	}
	f.slot, f.until, f.expires = 0, until, expires
	return nil
}

// Extend keeps an open fence open until the given time, which may also be earlier than the previous end. Its cost does
// not depend on the number of addresses.
//
// ErrShut means that the fence is shut: the lease expired before the extension arrived, or the new end is earlier than
// the previous one and less than 14 ms away. ErrStalled means that nothing has changed.
func (f *Fence) Extend(until int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.extend(until); err != nil {
		return fmt.Errorf("extend the lease of the fence: %w", err)
	}
	return nil
}

func (f *Fence) extend(until int64) error {
	if f.slot == noSlot {
		return ErrShut
	}
	old, next := f.slot, 1-f.slot
	expires, err := f.prepare(next, until)
	if err != nil {
		switch {
		case !errors.Is(err, ErrShut):
			return err
		case until >= f.until:
			return ErrStalled // the current lease ends no later
		}
		return errors.Join(err, f.shut())
	}
	// The kernel would find that out, too. But it takes a grace period of RCU to reject a transaction: tens of milliseconds, or seconds on
	// an overloaded host.
	if f.expires != 0 && f.now() >= f.expires {
		return cmp.Or(f.shut(), ErrShut)
	}
	err = f.writer.commit(func(tx *transaction) {
		for _, t := range f.tables {
			// If the old lease has expired, the kernel refuses to delete it, and rejects the whole transaction.
			tx.remove(t.lease[old], t.protos)
			tx.flush(t.use[old])
			tx.add(t.use[next], t.protos, 0)
		}
	})
	switch {
	case errors.Is(err, unix.ENOENT):
		return cmp.Or(f.shut(), ErrShut)
	case err != nil:
		return err
	}
	f.slot, f.until, f.expires = next, until, expires
	return nil
}

// Shut shuts the fence at once.
func (f *Fence) Shut() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.shut()
}

func (f *Fence) shut() error {
	err := f.writer.commit(func(tx *transaction) {
		for _, t := range f.tables {
			for i := range t.lease {
				tx.flush(t.use[i])
				tx.flush(t.lease[i])
			}
		}
	})
	if err != nil {
		return fmt.Errorf("shut the fence: %w", f.blame(err))
	}
	f.slot = noSlot
	return nil
}

// prepare writes an element that is certain to expire by until into the lease set that is not in use, and returns when it is expected
// to. The kernel counts the timeout in jiffies. While the time of day is being slowed down (adjtime), jiffies are slower, too.
func (f *Fence) prepare(slot int, until int64) (expires int64, err error) {
	slack := firstSlack
	for range maxAttempts {
		start := f.now()
		left := time.Duration(until - start)
		timeout := clock.TimeoutWithin(left - slack)
		switch {
		case clock.TimeoutWithin(left-firstSlack) < minTimeout:
			return 0, fmt.Errorf("%v left: %w", left, ErrShut)
		case left > maxTimeout:
			return 0, fmt.Errorf("a lease of %v is longer than %v", left, maxTimeout)
		case timeout < minTimeout:
			return 0, ErrStalled
		}
		if err := f.writeLease(slot, timeout); err != nil {
			return 0, f.blame(err)
		}
		// The kernel added the element before now, and keeps it for timeout at most.
		took := time.Duration(f.now() - start)
		if took >= 0 && took <= slack {
			return start + int64(took+timeout), nil
		}
		slack *= slackGrowth
	}
	return 0, ErrStalled
}

func (f *Fence) writeLease(slot int, timeout time.Duration) error {
	return f.writer.commit(func(tx *transaction) {
		for _, t := range f.tables {
			tx.flush(t.lease[slot])
			tx.add(t.lease[slot], t.protos, timeout)
		}
	})
}
