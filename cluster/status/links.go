package status

import (
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/link"
)

// linkStatuses returns the links of the local node.
func (c *cluster) linkStatuses() (all []api.LinkStatus) {
	for _, l := range c.Local.Links {
		local := l.Local
		if l.IsFrames() {
			local = c.report(c.Local.Name).InterfaceMACs[l.Interface]
		}
		all = append(all, api.LinkStatus{
			Peer: l.Peer, Interface: l.Interface, Local: local, Remote: l.Remote, Frames: l.IsFrames(), Up: l.Up,
		})
	}
	slices.SortStableFunc(all, func(a, b api.LinkStatus) int { return strings.Compare(a.Peer, b.Peer) })
	return all
}

// linkConditions returns the broken connections from a node to other nodes that are running. A connection to a node
// that is down is not a problem of its own.
func (c *cluster) linkConditions(name string) (list []condition.Condition) {
	report := c.report(name)
	var noUDP, noTCP, dead []string
	for _, peer := range c.nodeNames {
		if peer == name || !c.isRunning(peer) {
			continue
		}
		if !c.receives(name, peer) {
			noUDP = append(noUDP, peer)
		}
		lacksIPLink := false
		for _, l := range report.DeadLinks {
			if l.Peer == peer && !c.mayBeAPort(name, l) {
				dead = append(dead, describeLink(l))
				lacksIPLink = lacksIPLink || !l.IsFrames()
			}
		}
		if slices.Contains(report.TCPUnreachable, peer) && !lacksIPLink {
			noTCP = append(noTCP, fmt.Sprintf("%s (%s)", peer, c.State.Nodes[peer].Address))
		}
	}
	if len(dead) > 0 {
		list = append(list, condition.OfNode(condition.LinkDown, name, condition.Enumerate(dead)))
	}
	if len(noUDP) > 0 {
		list = append(list, condition.OfNode(condition.UDPBlocked, name, "none arrive from "+condition.Enumerate(noUDP)))
	}
	if len(noTCP) > 0 {
		list = append(list, condition.OfNode(condition.TCPBlocked, name, "it cannot connect to "+condition.Enumerate(noTCP)))
	}
	return list
}

// mayBeAPort reports whether a frame link may be dead because of the port at one of its ends, which has a condition of its own. Only
// that end's report can rule this out.
func (c *cluster) mayBeAPort(node string, l link.Status) bool {
	return l.IsFrames() && slices.ContainsFunc([]string{node, l.Peer}, func(end string) bool {
		report := c.report(end)
		isBroken := report.Interfaces[l.Interface] != "" || report.IsolatedOn[l.Interface] > 0
		return !c.isReporting(end) || isBroken || slices.Contains(report.BadCables, l.Interface)
	})
}

func describeLink(l link.Status) string {
	switch {
	case l.IsFrames():
		return fmt.Sprintf("to %s on %s", l.Peer, l.Interface)
	case l.Interface == "":
		return fmt.Sprintf("to %s at %s", l.Peer, l.Remote)
	}
	return fmt.Sprintf("to %s at %s on %s", l.Peer, l.Remote, l.Interface)
}
