package hold

import (
	"sync/atomic"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// contact finds out why and for how long no majority of the voters answered this node. Nothing is decided by that: it tells people why
// an address moved.
type contact struct {
	node      string
	known     atomic.Pointer[health.Absence]
	steppedAt promise.Instant // when the keeper last did anything
	late      time.Duration   // how long the keeper had done nothing before this step
	slept     time.Duration   // how long the machine was suspended before the next loss
}

// begin notes how the previous process ended. recent: it ran in this boot.
func (c *contact) begin(o KeeperOptions, now promise.Instant, recent bool) {
	c.node, c.steppedAt = o.Self.Node, now
	a := health.Absence{}
	switch last := o.Ceiling.Answered(); {
	case o.Adopted != nil: // this process goes on with the promises to the previous one
	case !last.At.IsZero():
		away := max(time.Since(last.At), 1)
		a.Since = now.Add(-away)
		a.Why = state.Reason{Cause: state.HostRebooted, Node: c.node, For: away}
		if last.Boot == o.Boot {
			a.Why.Cause = state.DaemonKilled
		}
	case recent: // it was killed before it had written when a majority answered
		a.Why = state.Reason{Cause: state.DaemonKilled, Node: c.node}
	}
	c.known.Store(&a)
}

// awake notes that the keeper runs. While a majority answers, it does so in each interval.
func (c *contact) awake(now promise.Instant) {
	c.late, c.steppedAt = now.Sub(c.steppedAt), now
}

// note notes whether a majority answers now. backed is the end of the lease before this step, which began when the question
// was sent. link says what is wrong with an interface.
func (c *contact) note(now promise.Instant, is bool, backed promise.Instant, lease time.Duration, link string) {
	a := *c.known.Load()
	if is {
		a.Until = now
		if a.Why.Cause != state.DaemonStalled && a.Why.Cause != state.HostSuspended {
			a.Why.For = a.Lasted()
		}
	} else {
		a = health.Absence{Since: min(now, backed).Add(-lease), Why: state.Reason{Cause: state.NodePartitioned, Node: c.node}}
		switch {
		case c.slept != 0:
			a.Why.Cause, a.Why.For = state.HostSuspended, c.slept
		case now.Before(backed):
			a.Why.Cause = state.VMPaused
		case c.late > lease/2:
			a.Why.Cause, a.Why.For = state.DaemonStalled, c.late
		default:
			a.Why.Detail = link
		}
	}
	c.slept = 0
	c.known.Store(&a)
}

// AddTo implements health.Reporting. By the reports of all nodes, the next holder of a group knows for how long there was no
// majority.
func (k *Keeper) AddTo(a *health.Report) {
	if back := k.Absence(); back.OverSince(k.Clock.Now(), awayReported) {
		a.QuorumLostFor = back.Lasted()
	}
}

// awayReported is for how long a node reports that it was out of touch with the majority.
const awayReported = 2 * time.Second

// Absence returns what this node knows of the last time in which no majority of the voters answered it.
func (k *Keeper) Absence() health.Absence { return *k.contact.known.Load() }
