package api

import (
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
)

// StatusRequest asks a node for its snapshot of the cluster.
type StatusRequest struct{}

// Status is a snapshot of the cluster as one node sees it. Package status computes it. Every view (vipctl, the web
// page, the metrics) only formats it and draws no conclusions of its own.
type Status struct {
	// Node and Version identify the daemon that took the snapshot, which the comments below call the local node.
	Node    string `json:"node"`
	Version string `json:"version"`
	// Cluster is the cluster's ID. It is empty if the local node is not a member of a cluster.
	Cluster string `json:"cluster,omitempty"`

	// Health is the overall verdict, and Summary states it in a few sentences.
	Health  Level  `json:"health"`
	Summary string `json:"summary"`
	// Conditions lists the current problems, the most urgent first.
	Conditions condition.List `json:"conditions"`
	// FaultTolerance is nil if the local node cannot compute it, because it has no quorum or cannot follow the log.
	FaultTolerance *FaultTolerance `json:"fault_tolerance,omitempty"`

	// Leader is the Raft leader. It is empty if none is known.
	Leader string `json:"leader,omitempty"`
	// Quorum reports whether the local node has a lease from a majority of the voters.
	Quorum bool `json:"quorum"`
	// CatchingUp reports that the daemon has just started and does not have the current replicated state yet. Nodes
	// and groups may be missing or outdated.
	CatchingUp bool `json:"catching_up,omitempty"`
	// Index is the Raft index of the newest command that the local node has applied.
	Index uint64 `json:"index,omitempty"`

	Profile  *state.Profile `json:"profile,omitempty"`
	Paused   *state.Pause   `json:"paused,omitempty"` // nil unless automatic failover is paused
	Commands *Commands      `json:"commands,omitempty"`
	Secret   *SecretStatus  `json:"secret,omitempty"`
	Nodes    []NodeStatus   `json:"nodes"`
	Groups   []GroupStatus  `json:"groups"`
	Fence    *FenceCounters `json:"fence,omitempty"` // of the local node
	// Links has the links of the local node to each member, unless both have one address and that is their only link.
	Links []LinkStatus `json:"links,omitempty"`
}

// Level is the overall health of a cluster. The levels are those of monitoring plugins.
type Level string

const (
	// OK means that every group is served, and would be after the failure of any one node.
	OK Level = "ok"
	// Warning means that no outage is known, but a condition needs attention.
	Warning Level = "warning"
	// Critical means that a group is not served, or that the local node has no quorum.
	Critical Level = "critical"
	// Unknown means that the local node cannot judge the cluster.
	Unknown Level = "unknown"
)

// FaultTolerance says which further failures the cluster would survive.
type FaultTolerance struct {
	// Nodes is how many nodes, whichever they are, can fail while all groups are still served. It is 0 if a group is
	// not served now.
	Nodes int `json:"nodes"`
	// SpareVoters is how many more voters can fail before the quorum is lost, if the others reach each other.
	SpareVoters int `json:"spare_voters"`
	// Outages lists what the failure of a single node would take down.
	Outages []Outage `json:"outages,omitempty"`
}

// Outage is the predicted effect of losing one node.
type Outage struct {
	Node   string   `json:"node"`
	Groups []string `json:"groups"` // that would not be served
	Reason string   `json:"reason"`
}

// Waiting is a prerequisite that the daemon waits for before it can take part in a cluster.
type Waiting struct {
	For   string    `json:"for"` // for example "room on the disk: ..."
	Since time.Time `json:"since"`
}

// Commands describes the versions of the commands in the Raft log.
type Commands struct {
	// Version is the newest version that all members support, and therefore the one in use.
	Version int `json:"version"`
	// MaxCommandVersion is the newest version that the local node supports.
	MaxCommandVersion int `json:"max_command_version"`
	// Behind lists the nodes that must be upgraded before the cluster can use MaxCommandVersion.
	Behind []string `json:"behind,omitempty"`
}

