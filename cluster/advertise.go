package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/storage"
)

// The host in `advertise` may be a name. This node resolves it, so that its peers need no DNS. They learn of a new
// address as they would if the host itself had moved.
const (
	resolveInterval = time.Minute
	// resolveRetry applies while the node has no lease, because a new address may be the reason.
	resolveRetry   = time.Second
	resolveTimeout = 5 * time.Second
)

// followAdvertised moves the member whenever the name in `advertise` resolves to a new address, until ctx ends.
func (n *Node) followAdvertised(ctx context.Context) {
	checkedAt := time.Now()
	for n.options.Advertise != "" && loop.Sleep(ctx, resolveRetry) {
		member := n.RunningMember()
		switch {
		case time.Since(checkedAt) >= resolveInterval:
			checkedAt = time.Now()
			n.checkAdvertised(ctx)
		case member != nil && !member.HasLease():
			_ = n.resolveAdvertised(ctx) // A lasting failure is logged once a minute.
		}
	}
}

// checkAdvertised resolves `advertise` once, and only logs a failure.
func (n *Node) checkAdvertised(ctx context.Context) {
	if err := n.resolveAdvertised(ctx); err != nil && ctx.Err() == nil {
		n.options.Logger.Warn("cannot resolve the advertised address; keeping the previous one", "error", err)
	}
}

// awaitAdvertised waits until the name in `advertise` resolves.
func (n *Node) awaitAdvertised(ctx context.Context, progress api.Progress) error {
	for n.options.Advertise != "" {
		err := n.resolveAdvertised(ctx)
		if err == nil {
			return nil
		}
		progress("waiting for an address: " + err.Error())
		if !loop.Sleep(ctx, time.Second) {
			return err
		}
	}
	return nil
}

// resolveAdvertised resolves `advertise`, and moves the member if the address has changed.
func (n *Node) resolveAdvertised(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	host, text, err := net.SplitHostPort(n.options.Advertise)
	if err != nil {
		return err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return err
	}
	ips, err := n.options.Network.LookUp(ctx, host)
	if err != nil {
		return fmt.Errorf("look up %s (advertise): %w", host, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	current := n.options.Advertised
	if current.Port() != uint16(port) || !slices.Contains(ips, current.Addr()) {
		n.advertiseAt(netip.AddrPortFrom(ips[0], uint16(port)))
	}
	return nil
}

// advertiseAt restarts the member, if there is one, at another address. The caller holds mu.
func (n *Node) advertiseAt(to netip.AddrPort) {
	before := n.options.Advertised
	n.options.Advertised = to
	if n.member.Load() == nil {
		return
	}
	n.options.Logger.Warn("the advertised address has changed; moving this node to it", "address", to, "before", before)
	n.restart()
}

// formerlyAdvertised returns the address that this node advertised before its restart.
func formerlyAdvertised(id storage.Identity) netip.AddrPort {
	for _, p := range id.Peers {
		if p.Name == id.Node {
			at, _ := netip.ParseAddrPort(p.Gossip) // this node wrote it, so it is valid
			return at
		}
	}
	return netip.AddrPort{}
}
