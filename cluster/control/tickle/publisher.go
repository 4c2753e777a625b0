package tickle

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	"vipd/vip/connections"
)

const (
	// restFactor is the least time between two listings, as a multiple of the time that a listing takes. It limits the
	// cost on a host with very many sockets.
	restFactor = 20
	// callTimeout limits one call to another node.
	callTimeout = 2 * time.Second
	// maxRecipients limits the hosts that get a list while none of them is eligible.
	maxRecipients = 4
)

// Sockets is the part of [platform.Kernel] that a Publisher uses.
type Sockets interface {
	FindConnections(ctx context.Context, addresses []netip.Addr, limit int) (map[netip.Addr]connections.List, error)
	AbortConnections(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error)
}

// PublisherOptions configure a [Publisher].
type PublisherOptions struct {
	Log     *slog.Logger
	Health  *health.Store
	Holder  Holder
	Sockets Sockets
	// Send calls [Tickler.Receive] on another host.
	Send func(ctx context.Context, to *state.Node, parts []Part) error
}

// Publisher sends the connections of this node's addresses to the node that has to reset them, and closes the sockets of
// addresses that have moved.
type Publisher struct {
	opts    PublisherOptions
	wake    chan struct{}
	stepped loop.Topic
	isIdle  atomic.Bool // the last step saw no served group, and no connection that waits for a successor

	// Only the goroutine of Run uses these.
	servedAt  map[string]uptime.Instant // when each group was last seen served; nil before the first listing
	entries   map[netip.Addr]*entry
	listAfter time.Time
	problem   string // the last one that was logged
}

// NewPublisher returns a Publisher that does nothing before Run.
func NewPublisher(opts PublisherOptions) *Publisher {
	wake := loop.Subscribe(opts.Holder.ActiveChanged().Later(), opts.Health.Changed.Later())
	return &Publisher{opts: opts, wake: wake, entries: map[netip.Addr]*entry{}}
}

// Run publishes until ctx ends.
func (p *Publisher) Run(ctx context.Context) error {
	loop.Run(ctx, p.wake, func() time.Duration {
		p.step(ctx)
		p.stepped.Notify()
		// After a wake-up shortly before a tick, UntilTick skips that tick, and with it the listing.
		if untilListing := time.Until(p.listAfter); untilListing > 0 {
			return min(untilListing, loop.UntilTick())
		}
		return loop.UntilTick()
	})
	return nil
}

// AwaitHandover waits until the new holders have the last lists and the old sockets are closed, or until ctx ends. A daemon
// that stops calls it after it has released its groups.
func (p *Publisher) AwaitHandover(ctx context.Context) error {
	loop.Wake(p.wake)
	return loop.Await(ctx, func() (bool, error) { return p.isIdle.Load(), nil }, &p.stepped)
}

func (p *Publisher) step(ctx context.Context) {
	cluster := p.opts.Health.Cluster()
	served := p.opts.Holder.Active().Groups
	if served == nil {
		return // This process may yet adopt the addresses of its predecessor, with their connections.
	}
	if len(served) > 0 {
		p.isIdle.Store(false)
	}
	maps.DeleteFunc(p.entries, func(ip netip.Addr, _ *entry) bool { return !cluster.State.GroupOf(ip).ResetsConnections() })
	p.list(ctx, cluster, served)
	p.send(ctx, cluster)
	p.closeMoved(ctx, cluster)

	isWaiting := false
	for ip, e := range p.entries {
		recipients := e.recipients(cluster)
		if len(recipients) == 0 {
			continue
		}
		isDelivered := !slices.ContainsFunc(recipients, e.isMissingOn)
		if isDelivered && (e.isClosed || e.list.Len() == 0) {
			delete(p.entries, ip)
		} else if e.list.Len() > 0 {
			isWaiting = true
		}
	}
	p.isIdle.Store(len(served) == 0 && !isWaiting)
}

// list updates the entries if that is due, and at once if a group has left the host.
func (p *Publisher) list(ctx context.Context, cluster health.Cluster, served map[string]uint64) {
	released := p.released(cluster, served)
	if len(released) == 0 && time.Now().Before(p.listAfter) {
		return
	}
	began := time.Now()
	view := cluster.State
	addresses := slices.Concat(addressesOf(view, maps.Keys(served)), addressesOf(view, maps.Keys(released)))
	var lists map[netip.Addr]connections.List
	var err error
	if len(addresses) > 0 {
		lists, err = p.opts.Sockets.FindConnections(ctx, addresses, MaxConnections)
		p.reportListing(ctx, lists, err)
	}
	p.listAfter = began.Add(max(loop.UntilTick(), restFactor*time.Since(began)))

	for _, ip := range addresses {
		e := p.entries[ip]
		if e == nil && lists[ip].Len() == 0 {
			continue
		}
		if e == nil {
			e = &entry{list: connections.List{Local: ip}}
			p.entries[ip] = e
		}
		if err == nil && !bytes.Equal(e.list.Records, lists[ip].Records) {
			e.list = lists[ip]
			e.list.Local = ip // An address without connections has no list.
			e.sentTo = nil
		}
		e.servedAt, e.isReleased = released[view.GroupOf(ip).Name]
		e.isClosed = false
	}
}

