package mesh

import (
	"context"
	"slices"
	"time"

	"vipd/cluster/loop"
)

// informEach is how often gossip is told that this node has moved.
const informEach = 2 * time.Second

// Join joins gossip while it has no other member. It also joins again while members know this node at its former address,
// because they keep that until nobody has answered there for a while.
func (p *Peers) Join(ctx context.Context) {
	var addresses []string
	if p.Gossip.d.hasOther() {
		p.Isolated.Store(false)
		if time.Since(p.informed) < informEach || !p.SelfMoved() {
			return
		}
		p.informed, addresses = time.Now(), p.alive()
	} else {
		for _, at := range p.List() {
			addresses = append(addresses, at.Gossip)
		}
	}
	if len(addresses) == 0 {
		return
	}
	if err := p.Gossip.Join(ctx, addresses); err != nil {
		p.Log.Debug("no other member answers", "error", err)
		p.Isolated.Store(!p.Gossip.d.hasOther())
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

// Run finds members at addresses that nobody knew, until ctx ends: it broadcasts this node's address on the local network while
// no member answers at any known one, and contacts members that do the same.
func (p *Peers) Run(ctx context.Context) error {
	beat := time.NewTimer(loop.UntilTick())
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-beat.C:
			loop.ResetTimer(beat, loop.UntilTick())
			if p.Gossip.d.hasOther() || len(p.List()) == 0 {
				continue
			}
			if err := p.Gossip.BroadcastAddress(); err != nil {
				p.Log.Debug("call for other members on this network", "error", err)
			}
		case address := <-p.Gossip.Hints:
			if slices.Contains(p.alive(), address) {
				continue
			}
			if err := p.Gossip.Join(ctx, []string{address}); err != nil {
				p.Log.Debug("look for a member", "address", address, "error", err)
			}
		}
	}
}
