// Package status derives the condition of a cluster from what one node knows.
//
// This package and those below it are the status tier, which only explains. The tier may import the core and the control
// tier. Neither of them imports it, so the worst that a bug here can cause is a wrong message.
//
// [Take] turns the replicated state, the nodes' health reports and the facts that only the local node has into an
// [api.Status]. It decides one liveness state for each node (nodes.go) and one state for each group (groups.go), lists
// the problems (conditions.go), and computes which failures the cluster would survive (tolerance.go). vipctl, the web
// page and the metrics only format the result.
//
// The package does no I/O and reads no clock. Missing information is never taken as good news: it yields the states
// "unknown" or "unverified".
package status

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
)

// DetectionTime bounds how long a snapshot can lag behind a change in the cluster, with the default profile and up to
// a hundred groups. Most changes show within one lease. The slowest is an address that stops being reachable while
// its holder stays healthy, because with that many groups, other nodes probe it only every ten seconds.
const DetectionTime = 20 * time.Second

// Input is everything that a snapshot depends on.
type Input struct {
	Now   time.Time
	Local Local
	// State is the replicated state. It is nil if the local node is not running as a member of a cluster.
	State *state.State
	// Peers has an entry for each member, including the local node.
	Peers map[string]Peer
	// Probes has the verdict on each group that some node's probes fail to reach.
	Probes map[string]*health.ProbeVerdict
	// Fitness is what placement knows about each node. [Conditions] and [Holds] do not need it.
	Fitness placement.Health
	// FirstSeen returns when the local node first noticed a condition, or the zero time. It may be nil.
	FirstSeen func(condition.Condition) time.Time

	// assumesProbers saves the search for each holder's probers, for a caller to whom an unverified group is as good as any.
	assumesProbers bool
}

// Local holds the facts that only the local node knows.
type Local struct {
	Name    string
	Version string
	Cluster string // empty if the node is not a member
	Leader  string // empty if unknown
	// Lease is the time until the node's lease expires. It is 0 if the node has no quorum.
	Lease time.Duration
	// QuorumLostAt and NoQuorumReason are only used while the node has no quorum. Both may be zero.
	QuorumLostAt   time.Time
	NoQuorumReason string
	// CatchingUp reports that the daemon has just started and does not have the current state and reports yet.
	CatchingUp bool
	// ReceivesRenewals reports that the node has been a voter for at least a lease, so Peer.SinceRenewal is valid.
	ReceivesRenewals bool

	Links    []link.Status
	Fence    *api.FenceCounters
	Commands *api.Commands
	Secret   *api.SecretStatus
	// Conditions are the problems that the node's components have detected, beyond those in its health report.
	Conditions []condition.Condition
}

// Peer holds what the local node has received from a member.
type Peer struct {
	// Report is the member's newest health report. It is nil if none has arrived.
	Report *health.Report
	// ReportIsCurrent reports that Report arrived recently enough to describe the present.
	ReportIsCurrent bool
	// ReportAge is the time since Report last arrived.
	ReportAge time.Duration
	// SinceRenewal is the time since the member last renewed its lease with the local node.
	SinceRenewal time.Duration
	// IsInGossip is set while gossip considers the member alive, which lasts some seconds beyond a failure.
	IsInGossip bool
	// RoundTrip is how long the member takes to acknowledge a renewal, or 0 if that is unknown.
	RoundTrip time.Duration
	Version   string
	// CommandVersion is the newest version of commands that the member can apply, or 0 if that is unknown.
	CommandVersion int
}

// listedNodes limits the ranking of each group in a status, which would otherwise take megabytes for a hundred nodes.
const listedNodes = 10

// Take returns the snapshot of a cluster.
func Take(in Input) api.Status {
	c := newCluster(in)
	s := api.Status{
		Node:       in.Local.Name,
		Version:    in.Local.Version,
		Cluster:    in.Local.Cluster,
		Leader:     in.Local.Leader,
		Quorum:     c.hasQuorum(),
		CatchingUp: in.Local.CatchingUp,
		Commands:   in.Local.Commands,
		Secret:     in.Local.Secret,
		Fence:      in.Local.Fence,
		Nodes:      []api.NodeStatus{},
		Groups:     []api.GroupStatus{},
	}
	if in.State != nil {
		s.Index = in.State.Index
		s.Profile = &in.State.Profile
		s.Paused = in.State.Paused
		c.rank(c.groupNames, listedNodes)
		s.Nodes = c.nodeStatuses()
		s.Links = c.linkStatuses()
		for _, name := range c.groupNames {
			group := c.groupStatus(c.groups[name])
			for i := range group.Nodes {
				group.Nodes[i].Terms = nil
			}
			s.Groups = append(s.Groups, group)
		}
		s.FaultTolerance = c.faultTolerance(c.groupNames)
	}
	s.Conditions = c.conditionsWith(s.FaultTolerance)
	s.Health = c.level(s.Conditions)
	s.Summary = c.summary(s.Conditions, s.FaultTolerance)
	s.Conditions = c.fold(s.Conditions)
	return s
}

