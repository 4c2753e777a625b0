package core

import (
	"maps"
	"slices"

	"vipd/cluster/core/link"
	"vipd/cluster/core/wire"
)

// receive passes datagrams to the components, and drops those that it cannot parse.
func (c *Core) receive(datagrams [][]byte) {
	var messages []wire.Message
	for _, data := range datagrams {
		message, err := wire.Parse(data)
		if err != nil {
			c.Log.Debug("ignored a datagram", "error", err)
			continue
		}
		messages = append(messages, message)
	}
	if len(messages) == 0 {
		return
	}
	c.manager.Receive(messages...) // This comes first, so that no renewal waits for another message to be decoded.
	for _, message := range messages {
		if message, isProgress := message.(wire.Progress); isProgress {
			c.Progress.Receive(message)
		}
	}
	c.onMessages(messages)
}

// broadcast sends a message to all other members.
func (c *Core) broadcast(message wire.Message) {
	members := slices.Sorted(maps.Keys(c.View().Nodes))
	c.Peers.SendTo(slices.DeleteFunc(members, func(name string) bool { return name == c.Self.Node }), message)
}

// leaseSender implements lease.Sender.
type leaseSender struct{ core *Core }

// Send sends a message, unless it is a renewal and the node is silenced.
func (s leaseSender) Send(to string, message wire.Message) {
	renewal, isRenewal := message.(wire.Renewal)
	switch {
	case !isRenewal:
		s.core.Peers.Send(to, message)
	case !s.core.silenced.Load():
		s.core.Peers.SendRenewal(to, renewal)
	}
}

// network implements Network.
type network struct{ core *Core }

func (n network) SendReport(report wire.Report) {
	switch c := n.core; {
	case c.silenced.Load():
	case c.View().Cluster == "" && c.hadState && c.Clock.Now().Sub(c.OpenedAt) > aloneAfter:
		// The leader does not reach this node. A voter that hears it can take the leadership over.
		c.Peers.SendToSaved(report)
	default:
		c.broadcast(report)
	}
}

func (n network) SendReportTo(nodes []string, report wire.Report) {
	if !n.core.silenced.Load() {
		n.core.Peers.SendTo(nodes, report)
	}
}

func (n network) Silence(silenced bool) { n.core.silenced.Store(silenced) }

func (n network) UseFrames(interfaces []string, neighbors []link.Neighbor) error {
	return n.core.Gossip.UseFrames(interfaces, neighbors)
}

func (n network) Links() []link.Status { return n.core.Gossip.Links.Status() }
