package api

import (
	"time"

	"vipd/cluster/placement"
	"vipd/cluster/state"
)

// StatusRequest asks for the node's view of itself and its cluster.
type StatusRequest struct{}

// Status is a node's view of itself and its cluster.
type Status struct {
	Node    string `json:"node"`              // the answering node
	Version string `json:"version"`           // of its vipd
	Cluster string `json:"cluster,omitempty"` // empty: not a member of a cluster
	Leader  string `json:"leader,omitempty"`  // empty: none is known
	Quorum  bool   `json:"quorum"`            // whether this node has a lease, which requires a majority
	// AloneSince is when a majority last answered this node, if none does.
	AloneSince time.Time `json:"alone_since,omitzero"`
	// CatchingUp means that the daemon has just started and does not have the cluster's current state yet. Nodes and
	// groups may be missing or outdated.
	CatchingUp bool           `json:"catching_up,omitempty"`
	Profile    *state.Profile `json:"profile,omitempty"`
	Paused     *state.Pause   `json:"paused,omitempty"` // nil: automatic moves are enabled
	Commands   *Commands      `json:"commands,omitempty"`
	// Index is the index of the newest command that this node knows.
	Index  uint64        `json:"index,omitempty"`
	Secret *SecretStatus `json:"secret,omitempty"`
	// Waiting contains the conditions that prevent this node from taking part. It continues automatically when they are
	// fulfilled.
	Waiting []Waiting `json:"waiting,omitempty"`
	// Warnings are conditions that weaken vipd's guarantees.
	Warnings []string       `json:"warnings,omitempty"`
	Nodes    []NodeStatus   `json:"nodes"`
	Groups   []GroupStatus  `json:"groups"`
	Fence    *FenceCounters `json:"fence,omitempty"`
}

// Waiting is a condition that a node waits for.
type Waiting struct {
	For   string    `json:"for"` // as "the address 10.0.0.11 (listen): no interface has it"
	Since time.Time `json:"since"`
}

// Commands are the versions of the commands in the cluster's log.
type Commands struct {
	Version           int `json:"version"`             // the newest version in use, which all members can read
	MaxCommandVersion int `json:"max_command_version"` // the newest version that this vipd can read
	// Behind are the nodes that must be upgraded before the cluster can use the newest version.
	Behind []string `json:"behind,omitempty"`
}

// NodeStatus is the state of a member.
type NodeStatus struct {
	Name              string            `json:"name"`
	State             NodeState         `json:"state"`
	Role              string            `json:"role"` // voter, learner, witness
	Leader            bool              `json:"leader"`
	Address           string            `json:"address"`
	Gossip            string            `json:"gossip,omitempty"`              // where others reach its port for gossip and promises
	Answers           time.Duration     `json:"answers,omitempty"`             // how long it takes to answer this node; 0: unknown, or it does not vote
	Version           string            `json:"version,omitempty"`             // of its vipd
	MaxCommandVersion int               `json:"max_command_version,omitempty"` // the newest version of commands that it can read; 0: unknown
	Drained           bool              `json:"drained,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"` // from its node file
	Groups            []string          `json:"groups"`           // the groups that it holds
	Unfit             string            `json:"unfit,omitempty"`  // the reason why it should hold no group
	// Failing are the failing checks on this node, such as "nginx: no such process".
	Failing []string `json:"failing,omitempty"`
}

// NodeState says whether a member can hold groups, as the answering node knows it.
type NodeState string

// The states of a member.
const (
	Alive       NodeState = "alive"
	NoLease     NodeState = "no lease"    // its daemon runs, but no majority of the voters answers it
	Failed      NodeState = "failed"      // it fell silent
	Unreachable NodeState = "unreachable" // this node does not hear it, and has no majority either
	Leaving     NodeState = "leaving"
	Off         NodeState = "off" // its daemon was stopped
)

