package serving

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/vip"
	"vipd/vip/connections"
)

// lastStreamsTimeout is how long a daemon that stops may take to forget the streams of the addresses that it has released.
const lastStreamsTimeout = time.Second

// streams deletes the stale conntrack entries of UDP streams when an address arrives or leaves, so that NAT is evaluated again.
//
//	when             stale are the streams        because
//	before prepare   without DNAT                 they began while another host served the address
//	after arrival    the same                     they keep coming until then; those with a reply were loaded by the prepare script
//	after departure  all                          they lead to this host's own services
type streams struct {
	opts Options
	wake chan struct{}

	// onHost says of each address on the host whether its group resets connections. It is nil before the first state, and only the
	// reconciler's goroutine uses it.
	onHost map[netip.Addr]bool

	mu      sync.Mutex
	pending map[netip.Addr]connections.Stale
}

func newStreams(opts Options) *streams {
	return &streams{opts: opts, wake: make(chan struct{}, 1), pending: map[netip.Addr]connections.Stale{}}
}

// follow notes which addresses have arrived or left, and does not block. wasInterrupted says that some were missing in between.
func (s *streams) follow(view *state.State, onHost []vip.Address, wasInterrupted bool) {
	if s.onHost == nil && len(view.Groups) == 0 {
		return
	}
	before := s.onHost
	if before == nil {
		before = map[netip.Addr]bool{}
		for _, g := range view.Groups {
			for _, ip := range g.IPs() {
				before[ip] = true // The previous process may have died while it served the address.
			}
		}
	}
	resets := func(ip netip.Addr) bool {
		g := view.GroupOf(ip)
		return g.ResetsConnections() || (g == nil && before[ip])
	}

	stale := map[netip.Addr]connections.Stale{}
	s.onHost = make(map[netip.Addr]bool, len(onHost))
	for _, ip := range vip.IPs(onHost) {
		s.onHost[ip] = resets(ip)
		if _, stays := before[ip]; !s.onHost[ip] || (stays && !wasInterrupted) {
			continue
		}
		stale[ip] = connections.Untranslated
		if g := view.GroupOf(ip); g != nil && g.Prepare != nil {
			stale[ip] = connections.Unanswered
		}
	}
	for ip := range before {
		if _, stays := s.onHost[ip]; !stays && resets(ip) {
			stale[ip] = connections.AllStreams
		}
	}
	if len(stale) > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.Copy(s.pending, stale)
		loop.Wake(s.wake)
	}
}

// beforePrepare returns when the streams of a group that is about to arrive are forgotten.
func (s *streams) beforePrepare(ctx context.Context, g *state.Group) {
	if !g.ResetsConnections() {
		return
	}
	stale := map[netip.Addr]connections.Stale{}
	for _, ip := range g.IPs() {
		stale[ip] = connections.Untranslated
	}
	s.forget(ctx, stale)
}

// run forgets what follow has noted, until ctx ends.
func (s *streams) run(ctx context.Context) {
	loop.Run(ctx, s.wake, func() time.Duration {
		s.forgetPending(ctx)
		return loop.UntilWoken
	})
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastStreamsTimeout)
	defer cancel()
	s.forgetPending(last)
}

func (s *streams) forgetPending(ctx context.Context) {
	s.mu.Lock()
	stale := s.pending
	s.pending = map[netip.Addr]connections.Stale{}
	s.mu.Unlock()
	if len(stale) == 0 {
		return
	}
	s.forget(ctx, stale)
	if ctx.Err() != nil { // The last call gets them again.
		s.mu.Lock()
		defer s.mu.Unlock()
		maps.Copy(stale, s.pending)
		s.pending = stale
	}
}

func (s *streams) forget(ctx context.Context, stale map[netip.Addr]connections.Stale) {
	count, err := s.opts.ForgetStreams(ctx, stale)
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("cannot delete conntrack entries; UDP streams may not follow their address", "error", err)
	}
	if count > 0 {
		s.opts.Log.Info("deleted the stale conntrack entries of UDP streams", "entries", count)
	}
}
