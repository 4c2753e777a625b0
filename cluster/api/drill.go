package api

import (
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/placement"
)

// DrillPlanRequest asks what a drill of a group would do. It fails if the drill would be refused.
type DrillPlanRequest struct {
	Group string `json:"group"`
}

// DrillPlan describes a drill before it starts.
type DrillPlan struct {
	// Node is the holder, which stops renewing its lease for Duration.
	Node     string        `json:"node"`
	Duration time.Duration `json:"duration"`
	// Timeout is how long the drill can take if it goes badly.
	Timeout time.Duration `json:"timeout"`
	// Downtime is the expected downtime, without the time that hooks take. CrashDowntime is what it would be at most if
	// the host had lost power instead.
	Downtime      time.Duration `json:"downtime"`
	CrashDowntime time.Duration `json:"crash_downtime"`
	// Risk describes the outage that status predicts, if only the drill can show whether the prediction is right.
	Risk string `json:"risk,omitempty"`
	// Groups lists everything that Node serves. One lease covers all of these groups, so they all fail over.
	Groups []PlannedFailover `json:"groups"`
	// OtherMoves lists the planned moves of other groups that follow, for example to restore the balance.
	OtherMoves []placement.Outcome `json:"other_moves,omitempty"`
}

// PlannedFailover describes what a drill is expected to do to one group.
type PlannedFailover struct {
	Name      string `json:"name"`
	Successor string `json:"successor"`
	// Hooks names the kinds of scripts that will run: prepare, attach and notify. It also names the group's service.
	Hooks []string `json:"hooks"`
	// Afterwards is the node that holds the group when the drill is over and placement has settled.
	Afterwards string `json:"afterwards"`
	// Returns reports that Afterwards is the node whose failure is rehearsed.
	Returns bool `json:"returns"`
	// Pinned reports that an operator has pinned the group. A failover removes the pin.
	Pinned bool `json:"pinned,omitempty"`
	// LeavesStale reports that the group has `failback: manual`, so that its holder needs to be readmitted afterwards.
	LeavesStale bool `json:"leaves_stale,omitempty"`
}

// DrillRequest rehearses the failure of a group's holder. The drill continues and ends even if the request is canceled.
type DrillRequest struct {
	Group string `json:"group"`
	// Node is the holder that the operator has confirmed. If it is set and the group has moved, the request fails.
	Node string `json:"node,omitempty"`
}

// DrillResult is the outcome of a drill.
type DrillResult struct {
	// Passed reports that other nodes took over all groups, that all hooks succeeded, and that no problem appeared.
	Passed bool      `json:"passed"`
	Plan   DrillPlan `json:"plan"`
	// Groups has an entry for each group of the plan, in the same order.
	Groups []DrillFailover `json:"groups"`
	Hooks  []HookRun       `json:"hooks"`
	// Conditions lists the problems of the groups that have appeared during the drill.
	Conditions condition.List `json:"conditions"`
	// Unreported lists the nodes that could not be asked about their hooks.
	Unreported []string `json:"unreported,omitempty"`
}

// DrillFailover describes what a drill did to one group.
type DrillFailover struct {
	Name string `json:"name"`
	// Holder is the node that served the group at the end of the drill. It is the drilled node if no other node took
	// over for good, and empty if no node served the group.
	Holder string `json:"holder"`
	// Downtime is an upper bound on the total downtime during the drill. It is 0 if that is unknown.
	Downtime time.Duration `json:"downtime"`
	// ServiceChecks names the checks with `about: service` that tested the new holder. Without any, the drill has tested
	// only the addresses.
	ServiceChecks []string `json:"service_checks"`
	// Clients lists the other hosts from which those checks passed.
	Clients []string `json:"clients"`
}

// HookRun is one run of a script during a drill.
type HookRun struct {
	Node   string        `json:"node"`
	Group  string        `json:"group"`
	Hook   string        `json:"hook"` // "prepare", "release", "attach", or "notify" followed by the role
	Script string        `json:"script"`
	Result HookResult    `json:"result"`
	Took   time.Duration `json:"took,omitempty"`
	Error  string        `json:"error,omitempty"` // with the beginning of the script's output
}

// HookResult says how a script has ended.
type HookResult string

// The values of HookResult.
const (
	HookSucceeded HookResult = "succeeded"
	HookFailed    HookResult = "failed"
	HookRunning   HookResult = "running" // it had not ended when the result was put together
)