// NodeStatus describes one member.
type NodeStatus struct {
	Name    string    `json:"name"`
	State   NodeState `json:"state"`
	Role    string    `json:"role"` // voter, learner or witness
	Leader  bool      `json:"leader"`
	Address string    `json:"address"`          // host:port for Raft and RPC (TCP)
	Gossip  string    `json:"gossip,omitempty"` // host:port for gossip and lease renewals (UDP)
	// RoundTrip is how long the node takes to acknowledge a renewal of the local node. It is 0 if the node is not a
	// voter or has not responded yet.
	RoundTrip time.Duration `json:"round_trip,omitempty"`
	// Version is the node's release, and MaxCommandVersion the newest command version that it supports. Both are
	// zero if they are unknown.
	Version           string            `json:"version,omitempty"`
	MaxCommandVersion int               `json:"max_command_version,omitempty"`
	Drained           bool              `json:"drained,omitempty"`
	Stopping          bool              `json:"stopping,omitempty"` // it is alive, but has handed its groups over in order to stop
	Labels            map[string]string `json:"labels,omitempty"`   // from the node file
	Groups            []string          `json:"groups"`             // whose Holder is this node
}

// LinkStatus describes one way in which the local node reaches another.
type LinkStatus struct {
	Peer      string `json:"peer"`
	Interface string `json:"interface,omitempty"` // of the local node
	// Local and Remote are the two ends: IP addresses, or MAC addresses if Frames is set.
	Local  string `json:"local"`
	Remote string `json:"remote"`
	// Frames is set if the link uses Ethernet frames on a network of virtual IPs. It then carries leases and reports, but not Raft.
	Frames bool `json:"frames,omitempty"`
	Up     bool `json:"up"`
}

// Carries says what the link is good for.
func (l LinkStatus) Carries() string {
	if l.Frames {
		return "leases"
	}
	return "leases, Raft"
}

// State is "up" or "down".
func (l LinkStatus) State() string {
	if l.Up {
		return "up"
	}
	return "down"
}

// NodeState is the liveness of a member.
type NodeState string

const (
	// Alive means that the node's daemon is running and has a lease.
	Alive NodeState = "alive"
	// NoLease means that the daemon is running, but has no lease and therefore serves nothing.
	NoLease NodeState = "no_lease"
	// Restarting means that the daemon is not responding during a restart-hold. Its host may still be serving.
	Restarting NodeState = "restarting"
	// Leaving means that the node is being removed from the cluster.
	Leaving NodeState = "leaving"
	// Stopped means that the daemon was shut down cleanly.
	Stopped NodeState = "stopped"
	// Failed means that the node's renewals no longer reach a majority of the voters.
	Failed NodeState = "failed"
	// Unreachable means that the local node receives nothing from the node, and has no quorum to decide whether it
	// has failed.
	Unreachable NodeState = "unreachable"
)

// NodeStates lists all values of NodeState.
func NodeStates() []NodeState {
	return []NodeState{Alive, NoLease, Restarting, Leaving, Stopped, Failed, Unreachable}
}

// GroupStatus describes one group.
type GroupStatus struct {
	Name  string     `json:"name"`
	State GroupState `json:"state"`
	// Holder is the node that has the group now. It is empty if no node has it, or if the local node cannot tell.
	Holder string `json:"holder"`
	// DownSince is when the local node found the group down, unreachable or degraded. It is zero in all other states.
	DownSince time.Time `json:"down_since,omitzero"`
	// Assigned is the node that the Raft log names as the holder. It differs from Holder during a move or a
	// failover, and during an outage. Since, Reason, Why and Generation describe that assignment.
	Assigned   string       `json:"assigned"`
	Since      time.Time    `json:"since"`
	Reason     string       `json:"reason"`
	Why        state.Reason `json:"why,omitzero"` // Reason in a structured form
	Generation uint64       `json:"generation"`
	// Next lists the nodes that take over automatically if the holder fails, in order.
	Next      []string `json:"next"`
	Addresses []string `json:"addresses"`
	// Stale lists the former holders that may not hold a group with `failback: manual` until they are readmitted.
	Stale []string `json:"stale,omitempty"`
	// Pinned reports that an operator chose the holder with `vipctl move`. Preferred is then the node that would
	// otherwise have the group, if there is one.
	Pinned    bool   `json:"pinned,omitempty"`
	Preferred string `json:"preferred,omitempty"`
	// ServiceChecks names the group's checks with `about: service`. Without any, State speaks only of the addresses and of
	// the holder's own checks.
	ServiceChecks []string `json:"service_checks"`
	// Standbys is how many nodes could take over from the holder and serve clients.
	Standbys int `json:"standbys"`
	// Nodes ranks the nodes for the group, the best first. In a cluster of more than ten nodes, a Status omits the
	// nodes that the group excludes and the healthy nodes after the tenth; OtherNodes counts the latter.
	Nodes      []Candidate `json:"nodes"`
	OtherNodes int         `json:"other_nodes,omitempty"`
	VRRP       *VRRPStatus `json:"vrrp,omitempty"` // nil if the group has no vrrp section

	// The remaining fields are only set in the response to a WhyRequest.

	// Summary states State in a sentence.
	Summary string `json:"summary,omitempty"`
	// Conditions lists the problems that concern the group.
	Conditions condition.List `json:"conditions,omitempty"`
	// LastOutage is the event that ended the group's last outage that was noticeable or of unknown length. It is nil if
	// the history has none.
	LastOutage *state.Event `json:"last_outage,omitempty"`
}