// released returns the groups that have left the host since the last call, and when each was last seen served. The first
// call returns all that are not served, because the previous process may have been killed while it held them.
func (p *Publisher) released(cluster health.Cluster, served map[string]uint64) map[string]uptime.Instant {
	released := p.servedAt
	if released == nil {
		if len(cluster.State.Groups) == 0 {
			return nil // The state has not arrived yet.
		}
		released = map[string]uptime.Instant{}
		for name := range cluster.State.Groups {
			released[name] = 0
		}
	}
	p.servedAt = make(map[string]uptime.Instant, len(served))
	for name := range served {
		p.servedAt[name] = cluster.Now
		delete(released, name)
	}
	return released
}

// reportListing logs a problem with the listing when it begins.
func (p *Publisher) reportListing(ctx context.Context, lists map[netip.Addr]connections.List, err error) {
	count := 0
	for _, list := range lists {
		count += list.Len()
	}
	var problem string
	switch {
	case ctx.Err() != nil:
	case err != nil:
		problem = err.Error()
	case count == MaxConnections:
		problem = fmt.Sprintf("the host has more than %d of them", MaxConnections)
	}
	if problem != "" && problem != p.problem {
		p.opts.Log.Warn("cannot list all TCP connections; after a failover, some clients will have to time out", "error", problem)
	}
	p.problem = problem
}

// send sends the lists that their recipients lack. After a failure, the next step tries again.
func (p *Publisher) send(ctx context.Context, cluster health.Cluster) {
	outdated := map[*state.Node][]*entry{}
	for _, e := range p.entries {
		for _, to := range e.recipients(cluster) {
			if e.isMissingOn(to) {
				outdated[to] = append(outdated[to], e)
			}
		}
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	var mu sync.Mutex // guards sentTo of all entries
	for to, entries := range outdated {
		calls.Go(func() {
			if err := p.sendTo(ctx, to, entries); err != nil {
				p.opts.Log.Debug("cannot send the list of TCP connections", "member", to.Name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, e := range entries {
				e.sentTo = append(e.sentTo, processOf(to))
			}
		})
	}
}

func (p *Publisher) sendTo(ctx context.Context, to *state.Node, entries []*entry) error {
	for _, parts := range divide(entries) {
		callCtx, cancel := context.WithTimeout(ctx, callTimeout)
		err := p.opts.Send(callCtx, to, parts)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// divide distributes lists over calls of about connectionsPerCall connections.
func divide(entries []*entry) (calls [][]Part) {
	size := connectionsPerCall
	for _, e := range entries {
		for i, list := range e.list.Split(connectionsPerCall) {
			if size >= connectionsPerCall {
				calls = append(calls, nil)
				size = 0
			}
			last := len(calls) - 1
			calls[last] = append(calls[last], Part{List: list, Continues: i > 0})
			size += list.Len()
		}
	}
	return calls
}

// closeMoved closes the sockets of the addresses that another node holds now.
func (p *Publisher) closeMoved(ctx context.Context, cluster health.Cluster) {
	var moved []netip.Addr
	for ip, e := range p.entries {
		if !e.isClosed && e.newHolder(cluster) != "" {
			moved = append(moved, ip)
			e.isClosed = true
		}
	}
	if len(moved) == 0 {
		return
	}
	isGone := func(ip netip.Addr) bool { return p.opts.Holder.Active().Groups[cluster.State.GroupOf(ip).Name] == 0 }
	count, err := p.opts.Sockets.AbortConnections(ctx, moved, isGone)
	if err != nil && ctx.Err() == nil {
		p.opts.Log.Warn("cannot close the TCP connections of addresses that have moved", "error", err)
	}
	if count > 0 {
		p.opts.Log.Info("closed the TCP connections of addresses that have moved", "connections", count)
	}
}

// addressesOf returns the addresses of those groups whose connections are reset.
func addressesOf(view *state.State, groups iter.Seq[string]) (addresses []netip.Addr) {
	for name := range groups {
		if g := view.Groups[name]; g.ResetsConnections() {
			for _, a := range g.Addresses {
				addresses = append(addresses, a.Prefix.Addr())
			}
		}
	}
	return addresses
}
