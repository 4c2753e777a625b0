package probe

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// pathInterval is how often the routes to the peers are looked up.
const pathInterval = 3 * time.Second

// PathsOptions configure [Paths].
type PathsOptions struct {
	Node    string // the name of this node
	Replica consensus.Replica
	// PathTo returns the source and the next hop of packets to a destination, like [vip.PathTo].
	PathTo func(netip.Addr) ([]netip.Addr, error)
	// OnChange is called when the result of [Paths.ThroughGroups] changes.
	OnChange func()
}

// Paths finds the peers that this node reaches through one of the cluster's own virtual IPs. When the holder of that
// address fails, the two nodes lose each other at the very moment when the failover needs their quorum.
type Paths struct {
	opts PathsOptions

	mu      sync.Mutex
	through map[string]string
}

// NewPaths returns a Paths that looks up nothing before Run.
func NewPaths(opts PathsOptions) *Paths { return &Paths{opts: opts} }

// Run looks up the routes until ctx ends.
func (p *Paths) Run(ctx context.Context) error {
	for loop.Sleep(ctx, pathInterval) {
		through := p.lookUp(p.opts.Replica.View())
		p.mu.Lock()
		changed := !maps.Equal(through, p.through)
		p.through = through
		p.mu.Unlock()
		if changed {
			p.opts.OnChange()
		}
	}
	return nil
}

// ThroughGroups maps each peer whose route uses a virtual IP to the group of that address. The caller must not modify the
// result.
func (p *Paths) ThroughGroups() map[string]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.through
}

func (p *Paths) lookUp(view *state.State) map[string]string {
	through := map[string]string{}
	for name, peer := range view.Nodes {
		carriesRenewals := name != p.opts.Node && (view.Votes(name) || view.Votes(p.opts.Node))
		address, err := netip.ParseAddrPort(peer.Gossip)
		if !carriesRenewals || err != nil {
			continue
		}
		path, _ := p.opts.PathTo(address.Addr()) // The next round tries again.
		for _, ip := range append(path, address.Addr()) {
			if g := view.GroupOf(ip); g != nil {
				through[name] = g.Name
			}
		}
	}
	return through
}
