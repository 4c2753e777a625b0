package state

import (
	"fmt"
	"strings"
	"time"
)

// Cause classifies why a group moved. Its values appear in JSON output and are stable, unlike the messages.
type Cause string

// Causes for which a group needs a new holder.
const (
	NewGroup      Cause = "new"       // the group has never had a holder
	NodeFailed    Cause = "failed"    // the holder's renewals stopped reaching a quorum
	NodeStopped   Cause = "stopped"   // the holder's daemon shut down
	NodeUnhealthy Cause = "unhealthy" // the holder cannot serve the group, for example because a check fails
	LacksRole     Cause = "role"      // another node has the role that a check looks for
	NodeExcluded  Cause = "excluded"  // the specification or the holder's role excludes it
	NodeDrained   Cause = "drained"   // an operator drained the holder
	NodeLeaving   Cause = "leaving"   // the holder is leaving the cluster
	SetSplit      Cause = "split"     // the groups of a `together` set were on different nodes
)

// Causes that replace NodeFailed once the failed node is back and can tell what happened; see [Explain].
const (
	HostRebooted    Cause = "rebooted"    // the host lost power or rebooted
	DaemonKilled    Cause = "killed"      // the daemon was killed or crashed
	DaemonStalled   Cause = "stalled"     // the daemon got no CPU time
	HostSuspended   Cause = "suspended"   // the host was suspended
	VMPaused        Cause = "paused"      // the virtual machine was paused
	NodePartitioned Cause = "partitioned" // the daemon was running but could not reach a quorum
	QuorumLost      Cause = "quorum_lost" // no node had a quorum
)

// Causes for a move away from a holder that could have kept the group.
const (
	ByOperator   Cause = "operator" // `vipctl move`
	ByDrill      Cause = "drill"    // `vipctl drill`
	ForPriority  Cause = "priority" // another node has a higher priority
	ForBalance   Cause = "balance"  // another node holds fewer groups
	ForApart     Cause = "apart"    // another node holds fewer groups of the same `apart` set
	ForTogether  Cause = "together" // another node holds the rest of the `together` set
	NodeReturned Cause = "returned" // the previous holder came back, and no leader had given the group to another node
)

// IsNodeFailure reports whether c is NodeFailed or one of the causes that explain it.
func (c Cause) IsNodeFailure() bool {
	switch c {
	case NodeFailed, HostRebooted, DaemonKilled, DaemonStalled, HostSuspended, VMPaused, NodePartitioned, QuorumLost:
		return true
	default:
		return false
	}
}

// IsPlanned reports whether c moves a group from a healthy holder, which hands it over.
func (c Cause) IsPlanned() bool {
	switch c {
	case NodeStopped, NodeExcluded, NodeDrained, NodeLeaving, SetSplit, ByOperator, ForPriority, ForBalance, ForApart,
		ForTogether:
		return true
	default:
		return false
	}
}

// Reason explains why a group has its current holder, or none. It is stored as data and rendered as text only for
// display, so no decision depends on the wording.
type Reason struct {
	Cause Cause `json:"cause"`
	// Node is the node that the cause refers to, usually the previous holder.
	Node string `json:"node,omitempty"`
	// Detail is additional text, such as the output of a check.
	Detail string `json:"detail,omitempty"`
	// Priority and OldPriority are those of the new and the previous holder. For ForBalance they are the numbers of
	// groups on the two nodes.
	Priority    int `json:"priority,omitempty"`
	OldPriority int `json:"old_priority,omitempty"`
	// For is how long the cause lasted.
	For time.Duration `json:"for,omitempty"`
	// NoCandidate is set if no other node could take over.
	NoCandidate bool `json:"no_candidate,omitempty"`
	// Paused is set if moves were paused at the time.
	Paused bool `json:"paused,omitempty"`
}

// Lost returns the part of r that explains why the previous holder lost the group. That part still applies when the
// group finds a new holder later.
func (r Reason) Lost() Reason {
	return Reason{Cause: r.Cause, Node: r.Node, Detail: r.Detail, For: r.For}
}

