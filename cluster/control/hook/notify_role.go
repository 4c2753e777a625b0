package hook

import (
	"vipd/cluster/control/placement"
	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
)

// role is a node's role for a group, with keepalived's names.
type role string

const (
	roleUnknown role = ""       // the role is about to be decided, so no script runs yet
	roleMaster  role = "MASTER" // the node serves the group
	roleBackup  role = "BACKUP" // the node is healthy, and does not serve the group
	roleFault   role = "FAULT"  // a check or an interface has failed on the node
	roleStop    role = "STOP"   // the daemon is stopping, or the node may no longer hold the group
)

// transition is a role, with the details that the scripts receive.
type transition struct {
	role role
	// generation is that of the group's assignment. For MASTER it is the fencing token, or 0 if there is none.
	generation uint64
	// tokenPending marks a MASTER whose takeover is not in the Raft log yet.
	tokenPending bool
	lastHolder   string // for MASTER; see [serving.Arrival]
	reason       string
	priority     int // the node's effective priority for the group

	// The queue sets the remaining fields.
	previous role // the role of the last scripts that ran
	skipped  int  // the number of roles since then that were superseded before their scripts could run
}

// roleInput is everything that determines a node's roles.
type roleInput struct {
	view     *state.State
	node     string
	active   serving.ActiveGroups
	fitness  placement.NodeHealth
	hasLease bool
}

// transition returns the node's current role for a group.
func (in roleInput) transition(g *state.Group) transition {
	a := in.view.Assignments[g.Name]
	t := transition{
		role:       roleMaster,
		generation: a.Generation,
		lastHolder: in.active.LastHolders[g.Name],
		reason:     a.Reason.String(),
		priority:   placement.EffectivePriority(g, in.node, in.fitness),
	}
	isStarting := in.active.Handovers[g.Name] == serving.Checking || in.active.Handovers[g.Name] == serving.Starting
	_, serving := in.active.Groups[g.Name]
	switch {
	case serving && isStarting:
		t.role = roleUnknown // The script may rely on the service.
	case !serving:
		t.role, t.reason = in.standbyRole(g)
	case in.active.WithoutLease:
		t.generation = 0
		t.reason = "the node lost quorum and is the VRRP master"
	case a.Holder != in.node:
		t.generation = 0
		t.tokenPending = true
		t.reason = "the node was next in line"
	}
	return t
}

// standbyRole returns the role of a node that does not serve a group, and the reason for it.
func (in roleInput) standbyRole(g *state.Group) (role, string) {
	a := in.view.Assignments[g.Name]
	self := in.view.Nodes[in.node]
	switch {
	case in.active.Handovers[g.Name] != serving.NoHandover:
		return roleUnknown, "" // the notify scripts run after the prepare or release script
	case in.fitness.Stopping || in.active.Stopping:
		return roleStop, "the daemon is stopping"
	case in.fitness.Unfit != "":
		return roleFault, in.fitness.Unfit
	case in.fitness.Ineligible[g.Name] != "" && !in.fitness.OtherRole[g.Name]:
		return roleFault, in.fitness.Ineligible[g.Name]
	case self != nil && self.Drained:
		return roleBackup, "the node is drained"
	case in.fitness.Unknown[g.Name] != "":
		return roleUnknown, ""
	case !in.hasLease && g.FallsBack():
		return roleBackup, "the node has no lease and is not the VRRP master"
	case !in.hasLease:
		// All nodes lose their leases when the switch fails, and scripts for FAULT commonly stop the service.
		return roleBackup, "the node has no lease"
	case a.Holder != in.node:
		return roleBackup, a.Reason.String()
	case g.VRRP != nil:
		return roleBackup, "the virtual router is not MASTER"
	}
	return roleBackup, "the addresses have not been granted yet"
}
