package lease

import (
	"errors"
	"log/slog"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
	"vipd/vip/fence"
)

// fencePhase is what this process knows of the fence in the kernel.
type fencePhase int

const (
	fenceShut   fencePhase = iota // it drops every guarded address
	fenceOpen                     // it passes its set until armedUntil
	fenceBroken                   // another program has removed it, or the kernel has refused a change
)

// fenceTimer moves the deadline of the fence in the kernel, which is fast and needs no transaction.
//
//	             a transaction opens it, empty
//	      +--> shut ---------------------------> open
//	      |     |   <---------------------------  |
//	      |     |    the deadline is 0, or passed |
//	Restore     +------------> broken <-----------+
//	      |          any error   |      any error
//	      +----------------------+
type fenceTimer struct {
	kernel  platform.Fence
	clock   platform.Clock
	log     *slog.Logger
	changed *loop.Topic // the fence needs a transaction
	blocked *loop.Topic // it has been shut

	phase      fencePhase
	armedUntil uptime.Instant // the latest deadline that the kernel may have
	removedAt  uptime.Instant // when another program last removed or changed the fence; 0 if none has
}

// moveTo gives an open fence another deadline. A deadline of 0 shuts it now.
func (t *fenceTimer) moveTo(deadline uptime.Instant) {
	switch {
	case t.phase != fenceOpen:
	case deadline == 0:
		t.shut()
	case deadline != t.armedUntil:
		t.extend(deadline)
	}
}

// extend sets the timeout of the open fence.
func (t *fenceTimer) extend(deadline uptime.Instant) {
	switch err := t.kernel.Extend(int64(deadline)); {
	case err == nil:
		t.armedUntil = deadline
	case errors.Is(err, fence.ErrStalled) && deadline.Before(t.armedUntil):
		t.shut() // The previous deadline is too late.
	case errors.Is(err, fence.ErrStalled):
		t.log.Debug("stalled while extending the fence; the previous deadline stands", "error", err)
	case errors.Is(err, fence.ErrShut):
		t.log.Warn("the fence shut too early; opening it again", "error", err)
		t.phase = fenceShut
		t.changed.Notify()
	default:
		t.armedUntil = max(t.armedUntil, deadline) // The failed call may have taken effect.
		t.markBroken(err)
	}
}

func (t *fenceTimer) shut() {
	t.phase = fenceShut
	if err := t.kernel.Shut(); err != nil {
		t.markBroken(err)
	}
	t.blocked.Notify()
}

// markOpened records that the kernel has opened the fence. It may have been found broken during that transaction.
func (t *fenceTimer) markOpened(deadline uptime.Instant) {
	if t.phase != fenceBroken {
		t.phase = fenceOpen
	}
	t.armedUntil = deadline
}

// markBroken records that the state of the kernel's fence is unknown.
func (t *fenceTimer) markBroken(err error) {
	if t.phase != fenceBroken {
		t.log.Warn("the fence is gone or refuses a change; restoring it", "error", err)
	}
	if errors.Is(err, fence.ErrGone) {
		t.removedAt = t.clock.Now()
	}
	t.phase = fenceBroken
	t.changed.Notify()
}

// beginRepair records that the fence is being recreated, which leaves it shut.
func (t *fenceTimer) beginRepair() { t.phase = fenceShut }

// failRepair notifies nobody, so that the caller decides when to try again.
func (t *fenceTimer) failRepair() { t.phase = fenceBroken }