// GroupStatus is the state of a group.
type GroupStatus struct {
	Name       string       `json:"name"`
	Holder     string       `json:"holder"` // empty: none
	Next       []string     `json:"next"`   // who takes over by itself if the holder fails, in order; empty: nobody
	Addresses  []string     `json:"addresses"`
	Since      time.Time    `json:"since"`
	Reason     string       `json:"reason"`       // in words
	Why        state.Reason `json:"why,omitzero"` // the same for programs
	Generation uint64       `json:"generation"`
	Pinned     bool         `json:"pinned,omitempty"`    // by `vipctl move`
	Preferred  string       `json:"preferred,omitempty"` // the better node that would have the group if it were not pinned
	Waiting    string       `json:"waiting,omitempty"`   // the previous holder, if it must release the addresses first
	Paused     bool         `json:"paused,omitempty"`    // only an operator can move it
	Nodes      []Candidate  `json:"nodes"`               // sorted by preference
	// OtherNodes is how many nodes could hold the group and are left out of Nodes. Only Status does that, beyond ten nodes. It
	// leaves out the nodes that the group excludes, too.
	OtherNodes int         `json:"other_nodes,omitempty"`
	VRRP       *VRRPStatus `json:"vrrp,omitempty"` // nil: the group has no vrrp section
	// Lacking contains the reasons why a route or rule could not be added, by node. The group is held anyway.
	Lacking map[string]string `json:"lacking,omitempty"`
	// Interruption ended the last time that nobody answered for long enough to notice; nil: none is known. Status leaves it out.
	Interruption *state.Event `json:"interruption,omitempty"`
	// Scripts contains the errors of the last run of the group's notify scripts, by node.
	Scripts map[string]string `json:"scripts,omitempty"`
	// Unanswered says which nodes get no answer for an address that the holder has; nil: none that asks.
	Unanswered *Unanswered `json:"unanswered,omitempty"`
	// Unattached is why the network around the hosts, such as a cloud's, may not send the addresses to the holder; nil: it does, or nobody
	// has to tell it.
	Unattached *Unattached `json:"unattached,omitempty"`
}

// Unattached is what the script `attach` of a group failed with.
type Unattached struct {
	Why    string    `json:"why"`
	Unsure bool      `json:"unsure,omitempty"` // the network does not tell where it sends the group
	Since  time.Time `json:"since"`
}

// IsReached reports whether clients reach what the holder has, as far as the other nodes and the network around them can tell.
func (g GroupStatus) IsReached() bool {
	if g.Unattached != nil && !g.Unattached.Unsure {
		return false
	}
	u := g.Unanswered
	return u == nil || len(u.Answered) > 0 || u.What != SilenceDropped && u.What != SilenceOtherHost
}

// Unanswered says that other nodes on the clients' network ask for an address of a group, and some get no answer.
type Unanswered struct {
	Address    string    `json:"address"`
	Interface  string    `json:"interface"`
	VirtualMAC bool      `json:"virtual_mac,omitempty"`
	Silent     []string  `json:"silent"`             // nodes that get no answer
	Answered   []string  `json:"answered,omitempty"` // nodes that get one
	Since      time.Time `json:"since"`              // when the first of them asked in vain
	What       string    `json:"what"`               // one of the values below
	By         string    `json:"by,omitempty"`       // the hardware address of a host outside the cluster that answers instead
	Before     []string  `json:"before,omitempty"`   // nodes on which the group was not reached either
}

// Values of Unanswered.What.
const (
	SilenceDropped     = "dropped"     // the nodes reach the holder itself there
	SilenceOtherHost   = "other_host"  // a host outside the cluster answers instead
	SilenceOnlyPings   = "only_pings"  // the holder is found by ARP or neighbour discovery, but answers pings only at its own address
	SilenceUnreachable = "unreachable" // the nodes do not reach the holder there at all, so perhaps they are cut off
)

// VRRPStatus is the state of a group's virtual router, which runs on the holder.
type VRRPStatus struct {
	RouterID  uint8  `json:"virtual_router_id"`
	Version   uint8  `json:"version"`
	Interface string `json:"interface"`
	// State is INIT, BACKUP or MASTER. It is empty if no node runs the router or if the holder has not reported it yet.
	// Only a MASTER has the group's addresses.
	State string `json:"state"`
	// Alone means that the answering node has lost the majority and runs the router without the cluster. Other nodes may
	// do the same.
	Alone    bool      `json:"alone,omitempty"`
	Since    time.Time `json:"since,omitzero"` // start of the state
	Priority uint8     `json:"priority"`       // in the cluster's adverts
	Master   string    `json:"master"`         // source address of the master's adverts; empty: unknown
	Sent     uint64    `json:"adverts_sent"`
	Unsent   uint64    `json:"adverts_not_sent"` // rejected by the kernel
	Received uint64    `json:"adverts_received"` // accepted ones
	// Dropped is the number of rejected packets by reason.
	Dropped map[string]uint64 `json:"dropped"`
}

