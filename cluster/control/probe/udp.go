package probe

import (
	"maps"
	"slices"
	"sync"

	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// UDPOptions configure a UDP probe.
type UDPOptions struct {
	Node    string // the name of this node
	Clock   platform.Clock
	Replica consensus.Replica
	// OnChange is called when the result of UDP.Unreachable has changed. It must not block.
	OnChange func()
}

// UDP finds the live peers whose datagrams do not reach this node. It sends nothing itself, because lease renewals flow
// all the time: a voter expects them from every member, and a learner expects acknowledgements from every voter.
type UDP struct {
	opts UDPOptions

	mu            sync.Mutex
	lastReceived  map[string]uptime.Instant // by peer
	expectedSince map[string]uptime.Instant // by peer
	gaps          map[string]renewalGaps    // by peer
	evaluatedAt   uptime.Instant
	unreachable   []string // sorted
}

// NewUDP returns a UDP probe. The caller passes all received messages to Receive.
func NewUDP(opts UDPOptions) *UDP {
	return &UDP{
		opts: opts, lastReceived: map[string]uptime.Instant{}, expectedSince: map[string]uptime.Instant{}, gaps: map[string]renewalGaps{},
	}
}

// Unreachable returns the live peers from which no datagram has arrived for [health.UDPTimeout], sorted.
func (p *UDP) Unreachable() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unreachable
}

// Returned returns the members whose datagrams arrive although they are not expected, because the log has them as stopped or
// restarting, sorted. Only a voter can tell, because a learner also counts the responses of a node that has stopped renewing.
func (p *UDP) Returned() (members []string) {
	view, now := p.opts.Replica.View(), p.opts.Clock.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, node := range view.Nodes {
		at, hasSent := p.lastReceived[name]
		isUnexpected := name != p.opts.Node && !isTarget(view, p.opts.Node, name) && !node.Leaving
		if isUnexpected && hasSent && view.Votes(p.opts.Node) && now.Sub(at) < health.UDPTimeout(view) {
			members = append(members, name)
		}
	}
	slices.Sort(members)
	return members
}

// Receive records the senders of messages and looks for peers that have timed out.
func (p *UDP) Receive(messages []wire.Message) {
	if p.update(p.opts.Replica.View(), p.opts.Clock.Now(), messages) {
		p.opts.OnChange()
	}
}

// update reports whether the set of unreachable peers has changed.
func (p *UDP) update(view *state.State, now uptime.Instant, messages []wire.Message) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range messages {
		p.lastReceived[p.sender(view, m)] = now
		if renewal, ok := m.(wire.Renewal); ok {
			p.recordRenewal(view, renewal.Node, now)
		}
	}

	timeout := health.UDPTimeout(view)
	elapsed := now.Sub(p.evaluatedAt)
	if elapsed < timeout/6 {
		return false // a voter receives far too many datagrams to go through all peers after each
	}
	p.evaluatedAt = now
	if elapsed > max(timeout, 2*loop.Tick) {
		clear(p.expectedSince) // not even a report has arrived, so this process itself was stalled or partitioned
	}

	maps.DeleteFunc(p.expectedSince, func(peer string, _ uptime.Instant) bool { return !p.expects(view, peer) })
	var unreachable []string
	for _, peer := range slices.Sorted(maps.Keys(view.Nodes)) {
		if !p.expects(view, peer) {
			continue
		}
		if _, known := p.expectedSince[peer]; !known {
			p.expectedSince[peer] = now
		}
		if now.Sub(max(p.expectedSince[peer], p.lastReceived[peer])) > timeout {
			unreachable = append(unreachable, peer)
		}
	}
	changed := !slices.Equal(unreachable, p.unreachable)
	p.unreachable = unreachable
	return changed
}

// expects reports whether this node and peer exchange lease renewals. Two learners do not.
func (p *UDP) expects(view *state.State, peer string) bool {
	return isTarget(view, p.opts.Node, peer) && (view.Votes(p.opts.Node) || view.Votes(peer))
}

// sender returns the member that sent a message, or "" if the message does not prove who that was. A process that runs
// on a copy of a member's data directory reports and acknowledges under that member's name, but never renews a lease.
func (p *UDP) sender(view *state.State, m wire.Message) string {
	switch m := m.(type) {
	case wire.Renewal:
		return m.Node
	case wire.Response:
		if !view.Votes(p.opts.Node) { // a learner receives no renewals
			return m.Voter
		}
	case wire.Report:
		if n := view.Nodes[m.Node]; n != nil && n.Incarnation == m.Incarnation {
			return m.Node
		}
	}
	return ""
}

// isTarget reports whether self should expect peer to respond. A node with a restart-hold may be restarting.
func isTarget(view *state.State, self, peer string) bool {
	n := view.Nodes[peer]
	return peer != self && n.Live() && n.ExtendedLease == 0
}
