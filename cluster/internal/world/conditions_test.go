package world

import (
	"slices"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// A verdict says whether a status has to show a condition.
type verdict int

const (
	forbidden verdict = iota
	allowed
	required
)

// judged returns the verdict for a condition that is required in some situations and allowed in others.
func judged(isRequired, isAllowed bool) verdict {
	switch {
	case isRequired:
		return required
	case isAllowed:
		return allowed
	}
	return forbidden
}

// conditionKey identifies a condition. The subject is a node, a group, or empty for the whole cluster.
type conditionKey struct {
	code    condition.Code
	subject string
}

// compareConditions fails the scenario if a status lacks a condition that the faults require, or has one that no fault
// explains. The latter includes every condition that has outlasted its cause.
func (s *situation) compareConditions(status api.Status) {
	verdicts := s.verdictsFor(status)
	for _, c := range status.Conditions.Unfolded() {
		key := conditionKey{c.Code, c.Subject}
		if verdicts[key] == forbidden {
			s.Fail("%s says %q (%s), which no fault explains", status.Node, c.Message(), c.Code)
		}
		verdicts[key] = allowed
	}
	for key, verdict := range verdicts {
		if verdict == required {
			s.Fail("%s does not show %s for %q", status.Node, key.code, key.subject)
		}
	}
}

// verdictsFor returns the verdicts for the status of one node. A condition that is missing from the result is forbidden.
func (s *situation) verdictsFor(status api.Status) map[conditionKey]verdict {
	verdicts := map[conditionKey]verdict{}
	for _, g := range status.Groups {
		for code, verdict := range s.groupVerdicts(status, s.truthOf(g.Name)) {
			verdicts[conditionKey{code, g.Name}] = verdict
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	observer := s.Host(status.Node)
	for _, h := range s.hosts {
		for code, verdict := range s.nodeVerdicts(observer, h) {
			verdicts[conditionKey{code, h.Name}] = verdict
		}
	}
	verdicts[conditionKey{condition.NoQuorum, observer.Name}] = judged(!s.reachesQuorum(observer), false)
	followsLog := observer.disk.broken == nil
	verdicts[conditionKey{condition.NoLeader, ""}] = judged(followsLog && status.Quorum && status.Leader == "", status.Leader == "")
	verdicts[conditionKey{condition.Paused, ""}] = judged(observer.memberStatus().view.Paused != nil, false)
	return verdicts
}

func (s *situation) groupVerdicts(status api.Status, truth groupTruth) map[condition.Code]verdict {
	// A node knows the truth if the network lets it hear every running node.
	knows := status.Quorum && len(s.severed) == 0
	someNetworkFails := len(s.severed) > 0 || slices.ContainsFunc(s.hosts, func(h *Host) bool {
		return !h.ports[serviceNetwork].carriesVIPs()
	})
	isHeld := truth.holder != ""
	return map[condition.Code]verdict{
		condition.GroupDown:            judged(knows && !isHeld, !isHeld),
		condition.ServiceFailing:       judged(knows && truth.reachable() && truth.serviceOff, truth.serviceOff),
		condition.GroupUnreachable:     judged(knows && truth.probed && truth.filtered && !truth.unplugged, someNetworkFails),
		condition.GroupUnverified:      judged(false, !truth.probed || someNetworkFails),
		condition.GroupPartlyReachable: judged(false, someNetworkFails),
		condition.PingsDropped:         judged(false, someNetworkFails),
		// This one stays until the node has served the group again.
		condition.Blackholed: judged(false, s.hasFailedALink),
	}
}

// nodeVerdicts returns the verdicts for the conditions of h in the status of observer. The caller holds the world's mu.
func (s *situation) nodeVerdicts(observer, h *Host) map[condition.Code]verdict {
	someHost := func(is func(*Host) bool) bool { return slices.ContainsFunc(s.hosts, is) }
	isSevered := len(s.severed) > 0
	isDown := s.down[h]
	hasQuorum := s.reachesQuorum(observer)
	knows := hasQuorum && !isSevered
	followsLog := observer.disk.broken == nil
	knowsHost := knows && !isDown && slices.Contains(s.fullNodes(), h)

	standbys := len(slices.DeleteFunc(slices.Clone(s.fullNodes()), func(other *Host) bool {
		return other == h || s.down[other] || other.isUnplugged()
	}))
	isUseful := h.ports[serviceNetwork].carriesVIPs() && !h.serviceDown.Load()
	isOnlyHolder := standbys == 0 && isUseful && slices.Contains(s.eachAddress(h.serves), true)
	missesRenewals := someHost(func(sender *Host) bool {
		return s.reachesQuorum(sender) && s.network.cuts[route{sender.ip, h.ip}] > 0
	})
	tcpFails := isSevered || someHost(func(other *Host) bool { return other.connectBlocked > 0 })
	cannotConnect := someHost(func(other *Host) bool { return other != h && !s.down[other] && other.connectBlocked > 0 })
	isHeard := s.network.cuts[route{h.ip, observer.ip}] == 0 && s.log.view.Votes(observer.Name)
	renewsInVain := !isDown && isHeard && !s.reachesQuorum(h)
	// A host cannot tell the end of all its peers from the failure of its own port.
	isAlone := !slices.ContainsFunc(s.fullNodes(), func(other *Host) bool { return other != h && !s.down[other] })
	segmentFails := isSevered || isAlone || someHost(func(other *Host) bool { return other.isUnplugged() })

	return map[condition.Code]verdict{
		condition.NodeFailed:           judged(knows && isDown && !s.stoppedCleanly[h], isDown || isSevered),
		condition.NodeStopped:          judged(knows && s.stoppedCleanly[h], s.stoppedCleanly[h]),
		condition.NodeUnreachable:      judged(false, !hasQuorum && (isDown || isSevered)),
		condition.NodeWithoutLease:     judged(hasQuorum && renewsInVain, !isDown && (!s.reachesQuorum(h) || isSevered)),
		condition.NodeDrained:          judged(observer.memberStatus().view.Nodes[h.Name].Drained, false),
		condition.CheckFailing:         judged(knowsHost && h.serviceDown.Load(), h.serviceDown.Load()),
		condition.UDPBlocked:           judged(h == observer && hasQuorum && missesRenewals, isSevered),
		condition.TCPBlocked:           judged(knows && !isDown && cannotConnect, tcpFails),
		condition.SegmentIsolated:      judged(knowsHost && h.isUnplugged() && standbys > 1, segmentFails),
		condition.DiskFailed:           judged(knows && !isDown && h.disk.broken != nil, h.disk.broken != nil),
		condition.SinglePointOfFailure: judged(knowsHost && isOnlyHolder && followsLog, len(s.repairs) > 0 || s.hasFailedALink),
	}
}

// reachesQuorum reports whether a host exchanges packets with a quorum of running voters. The caller holds the world's mu.
func (s *situation) reachesQuorum(h *Host) bool {
	voters := s.log.view.Voters.Names
	reached := 0
	for _, name := range voters {
		voter := s.Host(name)
		isCut := s.network.cuts[route{h.ip, voter.ip}]+s.network.cuts[route{voter.ip, h.ip}] > 0
		if !s.down[h] && !s.down[voter] && !isCut {
			reached++
		}
	}
	return 2*reached > len(voters)
}