func (r Reason) isUnexplainedFailure(node string) bool {
	return r.Cause == NodeFailed && r.Node == node
}

// withCause returns r with its cause, detail and duration taken from explanation.
func (r Reason) withCause(explanation Reason) Reason {
	r.Cause = explanation.Cause
	r.Detail = explanation.Detail
	r.For = explanation.For
	return r
}

// String returns the message for the operator: one clause that can follow "because".
func (r Reason) String() string {
	text := r.describeCause()
	if r.NoCandidate {
		text += ", and no other node is eligible"
	}
	if r.Paused {
		text += ", while moves are paused"
	}
	return text
}

func (r Reason) describeCause() string {
	var duration, detail string
	if r.For != 0 {
		duration = " for " + BriefDuration(r.For)
	}
	if r.Detail != "" {
		detail = " (" + r.Detail + ")"
	}
	switch r.Cause {
	case NewGroup:
		return "the group is new"
	case NodeFailed:
		return r.Node + " stopped responding"
	case HostRebooted:
		return r.Node + " was powered off or rebooting" + duration
	case DaemonKilled:
		return "vipd on " + r.Node + " was killed or crashed"
	case DaemonStalled:
		return "vipd on " + r.Node + " stalled" + duration
	case HostSuspended:
		return r.Node + " was suspended" + duration
	case VMPaused:
		return "the virtual machine " + r.Node + " was paused"
	case NodePartitioned:
		return r.Node + " was partitioned from the other nodes" + duration + detail
	case QuorumLost:
		return "the cluster lost quorum"
	case NodeStopped:
		return "vipd on " + r.Node + " was stopped"
	case SetSplit:
		return "set " + r.Detail + " was split across several nodes"
	case ByOperator:
		return "an operator moved it"
	case ByDrill:
		return r.Node + " stopped renewing its lease for a drill"
	case ForPriority:
		return fmt.Sprintf("priority %d preempts priority %d on %s%s", r.Priority, r.OldPriority, r.Node, detail)
	case ForBalance:
		return fmt.Sprintf("the balance was uneven, with %d groups on %s and %d on the new holder", r.OldPriority, r.Node, r.Priority)
	case ForApart:
		return r.Node + " held other groups of the same `apart` set"
	case ForTogether:
		return r.Node + " holds the rest of the `together` set"
	case NodeReturned:
		return r.Node + " is back"
	}
	return Naming(r.Node, r.Detail)
}

// Naming returns a clause in which a node describes itself, such as "it is drained", with the node's name in it.
func Naming(node, clause string) string {
	if node == "" {
		return clause
	}
	if rest, found := strings.CutPrefix(clause, "it "); found {
		return node + " " + rest
	}
	if rest, found := strings.CutPrefix(clause, "its "); found {
		return node + "'s " + rest
	}
	if statement, detail, found := strings.Cut(clause, " ("); found {
		return statement + " on " + node + " (" + detail
	}
	return clause + " on " + node
}

// Remedy returns advice on preventing a recurrence. It returns "" if there is none beyond the message itself.
func (r Reason) Remedy() string {
	switch r.Cause {
	case DaemonKilled:
		return "Run `journalctl -u vipd` on " + r.Node + " to see why the daemon exited."
	case DaemonStalled:
		return r.Node + " was short of CPU time, or its hypervisor did not schedule it. " +
			"If that cannot be avoided, `vipctl profile wan` tolerates longer stalls."
	case VMPaused:
		return "Snapshots, backups and live migrations pause a virtual machine. " +
			"Run `vipctl drain " + r.Node + "` beforehand to move its groups without downtime."
	case HostSuspended:
		return "Disable suspend on " + r.Node + " with `systemctl mask sleep.target suspend.target`."
	case NodePartitioned:
		return "Check the cable, switch port and firewall of " + r.Node + "."
	}
	return ""
}

// BriefDuration formats d for people, in a single unit and with up to three digits: "273 ms", "1.5 s", "12 min".
func BriefDuration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return "1 ms"
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}
