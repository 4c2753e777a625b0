package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// Without `listen` in the node file, the node needs a default route. The kernel's address notifications do not cover
// routes, so a node without an address polls every searchInterval.
const (
	searchInterval  = 250 * time.Millisecond
	recheckInterval = 10 * time.Second // in case a notification was lost
)

// addressRemedy is logged when the host lacks this node's address.
const addressRemedy = "the node resumes when the address is back; " +
	"if the host's address has changed, correct `listen` in the node file and restart vipd"

// addressFollower tracks the address on which this node listens.
type addressFollower struct {
	Log       *slog.Logger
	Network   platform.Network
	Others    []netip.Addr          // further configured addresses; the node waits only while it has none at all
	IsVirtual func(netip.Addr) bool // whether an address belongs to a group, as far as is known
	MoveTo    func(netip.Addr)      // called when the node has to move to another address

	mu      sync.Mutex
	current address
}

// Find determines the address at startup: the configured one, or else the former one if the host still has it. Any
// other address might be a virtual IP that the previous process left behind. A former loopback address is not kept,
// because the host never loses it, and the node would stay unreachable after `listen` was removed from the node file.
func (f *addressFollower) Find(configured, former netip.Addr) (netip.Addr, error) {
	f.current = address{configured: configured.IsValid(), at: configured} // nothing else uses f yet
	if !f.current.configured && !former.IsLoopback() {
		f.current.at = former
	}
	if _, err := f.poll(); err != nil {
		return netip.Addr{}, err
	}
	if w := f.Waiting(); w != nil {
		f.Log.Warn("waiting for "+w.For, "remedy", addressRemedy)
	}
	return f.current.at, nil
}

// Waiting describes the address that the host lacks. It returns nil if the host has it.
func (f *addressFollower) Waiting() *api.Waiting {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.waiting()
}

// poll checks the host's addresses, and returns the one to move to, if any.
func (f *addressFollower) poll() (moveTo netip.Addr, err error) {
	has := false
	for _, ip := range append([]netip.Addr{f.current.at}, f.Others...) {
		if !has && ip.IsValid() {
			if has, err = f.Network.HasAddress(ip); err != nil {
				return moveTo, err
			}
		}
	}
	var byRoute netip.Addr
	if !has && !f.current.configured {
		if byRoute, err = f.Network.DefaultAddress(f.IsVirtual); err != nil {
			return moveTo, err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.observe(time.Now(), has, byRoute), nil
}

// Run watches the address until ctx ends.
func (f *addressFollower) Run(ctx context.Context) {
	searches := func() bool { return !f.current.missingSince.IsZero() && !f.current.configured }
	isRelevant := func(ip netip.Addr, added bool) bool {
		return ip == f.current.at || slices.Contains(f.Others, ip) || (added && searches())
	}
	for {
		err := f.Network.WatchAddresses(ctx, isRelevant, func() time.Duration {
			f.check()
			if searches() {
				return searchInterval
			}
			return recheckInterval
		})
		if ctx.Err() != nil {
			return
		}
		f.Log.Warn("cannot watch this host's addresses; retrying", "error", err)
		if !loop.Sleep(ctx, time.Second) {
			return
		}
	}
}

// check polls the host's addresses, logs what has changed, and moves the node if necessary.
func (f *addressFollower) check() {
	before := f.current
	moveTo, err := f.poll()
	switch {
	case err != nil:
		f.Log.Warn("cannot determine this host's address", "error", err)
	case moveTo.IsValid():
		f.Log.Warn("the host's address has changed; moving this node to it", "address", moveTo, "before", before.at)
		f.MoveTo(moveTo)
	case before.missingSince.IsZero() && !f.current.missingSince.IsZero():
		f.Log.Error("this host lost the address at which the other nodes reach it",
			"address", before.at, "remedy", addressRemedy)
	case !before.missingSince.IsZero() && f.current.missingSince.IsZero():
		f.Log.Info("this host has its address",
			"address", f.current.at, "after", time.Since(before.missingSince).Round(time.Millisecond))
	}
}

// Await waits until this node has an address that it can advertise to its peers.
func (f *addressFollower) Await(ctx context.Context, progress api.Progress) error {
	for first := true; ; first = false {
		w := f.Waiting()
		if w == nil {
			return nil
		}
		if first {
			progress("waiting for " + w.For)
		}
		if !loop.Sleep(ctx, searchInterval) {
			return fmt.Errorf("waiting for %s: %w", w.For, context.Cause(ctx))
		}
	}
}

// address is the state of this node's listen address, which comes from the node file or else from the default route.
// The node keeps its address as long as the host has it. If the address disappears, the sockets stay open, because it
// usually comes back.
type address struct {
	configured   bool       // set by `listen` in the node file
	at           netip.Addr // zero until one is found
	missingSince time.Time  // when the host lost the address; zero while it has it
}

// observe records whether the host has the address, and the source address of its default route. It returns the
// address to move to, or the zero Addr to stay.
func (a *address) observe(now time.Time, has bool, byRoute netip.Addr) (moveTo netip.Addr) {
	switch {
	case has:
		a.missingSince = time.Time{}
	case !a.configured && byRoute.IsValid():
		a.at = byRoute
		a.missingSince = time.Time{}
		return byRoute
	case a.missingSince.IsZero():
		a.missingSince = now
	}
	return netip.Addr{}
}

// waiting describes what is missing, or returns nil.
func (a *address) waiting() *api.Waiting {
	w := &api.Waiting{Since: a.missingSince}
	switch {
	case a.missingSince.IsZero():
		return nil
	case a.configured:
		w.For = fmt.Sprintf("the address %s (listen): no interface has it; if it is wrong, correct the node file and restart vipd", a.at)
	case a.at.IsValid():
		w.For = fmt.Sprintf("the address %s, or another one with a default route: no interface has one", a.at)
	default:
		w.For = "an address with a default route; or set `listen` in the node file"
	}
	return w
}