// FenceCounters are the numbers of packets that this host's fence has dropped.
type FenceCounters struct {
	Enforced bool              `json:"enforced"` // false: `fence: none`
	Open     bool              `json:"open"`
	Dropped  map[string]uint64 `json:"dropped,omitempty"`
}

// WhyRequest asks for the rank of every node for a group.
type WhyRequest struct {
	Group string `json:"group"`
}

// Candidate is a node's rank for a group. Status leaves out its Terms.
type Candidate = placement.Candidate

// ChecksRequest asks for the results of all checks.
type ChecksRequest struct{}

// CheckList contains all checks.
type CheckList struct {
	Checks []CheckStatus `json:"checks"`
}

// CheckStatus is a check with its results on the nodes that run it. Those are the nodes that may hold a group with this
// check.
type CheckStatus struct {
	Name     string        `json:"name"`
	What     string        `json:"what"`            // what it checks, such as "process nginx"
	About    state.About   `json:"about,omitempty"` // what is to blame when it fails
	Interval time.Duration `json:"interval"`
	Groups   []CheckUse    `json:"groups"` // the groups that use it
	Nodes    []CheckResult `json:"nodes"`
}

// CheckUse describes how a group uses a check.
type CheckUse struct {
	Group  string `json:"group"`
	Weight int    `json:"weight"` // 0: the group cannot be on a node where the check fails
	// Reverse inverts the sign of the weight. With weight 0 it excludes nodes where the check succeeds.
	Reverse bool `json:"reverse,omitempty"`
}

// CheckResult is the result of a check on a node.
type CheckResult struct {
	Node  string    `json:"node"`
	State string    `json:"state"`           // ok, failing, or waiting for the first result
	Since time.Time `json:"since,omitzero"`  // start of the state, according to the node's clock
	Value int       `json:"value,omitempty"` // the number in the file of a file check
	Text  string    `json:"text,omitempty"`  // the text of the last run
}

// EventsRequest asks for events. Empty fields match all.
type EventsRequest struct {
	After  uint64    `json:"after,omitempty"`  // events newer than this one
	Since  time.Time `json:"since,omitzero"`   // events not older than this
	Group  string    `json:"group,omitempty"`  // events of this group
	Node   string    `json:"node,omitempty"`   // events of this node
	Follow bool      `json:"follow,omitempty"` // continue with new events
	// Each is called for each event. missed means that older events were deleted before they could be sent. An error ends the
	// request; the daemon gets one when the client is gone.
	Each func(e *state.Event, missed bool) error `json:"-"`
}

// Wants reports whether an event matches the request.
func (r EventsRequest) Wants(e *state.Event) bool {
	return e.Seq > r.After && !e.At.Before(r.Since) &&
		(r.Group == "" || r.Group == e.Group) && (r.Node == "" || r.Node == e.Node || r.Node == e.From)
}

// EventsResult follows the last event.
type EventsResult struct {
	// Last is the newest event in the history, whether it matches or not. Use it as After in the next request.
	Last uint64 `json:"last"`
}

// HealthRequest asks whether the node can do its work, and for which groups it answers.
type HealthRequest struct{}

// Health is a node's answer to load balancers.
type Health struct {
	Node string `json:"node"`
	// Lease is how long the answer is valid, counted from the request. Without a lease a node answers for nothing.
	Lease time.Duration `json:"lease"`
	Holds []string      `json:"holds"` // groups whose addresses this host has, in order
	// Unanswered says, by group that this host has, which other nodes get no answer for it.
	Unanswered map[string]string `json:"unanswered,omitempty"`
	// Problem is why the node can hold no group; empty: it can.
	Problem string `json:"problem,omitempty"`
}

// MetricsRequest asks for what the node tells Prometheus.
type MetricsRequest struct{}

// Metrics are a node's metrics.
type Metrics struct {
	// Text is in Prometheus's format. It follows the result as it is: at hundreds of groups, JSON would double the cost of a scrape.
	Text []byte `json:"-"`
}