// GroupState says whether clients are served at a group's addresses.
type GroupState string

const (
	// GroupServing means that a node has the addresses, other nodes can reach them, and the holder's checks pass.
	GroupServing GroupState = "serving"
	// GroupBackup means that the holder's virtual router is in the VRRP state BACKUP, because a router outside the
	// cluster has the addresses.
	GroupBackup GroupState = "backup"
	// GroupUnverified means that a node has the addresses, but nothing confirms that clients can reach them.
	GroupUnverified GroupState = "unverified"
	// GroupDegraded means that a node has the addresses, but one of the group's health checks is failing there.
	GroupDegraded GroupState = "degraded"
	// GroupUnreachable means that a node has the addresses, but traffic does not reach them.
	GroupUnreachable GroupState = "unreachable"
	// GroupDown means that no node has the addresses.
	GroupDown GroupState = "down"
	// GroupUnknown means that the local node cannot tell whether any node has the addresses.
	GroupUnknown GroupState = "unknown"
)

// GroupStates lists all values of GroupState.
func GroupStates() []GroupState {
	return []GroupState{
		GroupServing, GroupBackup, GroupUnverified, GroupDegraded, GroupUnreachable, GroupDown, GroupUnknown,
	}
}

// Up reports whether the group has a holder and no outage is known.
func (s GroupState) Up() bool {
	return s == GroupServing || s == GroupBackup || s == GroupUnverified
}

// Settled reports whether the node that the Raft log names has the group, so that no move is in progress.
func (g GroupStatus) Settled() bool { return g.Holder != "" && g.Holder == g.Assigned }

// VRRPStatus describes a group's virtual router, which runs on the holder.
type VRRPStatus struct {
	RouterID  uint8  `json:"virtual_router_id"`
	Version   uint8  `json:"version"`
	Interface string `json:"interface"`
	// State is INIT, BACKUP or MASTER. It is empty if no node runs the router, or if the holder has not reported it
	// yet. Only a MASTER has the group's addresses.
	State string `json:"state"`
	// Fallback reports that the local node has lost its quorum and runs the router independently of the cluster.
	// Other nodes may do the same.
	Fallback bool      `json:"fallback,omitempty"`
	Since    time.Time `json:"since,omitzero"` // when the router entered State
	Priority uint8     `json:"priority"`       // in the cluster's advertisements
	Master   string    `json:"master"`         // source address of the master's advertisements; empty if unknown
	Sent     uint64    `json:"adverts_sent"`
	Unsent   uint64    `json:"adverts_not_sent"` // rejected by the kernel
	Received uint64    `json:"adverts_received"` // and accepted
	// Dropped counts the rejected packets by reason.
	Dropped map[string]uint64 `json:"dropped"`
}

// FenceCounters describes the local node's packet filter.
type FenceCounters struct {
	Enforced bool `json:"enforced"` // false with `fence: none`
	Open     bool `json:"open"`
	// Dropped counts the dropped packets by protocol and direction, with keys such as "ipv4_in".
	Dropped map[string]uint64 `json:"dropped,omitempty"`
}

// WhyRequest asks for the state of one group, with the complete ranking of the nodes.
type WhyRequest struct {
	Group string `json:"group"`
}

// Candidate is a node's rank for a group. A Status omits its Terms.
type Candidate = placement.Candidate

// ChecksRequest asks for the results of all health checks.
type ChecksRequest struct{}

// CheckList lists all health checks.
type CheckList struct {
	Checks []CheckStatus `json:"checks"`
}

// CheckStatus describes a health check and its results. A node runs the check if it may hold a group that uses it.
type CheckStatus struct {
	Name     string        `json:"name"`
	What     string        `json:"what"`            // for example "process nginx"
	About    state.About   `json:"about,omitempty"` // what a failure of the check indicates
	Interval time.Duration `json:"interval"`
	Groups   []CheckUse    `json:"groups"`
	Nodes    []CheckResult `json:"nodes"`
}

