// Package metrics exports the daemon's Prometheus metrics: the [Counters] of its components, and a [Snapshot] of the status
// as gauges.
package metrics

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
)

// Text returns all metrics in Prometheus's text format. view is nil if the node is not a member.
func (c *Counters) Text(view *state.State, snapshot Snapshot) ([]byte, error) {
	counters, err := c.Gather(view)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(snapshot)
	gauges, err := registry.Gather()
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	for _, family := range slices.Concat(counters, gauges) {
		if _, err := expfmt.MetricFamilyToText(&text, family); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Metrics of the cluster, as this node sees it.
var (
	buildInfo = describe("vipd_build_info", "The version of vipd. Always 1.", "version")
	nodeInfo  = describe("vipd_node_info", "The identity of this node. Always 1.", "cluster", "node", "role")
	leaseHeld = describe("vipd_lease_held", "Whether this node has a lease from a quorum of the voters.")
	isLeader  = describe("vipd_leader", "Whether this node is the Raft leader.")
	isPaused  = describe("vipd_paused", "Whether automatic failover is paused.")
	isDrained = describe("vipd_node_drained", "Whether a node is drained.", "node")
	members   = describe("vipd_members", "The number of members in each state.", "state")
	voters    = describe("vipd_voters", "The number of voters.")

	healthLevel = describe("vipd_health",
		"Whether the overall verdict of `vipctl status` is ok, warning, critical or unknown.", "level")
	conditionPresent = describe("vipd_condition",
		"A problem that `vipctl status` shows. Always 1.", "code", "severity", "subject", "node")
	spareVoters = describe("vipd_voters_spare",
		"How many more voters can fail before the quorum is lost. Absent without a quorum.")
	toleratedFailures = describe("vipd_fault_tolerance_nodes",
		"How many nodes can fail without an outage. 0 if that is unknown.")
)

// Metrics of each group.
var (
	groupActive = describe("vipd_group_active", "Whether this node holds a group.", "group")
	groupHolder = describe("vipd_group_holder", "The node that holds a group. Always 1.", "group", "node")
	groupState  = describe("vipd_group_state", "The state of a group, as in `vipctl status`. Always 1.", "group", "state")
	groupSince  = describe("vipd_group_since_timestamp_seconds", "When a group was last assigned.", "group")

	groupServing = describe("vipd_group_serving",
		"Whether a group is known to be served: held, reachable and passing its checks. 0 if that is unknown.", "group")
	groupStandbys = describe("vipd_group_standby_nodes",
		"How many nodes could take over a group and serve its clients. 0 if that is unknown.", "group")
	vrrpState = describe("vipd_vrrp_state",
		"Whether a group's virtual router on this node is in a state.", "group", "state")
	vrrpAdverts = describe("vipd_vrrp_adverts_total",
		"VRRP advertisements of a group's virtual router on this node.", "group", "result")
)

// Metrics of this host.
var (
	fenceEnforced = describe("vipd_fence_enforced", "Whether the kernel enforces the lease.")
	checkOK       = describe("vipd_check_ok", "Whether a health check passes on this node.", "check", "about")
	bondLinks     = describe("vipd_bond_links", "The number of members of a bond.", "bond")
	bondUsable    = describe("vipd_bond_links_usable", "The number of members of a bond that can carry traffic.", "bond")

	linkUp = describe("vipd_link_up",
		"Whether a link from this node to another works. Absent if both have one address and no other link.",
		"peer", "interface", "local", "remote")
	fenceDropped = describe("vipd_fence_dropped_packets_total",
		"Dropped packets to or from virtual IPs that this node did not hold.", "protocol", "direction")
)

// Snapshot is a prometheus.Collector for the status at one instant.
type Snapshot struct {
	Status api.Status
	Checks []api.CheckStatus
	Links  []bond.MonitoredLink
}

// Describe sends nothing, which makes this an unchecked collector: the set of metrics depends on the snapshot.
func (Snapshot) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Snapshot) Collect(metrics chan<- prometheus.Metric) {
	out := emitter(metrics)
	s := c.Status
	out.gauge(buildInfo, 1, s.Version)
	out.flag(leaseHeld, s.Quorum)
	for _, level := range []api.Level{api.OK, api.Warning, api.Critical, api.Unknown} {
		out.flag(healthLevel, s.Health == level, string(level))
	}
	// Conditions that differ only in their detail are one series.
	seen := map[[4]string]bool{}
	for _, problem := range s.Conditions {
		labels := [4]string{string(problem.Code), string(problem.Severity), problem.Subject, problem.Node}
		if !seen[labels] {
			seen[labels] = true
			out.gauge(conditionPresent, 1, labels[:]...)
		}
	}
	if s.Cluster == "" {
		return
	}
	c.collectCluster(out)
	for _, g := range s.Groups {
		c.collectGroup(out, g)
	}
	c.collectHost(out)
}

func (c Snapshot) collectCluster(out emitter) {
	s := c.Status
	out.flag(isPaused, s.Paused != nil)
	tolerated := 0
	if s.FaultTolerance != nil {
		tolerated = s.FaultTolerance.Nodes
		out.gauge(spareVoters, float64(s.FaultTolerance.SpareVoters))
	}
	out.gauge(toleratedFailures, float64(tolerated))
	inState := map[api.NodeState]int{}
	voterCount := 0
	for _, node := range s.Nodes {
		inState[node.State]++
		if node.Role != string(state.Learner) {
			voterCount++
		}
		out.flag(isDrained, node.Drained, node.Name)
		if node.Name == s.Node {
			out.gauge(nodeInfo, 1, s.Cluster, node.Name, node.Role)
			out.flag(isLeader, node.Leader)
		}
	}
	out.gauge(voters, float64(voterCount))
	for _, liveness := range api.NodeStates() {
		out.gauge(members, float64(inState[liveness]), string(liveness))
	}
}

func (c Snapshot) collectGroup(out emitter, g api.GroupStatus) {
	isHolder := g.Holder == c.Status.Node
	out.gauge(groupState, 1, g.Name, string(g.State))
	out.flag(groupServing, g.State == api.GroupServing, g.Name)
	out.flag(groupActive, isHolder && g.State != api.GroupBackup && g.State != api.GroupDown, g.Name)
	out.gauge(groupStandbys, float64(g.Standbys), g.Name)
	out.gauge(groupSince, float64(g.Since.UnixMilli())/1000, g.Name)
	if g.Holder != "" {
		out.gauge(groupHolder, 1, g.Name, g.Holder)
	}
	router := g.VRRP
	if router == nil || !isHolder {
		return
	}
	for _, routerState := range []string{"INIT", "BACKUP", "MASTER"} {
		out.flag(vrrpState, router.State == routerState, g.Name, routerState)
	}
	var dropped uint64
	for _, count := range router.Dropped {
		dropped += count
	}
	out.counter(vrrpAdverts, router.Sent, g.Name, "sent")
	out.counter(vrrpAdverts, router.Unsent, g.Name, "not_sent")
	out.counter(vrrpAdverts, router.Received, g.Name, "received")
	out.counter(vrrpAdverts, dropped, g.Name, "dropped")
}

func (c Snapshot) collectHost(out emitter) {
	if fence := c.Status.Fence; fence != nil {
		out.flag(fenceEnforced, fence.Enforced)
		for key, count := range fence.Dropped {
			protocol, direction, _ := strings.Cut(key, "_")
			out.counter(fenceDropped, count, protocol, direction)
		}
	}
	for _, link := range c.Status.Links {
		out.flag(linkUp, link.Up, link.Peer, link.Interface, link.Local, link.Remote)
	}
	for _, status := range c.Checks {
		about := cmp.Or(status.About, state.AboutHost)
		for _, result := range status.Nodes {
			hasResult := result.State != string(check.Waiting) && result.State != "idle"
			if result.Node == c.Status.Node && hasResult {
				out.flag(checkOK, result.State == string(check.OK), status.Name, string(about))
			}
		}
	}
	for _, link := range c.Links {
		if link.Kind == "bond" || link.Kind == "team" {
			out.gauge(bondLinks, float64(len(link.Members)), link.Name)
			out.gauge(bondUsable, float64(link.Usable()), link.Name)
		}
	}
}

// emitter sends constant metrics. The label values must match the labels of the description.
type emitter chan<- prometheus.Metric

func (e emitter) gauge(desc *prometheus.Desc, value float64, labels ...string) {
	e <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
}

func (e emitter) counter(desc *prometheus.Desc, value uint64, labels ...string) {
	e <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(value), labels...)
}

func (e emitter) flag(desc *prometheus.Desc, set bool, labels ...string) {
	value := 0.0
	if set {
		value = 1
	}
	e.gauge(desc, value, labels...)
}
