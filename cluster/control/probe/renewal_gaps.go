package probe

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// Gaps are frequent if there are minGaps of them within gapWindow renewals. In a shorter window, even a cable that loses a third of
// its frames would often look clean.
const (
	minGaps   = 5
	gapWindow = 48
)

// renewalGaps follows the renewals of one peer. They arrive at a fixed interval, so a gap shows that some were lost.
type renewalGaps struct {
	lastAt uptime.Instant
	endsAt [minGaps]uptime.Instant // of the latest gaps, the oldest first
}

func (g *renewalGaps) record(now uptime.Instant, interval time.Duration) {
	if g.lastAt != 0 && now.Sub(g.lastAt) > interval*3/2 {
		copy(g.endsAt[:], g.endsAt[1:])
		g.endsAt[minGaps-1] = now
	}
	g.lastAt = now
}

// areFrequent reports whether the peer's renewals keep getting lost. An outage, however long, is only one gap.
func (g *renewalGaps) areFrequent(now uptime.Instant, interval time.Duration) bool {
	return g.endsAt[0] != 0 && now.Sub(g.endsAt[0]) < gapWindow*interval
}

// LosesFromAll reports whether this node keeps losing the renewals of a witness, and does no better with any other member. The
// witness then stands in for the third host that tells which end of a link is at fault.
func (p *UDP) LosesFromAll() (isLosing bool) {
	view, now := p.opts.Replica.View(), p.opts.Clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, node := range view.Nodes {
		gaps := p.gaps[name]
		switch {
		case name == p.opts.Node:
		case gaps.areFrequent(now, view.Profile.Renew):
			isLosing = isLosing || node.IsWitness()
		case !node.Live() || now.Sub(gaps.lastAt) < 3*view.Profile.Renew:
			return false // A peer that is down proves nothing against this node.
		}
	}
	return isLosing
}

// recordRenewal notes the arrival of a member's renewal. The caller holds mu.
func (p *UDP) recordRenewal(view *state.State, member string, now uptime.Instant) {
	if view.Nodes[member] != nil {
		gaps := p.gaps[member]
		gaps.record(now, view.Profile.Renew)
		p.gaps[member] = gaps
	}
}
