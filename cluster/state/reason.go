package state

import (
	"fmt"
	"slices"
	"time"
)

// Reason says why a group is on its node, or on none. Programs compare its Cause. It becomes words only when somebody reads it, so
// nothing is ever decided by how it is worded.
type Reason struct {
	Cause Cause `json:"cause"`
	// Node is the one that the cause is about: mostly the former holder.
	Node string `json:"node,omitempty"`
	// Detail is what that node said about it, such as the output of a check.
	Detail string `json:"detail,omitempty"`
	// Priority is that of the new holder, and Than what it was compared with. With ForBalance they are numbers of groups.
	Priority    int `json:"priority,omitempty"`
	OldPriority int `json:"old_priority,omitempty"`
	// For is how long the cause lasted.
	For time.Duration `json:"for,omitempty"`
	// Nobody says that no other node could take over, and Paused that none was to.
	NoCandidate bool `json:"no_candidate,omitempty"`
	Paused      bool `json:"paused,omitempty"`
}

// Cause is why a group moves. The values are for programs, so they stay as they are, whatever the words.
type Cause string

// What makes a group leave its node.
const (
	NewGroup      Cause = "new"       // it was on none yet
	NodeFailed    Cause = "failed"    // a majority of the voters did not hear the node any more
	NodeStopped   Cause = "stopped"   // its daemon was stopped
	NodeUnhealthy Cause = "unhealthy" // it could not hold the group any more, for instance because a check fails
	LacksRole     Cause = "role"      // another node has the role that a check looks for
	NodeExcluded  Cause = "excluded"  // the specification, or its role, does not let it have the group
	NodeDrained   Cause = "drained"   // an operator drained it
	NodeLeaving   Cause = "leaving"   // it leaves the cluster
	SetSplit      Cause = "split"     // groups that have to be together were on several nodes
)

// Why a node fell silent. Only the node itself can tell, when it is back.
const (
	HostRebooted    Cause = "rebooted"    // its host was off or restarted
	DaemonKilled    Cause = "killed"      // its daemon was killed, or crashed
	DaemonStalled   Cause = "stalled"     // its daemon did not get to run
	HostSuspended   Cause = "suspended"   // its host was suspended
	VMPaused        Cause = "paused"      // its virtual machine was paused
	NodePartitioned Cause = "partitioned" // it ran, but the others did not hear it, or it did not hear them
	QuorumLost      Cause = "quorum_lost" // there were too few nodes that reached each other, so nobody held anything
)

// IsNodeFailure reports whether a cause is why a majority of the voters did not hear a node.
func (c Cause) IsNodeFailure() bool {
	return slices.Contains([]Cause{NodeFailed, HostRebooted, DaemonKilled, DaemonStalled, HostSuspended, VMPaused, NodePartitioned, QuorumLost}, c)
}

// What makes a group go to a node although its holder could keep it.
const (
	ByOperator   Cause = "operator" // an operator moved it
	ForPriority  Cause = "priority" // the node is better
	ForBalance   Cause = "balance"  // the node has fewer groups
	ForApart     Cause = "apart"    // the holder has more groups that have to be apart from it
	ForTogether  Cause = "together" // the node has the groups that have to be with it
	NodeReturned Cause = "returned" // the node had it last, and is back
)

// Lost returns why a group lost its node, without what became of it. If it finds another node later, that is still the reason.
func (r Reason) Lost() Reason {
	return Reason{Cause: r.Cause, Node: r.Node, Detail: r.Detail, For: r.For}
}

func (r Reason) String() string {
	text := r.cause()
	if r.NoCandidate {
		text += "; no other node is eligible"
	} else if r.Priority != 0 && r.OldPriority == 0 {
		text += fmt.Sprintf("; best priority is %d", r.Priority)
	}
	if r.Paused {
		text += "; moves are paused"
	}
	return text
}

func (r Reason) lasting() string {
	if r.For == 0 {
		return ""
	}
	return " for " + BriefDuration(r.For)
}

// Remedy says what to do so that it does not happen again; "" if there is nothing, or if the words say it already.
func (r Reason) Remedy() string {
	switch r.Cause {
	case DaemonKilled:
		return "`journalctl -u vipd` on " + r.Node + " says how it ended."
	case DaemonStalled:
		return "The processors of " + r.Node + " were busy, or its virtual machine did not get to run. If that cannot be helped, `vipctl profile wan` has the others wait for up to 3 s."
	case VMPaused:
		return "Snapshots, backups and migrations pause a machine. `vipctl drain " + r.Node + "` before them moves its groups without an interruption."
	case HostSuspended:
		return "Prevent that on " + r.Node + ": `systemctl mask sleep.target suspend.target`."
	case NodePartitioned:
		return "Look at the cable of " + r.Node + ", at its switch port, and at packet filters."
	}
	return ""
}

func (r Reason) cause() string {
	switch r.Cause {
	case NewGroup:
		return "new group"
	case NodeFailed:
		return r.Node + ": it fell silent"
	case HostRebooted:
		return r.Node + ": its host was off or restarted" + r.lasting()
	case DaemonKilled:
		return r.Node + ": its vipd was killed or crashed"
	case DaemonStalled:
		return r.Node + ": its vipd was held up" + r.lasting()
	case HostSuspended:
		return r.Node + ": its host was suspended" + r.lasting()
	case VMPaused:
		return r.Node + ": its virtual machine was paused"
	case NodePartitioned:
		text := r.Node + ": it was cut off from the other nodes" + r.lasting()
		if r.Detail != "" {
			text += " (" + r.Detail + ")"
		}
		return text
	case QuorumLost:
		return "no majority of the nodes reached each other"
	case NodeStopped:
		return r.Node + ": it stopped"
	case SetSplit:
		return "set " + r.Detail + " is on several nodes"
	case ByOperator:
		return "moved by an operator"
	case ForPriority:
		text := fmt.Sprintf("preempt: priority %d is better than %d of %s", r.Priority, r.OldPriority, r.Node)
		if r.Detail != "" {
			text += " (" + r.Detail + ")"
		}
		return text
	case ForBalance:
		return fmt.Sprintf("balance: %s holds %d groups, and this node %d", r.Node, r.OldPriority, r.Priority)
	case ForApart:
		return fmt.Sprintf("apart: %s has more of the groups that this one is kept apart from", r.Node)
	case ForTogether:
		return "goes together with what " + r.Node + " holds"
	case NodeReturned:
		return r.Node + " is back"
	}
	if r.Node == "" {
		return r.Detail
	}
	return r.Node + ": " + r.Detail
}

// BriefDuration returns a duration with two or three digits, as people say it.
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