// Explain returns the part of the snapshot that concerns one group, with the complete ranking of the nodes. The group
// must exist.
func Explain(in Input, name string) api.GroupStatus {
	c := newCluster(in)
	names := []string{name}
	c.rank(names, len(c.nodeNames))
	g := c.groups[name]
	status := c.groupStatus(g)
	status.Summary = c.groupSummary(g)
	for _, problem := range c.conditionsWith(c.faultTolerance(names)) {
		if problem.Subject == name || affectsAllGroups(problem.Code) {
			status.Conditions = append(status.Conditions, problem)
		}
	}
	return status
}

// Conditions returns the conditions of the snapshot, except those about fault tolerance. It does not rank the nodes,
// so it is cheap enough to call periodically.
func Conditions(in Input) condition.List {
	return newCluster(in).conditionsWith(nil)
}

// Holds returns the part of the snapshot that load balancers ask for. validFor is how much longer the kernel will
// let the node serve its addresses.
func Holds(in Input, validFor time.Duration) api.Health {
	c := newCluster(in)
	h := api.Health{Node: in.Local.Name, Lease: validFor, Holds: map[string]api.GroupState{}}
	if validFor <= 0 {
		h.Problem = in.Local.Name + " has no quorum"
		return h
	}
	own := c.report(in.Local.Name)
	h.Problem = own.Unfit
	for name := range own.Holds {
		if g := c.groups[name]; g != nil {
			h.Holds[name] = g.state
		}
	}
	return h
}

// cluster is the model from which all parts of a snapshot are derived.
type cluster struct {
	Input
	nodeNames  []string // sorted
	groupNames []string // sorted
	nodes      map[string]api.NodeState
	groups     map[string]*group
	// currentReports returns the reports of the nodes that are reporting.
	currentReports func() map[string]health.Report
	knownProbing   map[[2]string]probing // by interface and holder
	// involved has the sorted nodes whose reports list a group as held, routed or in a handover, by group.
	involved map[string][]string
}

func newCluster(in Input) *cluster {
	c := &cluster{Input: in, nodes: map[string]api.NodeState{}, groups: map[string]*group{}}
	if in.State == nil {
		return c
	}
	c.nodeNames = slices.Sorted(maps.Keys(in.State.Nodes))
	c.currentReports = sync.OnceValue(c.collectReports)
	c.knownProbing = map[[2]string]probing{}
	c.groupNames = in.State.Catalog().Names
	c.involved = make(map[string][]string, len(c.groupNames))
	for _, name := range c.nodeNames {
		c.nodes[name] = c.liveness(name)
		report := c.report(name)
		for _, groups := range []iter.Seq[string]{maps.Keys(report.Holds), maps.Keys(report.Routers), maps.Keys(report.Scripts)} {
			for group := range groups {
				c.involved[group] = append(c.involved[group], name)
			}
		}
	}
	for _, name := range c.groupNames {
		c.groups[name] = c.judge(in.State.Groups[name])
	}
	return c
}

func (c *cluster) collectReports() map[string]health.Report {
	reports := map[string]health.Report{}
	for _, name := range c.nodeNames {
		if c.isReporting(name) {
			reports[name] = *c.report(name)
		}
	}
	return reports
}

// hasQuorum reports whether the local node has a lease.
func (c *cluster) hasQuorum() bool { return c.Local.Lease > 0 }

// canJudge reports whether the local node knows enough to speak for the whole cluster. A node whose disk hangs or has failed
// cannot follow the log, so it may not know of a pause, a drain or the leader.
func (c *cluster) canJudge() bool {
	return c.hasQuorum() && !c.Local.CatchingUp && !c.report(c.Local.Name).Disk.Hangs
}

var emptyReport health.Report

// report returns a node's newest report, however old it is. It returns an empty report if there is none.
func (c *cluster) report(node string) *health.Report {
	if report := c.Peers[node].Report; report != nil {
		return report
	}
	return &emptyReport
}
