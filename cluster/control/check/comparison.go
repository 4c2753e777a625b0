package check

import (
	"context"
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// A fault that all hosts share must move nothing, but the hosts notice it up to an interval apart. So a host whose check has
// failed does not trust its peers' last results. It has them run the check again before it reports the failure.

// Scope says which hosts a failure concerns. It is known only for checks that are [state.State.IsEverCompared].
type Scope string

// The values of Scope.
const (
	Unknown Scope = ""       // the check passes on no host that this one hears, but there are others
	Own     Scope = "own"    // the check passes on another host
	Shared  Scope = "shared" // the check passes on no host
)

// Peers are the other hosts that run a check.
type Peers interface {
	// States returns the last state of a check on each of them. It is empty for a host whose reports do not arrive, and for a
	// holder that does not know the scope of its failure yet, because that would yield to a host that does.
	States(check string) map[string]State
	// Retest calls [Monitor.Retest] on one of them.
	Retest(ctx context.Context, node string, c state.Check) (passes bool, err error)
}

const (
	// maxRetests limits the peers that one failure makes run the check, so that a large cluster does not flood a shared backend.
	maxRetests = 3
	// callTime is how long a peer may take to respond, apart from its runs.
	callTime = 250 * time.Millisecond
)

// scopeOf finds out whether the failure of a run is this host's own. took is the duration of that run, and last is the scope
// of the previous one.
func scopeOf(ctx context.Context, peers Peers, c state.Check, took time.Duration, last Scope) Scope {
	states := peers.States(c.Name)
	var passing, waiting []string
	scope := Shared
	for _, node := range slices.Sorted(maps.Keys(states)) {
		switch states[node] {
		case OK:
			passing = append(passing, node)
		case Waiting:
			waiting = append(waiting, node)
		case "":
			scope = Unknown
		default:
		}
	}
	if last == Own && len(passing) > 0 {
		return Own
	}

	// A peer with the same fault fails as slowly as this host did, and may have to finish a run first.
	ctx, cancel := context.WithTimeout(ctx, 2*took+callTime)
	defer cancel()
	passes := func(node string) bool {
		passes, err := peers.Retest(ctx, node, c)
		return passes || (err != nil && states[node] == OK) // Without a response, the last result stands.
	}
	asked := slices.Concat(passing, waiting)
	for _, passes := range loop.Parallel(asked[:min(len(asked), maxRetests)], passes) {
		if passes {
			return Own
		}
	}
	if last == Shared {
		return Shared // A peer that has fallen silent has not become any better.
	}
	return scope
}

// Retest runs a check for a peer on which it has failed. The run counts towards neither rise nor fall. Only a check that this
// node runs itself can pass, or the form of a service check that needs no virtual IP.
func (m *Monitor) Retest(ctx context.Context, c state.Check) (passes bool, err error) {
	m.mu.Lock()
	t := m.tasks[c.Name]
	m.mu.Unlock()
	isLocalForm := func(g *state.Group) bool {
		local, exists := t.check.OnThisHost(g)
		return exists && local.Same(&c)
	}
	switch {
	case t == nil:
	case t.check.Same(&c):
		t.runOnce(ctx, func(o outcome) { passes = o.OK })
	case slices.ContainsFunc(m.opts.Replica.View().Catalog().ByCheck[c.Name], isLocalForm):
		passes = m.Once(ctx, []state.Check{c})[c.Name].State == OK
	}
	return passes, ctx.Err()
}
