package mesh

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/loop"
)

// rejoinInterval is how often a node that has moved rejoins gossip.
const rejoinInterval = 2 * time.Second

// Join contacts the known peers if gossip knows no other live member. It also rejoins while peers know this node by
// its previous address, which they keep until that address has been dead for a while.
func (p *Peers) Join(ctx context.Context) {
	var addresses []string
	if p.Gossip.delegate.hasOther() {
		p.Isolated.Store(false)
		if time.Since(p.lastRejoin) < rejoinInterval || !p.SelfMoved() {
			return
		}
		p.lastRejoin = time.Now()
		addresses = p.alive()
	} else {
		for _, at := range p.List() {
			addresses = append(addresses, at.Gossip)
		}
	}
	if len(addresses) == 0 {
		return
	}
	if err := p.Gossip.Join(ctx, addresses); err != nil {
		p.Log.Debug("no other member is reachable", "error", err)
		p.Isolated.Store(!p.Gossip.delegate.hasOther())
	}
}

// alive returns the addresses of the members that gossip sees alive.
func (p *Peers) alive() (addresses []string) {
	for _, g := range p.Gossip.Members() {
		if g.Name != p.Self.Name && g.State == Alive {
			addresses = append(addresses, g.Addr)
		}
	}
	return addresses
}

// Run finds members at unknown addresses until ctx ends. It broadcasts this node's address while no member is
// reachable, and contacts members that do the same.
func (p *Peers) Run(ctx context.Context) error {
	tick := time.NewTimer(loop.UntilTick())
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			loop.ResetTimer(tick, loop.UntilTick())
			if p.Gossip.delegate.hasOther() || len(p.List()) == 0 {
				continue
			}
			if err := p.Gossip.BroadcastAddress(); err != nil {
				p.Log.Debug("cannot broadcast for other members", "error", err)
			}
		case address := <-p.Gossip.Hints:
			if slices.Contains(p.alive(), address) {
				continue
			}
			if err := p.Gossip.Join(ctx, []string{address}); err != nil {
				p.Log.Debug("cannot reach a member at a hinted address", "address", address, "error", err)
			}
		}
	}
}
