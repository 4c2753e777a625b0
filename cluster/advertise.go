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

// The host in `advertise` may be a name. This node looks that up, so the others need no DNS. They learn of another address in the same
// way as when the host itself gets one.
const (
	lookUpEach  = time.Minute
	lookUpLimit = 5 * time.Second
)

// followAdvertised moves the member when the name in `advertise` stands for another address, until ctx ends.
func (n *Node) followAdvertised(ctx context.Context) {
	for n.options.Advertise != "" && loop.Sleep(ctx, lookUpEach) {
		n.checkAdvertised(ctx)
	}
}

func (n *Node) checkAdvertised(ctx context.Context) {
	if err := n.lookUp(ctx); err != nil && ctx.Err() == nil {
		n.options.Logger.Warn("cannot find out where others reach this node; it goes on where it was", "error", err)
	}
}

// awaitAdvertised waits until the name in `advertise` stands for an address.
func (n *Node) awaitAdvertised(ctx context.Context, progress api.Progress) error {
	for n.options.Advertise != "" {
		err := n.lookUp(ctx)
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

// lookUp finds out what `advertise` stands for now.
func (n *Node) lookUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookUpLimit)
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
	if now := n.options.Advertised; int(now.Port()) != int(port) || !slices.Contains(ips, now.Addr()) {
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
	n.options.Logger.Warn("others reach this host at another address; the node moves to it", "address", to, "before", before)
	n.restart()
}

// formerlyAdvertised returns where the others reached this node before it was started.
func formerlyAdvertised(id storage.Identity) netip.AddrPort {
	for _, p := range id.Peers {
		if p.Name == id.Node {
			at, _ := netip.ParseAddrPort(p.Gossip) // which this node has written
			return at
		}
	}
	return netip.AddrPort{}
}
