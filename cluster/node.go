// Package cluster implements the life cycle of one host's daemon. A [Node] creates or joins a cluster, on command or
// from its node file, and runs a member of it. It restarts that member when the host's address changes or its data is
// damaged, and it recovers or leaves the cluster.
//
// Package wiring has what a running member does, and package admin handles vipctl's requests to it.
package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"vipd/bond"
	"vipd/cluster/admin"
	"vipd/cluster/api"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/membership"
	"vipd/cluster/loop"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// Options configure a Node.
type Options = wiring.Options

// Node is one host's daemon, whether or not it belongs to a cluster.
type Node struct {
	api.Handlers // serve vipctl's requests
	options      Options
	admin        *admin.Server

	mu        loop.Mutex
	memberCtx context.Context   // the members' parent context, which outlasts the context of Run
	stopping  bool              // Run is about to return, so no member may start any more
	err       chan error        // receives the error that ends Run
	inactive  *storage.Identity // the identity of an inactive node: superseded, or in recovery mode
	// replacement is the identity for a data directory that is being reset, until it is on the disk. It has the only copy of
	// the secret.
	replacement *storage.Identity
	// joinAttempt is a random ID that accompanies a join token, so that only this host can retry a failed join with
	// it.
	joinAttempt string
	// blocked says why the member cannot start yet, or is nil. It is changed under mu.
	blocked atomic.Pointer[api.Waiting]
	// member is nil unless a member is running. It is changed under mu.
	member atomic.Pointer[running]

	// bootstrapping says what an automatic bootstrap or join is waiting for, or is nil.
	bootstrapping atomic.Pointer[api.Waiting]
	discovery     *membership.Discovery // nil unless discovery is running; guarded by mu

	address *addressFollower
}

// New returns a Node. It starts nothing.
func New(o Options) *Node {
	if o.Links == nil {
		o.Links = bond.NewMonitor(o.Logger, bond.HostLinks)
	}
	if o.Bonds == nil {
		o.Bonds = func() ([]bond.Config, error) { return nil, nil }
	}
	n := &Node{options: o, err: make(chan error, 1), joinAttempt: rand.Text()}
	n.address = &addressFollower{Log: o.Logger, Network: o.Network, Others: o.AlsoListen, IsVirtual: n.isVirtual, MoveTo: n.moveTo}
	n.Handlers = api.Handlers{}
	n.admin = admin.New(admin.Options{
		Name: o.Name, Version: o.Version, Daemon: n, Log: o.Logger, Links: o.Links, Counters: o.Counters,
	})
	n.admin.Register(n.Handlers)
	api.Handle(n.Handlers, n.Reload)
	api.Handle(n.Handlers, n.Bonds)
	api.Handle(n.Handlers, n.BondPlan)
	api.Handle(n.Handlers, n.BondApply)
	api.Handle(n.Handlers, n.BondFailover)
	api.Handle(n.Handlers, n.Init)
	api.Handle(n.Handlers, n.Join)
	api.Handle(n.Handlers, n.Leave)
	api.Handle(n.Handlers, n.Recover)
	return n
}

// Run serves vipctl's socket. If the data directory belongs to a member, that member runs; otherwise the node waits for
// `vipctl init` or `vipctl join`. Run returns after a clean stop when ctx ends, or when something fails.
func (n *Node) Run(ctx context.Context) error {
	listener, err := n.options.Socket()
	if err != nil {
		return err
	}
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	served := make(chan error, 1)
	n.memberCtx = context.WithoutCancel(ctx)
	if err := n.start(); err != nil {
		stopServing()
		return errors.Join(n.adviseIfUnreadable(err), listener.Close())
	}
	go func() { served <- api.Serve(serving, listener, n.Handlers, n.options.Access, n.options.Logger) }()
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := n.options.Links.Run(serving); serving.Err() == nil {
			n.fail(err)
		}
	})
	watching.Go(func() { n.admin.Run(serving) })
	// These goroutines may start or restart the member, so they must end before it is stopped.
	starting, stopStarting := context.WithCancel(serving)
	var starters sync.WaitGroup
	starters.Go(func() { n.address.Run(starting) })
	starters.Go(func() { n.followAdvertised(starting) })
	starters.Go(func() { n.retryBlocked(starting) })
	starters.Go(func() { n.bootstrap(starting) })
	n.options.Ready()
	var cause error
	select {
	case <-ctx.Done():
	case cause = <-n.err:
	}
	stopStarting()
	starters.Wait()
	n.mu.Lock()
	n.stopping = true
	r := n.member.Swap(nil)
	n.mu.Unlock()
	err = r.stop()
	stopServing()
	watching.Wait()
	return n.adviseIfUnreadable(errors.Join(cause, err, <-served))
}

// start finds this node's address and starts the member, if there is one.
func (n *Node) start() error {
	id, _, err := n.options.Dir.Identity()
	if err != nil {
		return err
	}
	former, _ := netip.ParseAddr(id.Listen) // the zero Addr if there was none
	n.options.Listen, err = n.address.Find(n.options.Listen, former)
	if err != nil {
		return err
	}
	if n.options.Advertise != "" {
		n.options.Advertised = formerlyAdvertised(id)
		n.checkAdvertised(context.Background())
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.resumeMember()
}

// fail ends Run with an error. Only the first error counts.
func (n *Node) fail(err error) {
	select {
	case n.err <- err:
	default:
	}
}

// adviseIfUnreadable adds recovery instructions to an error about a log entry that this version cannot read.
func (n *Node) adviseIfUnreadable(err error) error {
	if !errors.Is(err, consensus.ErrUnreadable) {
		return err
	}
	return fmt.Errorf("%w; if no release can read it, create the file %s on every node, start vipd, "+
		"and run `vipctl recover` on one host", err, n.options.Dir.RecoveryModeFile())
}