// CheckUse describes how a group uses a check.
type CheckUse struct {
	Group string `json:"group"`
	// Weight adjusts a node's priority. With weight 0, a node on which the check fails cannot hold the group.
	Weight int `json:"weight"`
	// Reverse inverts the sign of Weight. With weight 0, it excludes the nodes on which the check passes.
	Reverse bool `json:"reverse,omitempty"`
}

// CheckResult is the result of a check on one node.
type CheckResult struct {
	Node string `json:"node"`
	// State is "ok", "failing", "waiting" before the first result, or "unknown" if the node is not reporting. A service check
	// can also be "starting" on the holder, and "idle" on a node that has nothing to test.
	State string    `json:"state"`
	Since time.Time `json:"since,omitzero"`  // when State began, by the node's clock
	Value int       `json:"value,omitempty"` // the number that a file check read
	Text  string    `json:"text,omitempty"`  // the output of the last run
	// OtherRole reports that a failing role check has found a healthy node with another role.
	OtherRole bool `json:"other_role,omitempty"`
	// Broken reports that the check could not find out what it should, and passes for lack of a result.
	Broken bool `json:"broken,omitempty"`
	// AsClient reports that the node runs a service check against another node, so that the result moves nothing.
	AsClient bool `json:"as_client,omitempty"`
}

// Describe returns State in the words that an operator sees.
func (r CheckResult) Describe() string {
	switch {
	case r.OtherRole:
		return "other role"
	case r.Broken:
		return "broken"
	case r.AsClient:
		return r.State + " as client"
	}
	return r.State
}

// IsFault reports whether the result needs attention.
func (r CheckResult) IsFault() bool { return r.Broken || (r.State == "failing" && !r.OtherRole) }

// EventsRequest asks for the cluster's history. A zero filter field matches all events.
type EventsRequest struct {
	After  uint64    `json:"after,omitempty"`  // only events with a higher Seq
	Since  time.Time `json:"since,omitzero"`   // only events at or after this time
	Group  string    `json:"group,omitempty"`  // only events of this group
	Node   string    `json:"node,omitempty"`   // only events of this node
	Follow bool      `json:"follow,omitempty"` // keep sending new events
	// Each is called for each event. missed reports that older events were dropped from the history before they
	// could be sent. An error ends the request; in the daemon, Each returns one when the client has disconnected.
	Each func(e *state.Event, missed bool) error `json:"-"`
}

// Wants reports whether an event matches the request.
func (r EventsRequest) Wants(e *state.Event) bool {
	groupMatches := r.Group == "" || r.Group == e.Group
	nodeMatches := r.Node == "" || r.Node == e.Node || r.Node == e.From
	return e.Seq > r.After && !e.At.Before(r.Since) && groupMatches && nodeMatches
}

// EventsResult is sent after the last event.
type EventsResult struct {
	// Last is the Seq of the newest event in the history, whether or not it matched. Pass it as After to continue.
	Last uint64 `json:"last"`
}

// EventList is what `vipctl events -o json` prints without --follow.
type EventList struct {
	Events []ListedEvent `json:"events"`
	Last   uint64        `json:"last"` // the seq of the newest event, ignoring filters; pass it to --after
}

// ListedEvent is an event in the output of `vipctl events -o json`.
type ListedEvent struct {
	*state.Event
	Missed bool `json:"missed,omitempty"` // older events before this one were deleted
}

// HealthRequest asks for the part of the snapshot that load balancers need. It is much cheaper than a StatusRequest.
type HealthRequest struct{}

// Health says whether a node can hold groups, and which groups it holds.
type Health struct {
	Node string `json:"node"`
	// Lease is how long the response stays valid, counted from the request. It is 0 if the node has no lease.
	Lease time.Duration `json:"lease"`
	// Holds maps each group whose addresses are on this host to its state.
	Holds map[string]GroupState `json:"holds"`
	// Problem says why the node cannot hold any group. It is empty if the node can.
	Problem string `json:"problem,omitempty"`
}

// MetricsRequest asks for the node's Prometheus metrics.
type MetricsRequest struct{}

// Metrics holds a node's metrics.
type Metrics struct {
	// Text is in the Prometheus text format. It is sent verbatim after the JSON result, because escaping it would
	// double the cost of a scrape with hundreds of groups.
	Text []byte `json:"-"`
}
