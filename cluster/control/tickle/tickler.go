package tickle

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/vip"
	"vipd/vip/connections"
)

// pauses has the time before each round of tickles. The first lets the announcement of the address arrive, so that the
// clients reply to this host. The others cover lost packets, and exceed the 500 ms in which Linux replies only once.
var pauses = [...]time.Duration{10 * time.Millisecond, 600 * time.Millisecond, 2 * time.Second}

// maxKept limits the connections that a Tickler keeps, from all holders together. It has room for a recent and a last list.
const maxKept = 2 * MaxConnections

// TicklerOptions configure a [Tickler].
type TicklerOptions struct {
	Log     *slog.Logger
	Replica consensus.Replica
	Holder  Holder
	// OnHost returns the virtual IPs that are on this host, like [lease.Server.OnHost].
	OnHost func() []vip.Address
	// Tickle sends one round of tickles, like [connections.Tickle].
	Tickle func(ctx context.Context, interfaceName string, list connections.List) error
}

// Tickler keeps the connections of other nodes' addresses, and tickles them when this node serves those addresses.
type Tickler struct {
	opts TicklerOptions
	wake chan struct{}

	mu      sync.Mutex
	batches []*batch // the oldest first
}

// batch is a part of a list, with the progress of its tickles.
type batch struct {
	list  connections.List
	round int       // the number of rounds that have been sent
	due   time.Time // of the next round; zero while the address is not on this host
}

// NewTickler returns a Tickler that sends nothing before Run.
func NewTickler(opts TicklerOptions) *Tickler {
	return &Tickler{opts: opts, wake: loop.Subscribe(opts.Holder.ActiveChanged().Later())}
}

// Receive handles a call of another node's [Publisher].
func (t *Tickler) Receive(_ context.Context, parts []Part) (struct{}, error) {
	replaced := map[netip.Addr]bool{}
	for _, part := range parts {
		if !part.IsValid() {
			return struct{}{}, fmt.Errorf("%w list of connections", state.ErrInvalid)
		}
		replaced[part.Local] = replaced[part.Local] || !part.Continues
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	// A list whose tickles have begun stays, because a connection may be missing from the next one without having been told.
	t.batches = slices.DeleteFunc(t.batches, func(b *batch) bool { return replaced[b.list.Local] && b.due.IsZero() })
	for _, part := range parts {
		if part.Len() > 0 {
			t.batches = append(t.batches, &batch{list: part.List})
		}
	}
	kept := 0
	for i, b := range slices.Backward(t.batches) {
		kept += b.list.Len()
		if kept > maxKept {
			t.batches = slices.Delete(t.batches, 0, i+1)
			break
		}
	}
	loop.Wake(t.wake)
	return struct{}{}, nil
}

// Run tickles until ctx ends.
func (t *Tickler) Run(ctx context.Context) error {
	loop.Run(ctx, t.wake, func() time.Duration { return t.step(ctx) })
	return nil
}

// step sends the rounds that are due, and returns how long to wait.
func (t *Tickler) step(ctx context.Context) time.Duration {
	due, interfaces, wait := t.schedule()
	if len(due) == 0 {
		return wait
	}
	count := 0
	var firstErr error
	for _, b := range due {
		for _, name := range interfaces[b.list.Local] {
			firstErr = cmp.Or(firstErr, t.opts.Tickle(ctx, name, b.list))
		}
		count += b.list.Len()
	}
	if t.advance(due) == 1 && ctx.Err() == nil {
		if firstErr != nil {
			t.opts.Log.Warn("cannot reset the previous holder's TCP connections; their clients will have to time out",
				"error", firstErr)
		} else {
			t.opts.Log.Info("resetting the previous holder's TCP connections", "connections", count)
		}
	}
	return 0
}

// schedule starts the batches whose addresses have arrived. It returns those that are due for the earliest round, the
// interfaces of the host's virtual IPs, and the time until the next batch is due.
func (t *Tickler) schedule() (due []*batch, interfaces map[netip.Addr][]string, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	wait = loop.UntilWoken
	if len(t.batches) == 0 {
		return nil, nil, wait
	}
	interfaces = map[netip.Addr][]string{}
	for _, a := range t.opts.OnHost() {
		interfaces[a.Prefix.Addr()] = append(interfaces[a.Prefix.Addr()], a.Interface)
	}
	view := t.opts.Replica.View()
	t.batches = slices.DeleteFunc(t.batches, func(b *batch) bool { return !view.GroupOf(b.list.Local).ResetsConnections() })

	for _, b := range t.batches {
		if interfaces[b.list.Local] == nil {
			b.due = time.Time{}
			continue
		}
		if b.due.IsZero() {
			b.due = time.Now().Add(pauses[b.round])
		}
		switch left := time.Until(b.due); {
		case left > 0:
			wait = min(wait, left)
		case len(due) == 0 || b.round < due[0].round:
			due = []*batch{b}
		case b.round == due[0].round:
			due = append(due, b)
		}
	}
	return due, interfaces, wait
}

// advance records a round of tickles for batches that were all at the same round, and returns its number, from 1.
func (t *Tickler) advance(sent []*batch) (round int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range sent {
		b.round++
		// A translated connection that has survived has a conntrack entry by now, which protects it. The others may be stuck in the
		// host's firewall.
		b.list.Translated = 0
		if b.round < len(pauses) {
			b.due = time.Now().Add(pauses[b.round])
		}
	}
	t.batches = slices.DeleteFunc(t.batches, func(b *batch) bool { return b.round == len(pauses) })
	return sent[0].round
}
