package hold

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/placement"
	"vipd/cluster/script"
	"vipd/cluster/state"
)

// notifyRole is a node's role for a group, in keepalived's words.
type notifyRole string

// The roles.
const (
	roleMaster notifyRole = "MASTER" // it has the group's addresses
	roleBackup notifyRole = "BACKUP" // it does not have them, but could
	roleFault  notifyRole = "FAULT"  // it could not have them: an interface, a check or the kernel prevents it
	roleStop   notifyRole = "STOP"   // its daemon stops, or the node has no more to do with the group
)

// NotifyController tells the NotifyRunner this node's role for each group. No other part waits for it.
type NotifyController struct {
	health.Base
	Runner    *NotifyRunner
	keeper    Keeper
	addresses *Reconciler
	wake      chan struct{}

	notified map[string]*state.Group // the groups that had scripts in the last update
	hadLease bool                    // this start has had a lease
}

// NewNotifyController returns a NotifyController whose scripts programs runs. It starts nothing.
func NewNotifyController(b health.Base, programs *script.Runner, keeper Keeper, addresses *Reconciler) *NotifyController {
	return &NotifyController{
		Base: b, Runner: newNotifyRunner(b, programs), keeper: keeper, addresses: addresses,
		wake: loop.Subscribe(b.Raft.Commits().Later(), addresses.Changed.Later(), keeper.Changes().Later(), b.Reports.HealthChanged.Later()),
	}
}

// Start runs the controller until the caller calls end, after everything was released. stays says that the addresses
// were kept for a restart instead, so that no script has to run for their release.
func (c *NotifyController) Start() (end func(stays bool)) {
	life, stop := context.WithCancel(context.Background())
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		loop.Run(life, c.wake, func() time.Duration { c.update(); return time.Hour })
	}()
	return func(stays bool) {
		stop()
		<-followed
		if stays {
			c.Runner.End(restartTimeout)
			return
		}
		c.Runner.StopExcept(nil, "its daemon stopped")
		c.Runner.End(stopTimeout)
	}
}

// update sets this node's role for each group that has scripts.
func (c *NotifyController) update() {
	view := c.Raft.View()
	me := view.Nodes[c.Self.Node]
	now, keep := c.addresses.Active(), map[string]bool{}
	if me != nil && (c.keeper.HasLease() || now.WithoutLease) {
		c.hadLease = true
	}
	if !c.hadLease || view.Index == 0 {
		return // this start could not have held anything yet, so it has no role to report
	}
	health := sync.OnceValue(func() placement.NodeHealth { return c.Reports.OwnHealth(view) }) // concerns all groups
	for name := range c.notified {
		if g := view.Groups[name]; g != nil && g.Notify == nil {
			c.Runner.Remove(name)
		}
	}
	c.notified = view.Catalog().Notified
	for name, g := range c.notified {
		_, active := now.Groups[name]
		if !active && (me == nil || me.IsWitness() || g.Excludes(me) != "") {
			continue
		}
		keep[name] = true
		if m := c.transition(view, g, now, health()); m.Role != "" {
			c.Runner.SetRole(name, *g.Notify, m)
		}
	}
	c.Runner.StopExcept(keep, "the group is not this node's to hold any more")
}

// transition returns this node's role for a group, which is empty while it is unknown. As in keepalived, a BACKUP would take
// over if the master failed, and a node that would not is in FAULT.
func (c *NotifyController) transition(view *state.State, g *state.Group, now ActiveGroups, h placement.NodeHealth) transition {
	a, me := view.Assignments[g.Name], view.Nodes[c.Self.Node]
	serial, active := now.Groups[g.Name]
	m := transition{Role: roleBackup, Generation: a.Generation, Reason: a.Reason.String(), Priority: min(max(g.PriorityOn(c.Self.Node)+h.Adjust[g.Name].By, 1), 254), Addresses: addressList(g)}
	switch {
	case active && now.WithoutLease:
		m.Role, m.Generation, m.Reason = roleMaster, 0, "it lost the majority, and VRRP made it master"
	case active && (a.Holder != c.Self.Node || serial < a.Generation):
		m.Role = "" // the scripts need the serial by which the log has the takeover
	case active:
		m.Role, m.Generation = roleMaster, serial
	case h.Stopping || c.addresses.stopping.Load(): // the report comes later
		m.Role, m.Reason = roleStop, "its daemon stops"
	case h.Unfit != "":
		m.Role, m.Reason = roleFault, h.Unfit
	case h.Ineligible[g.Name] != "" && !h.OtherRole[g.Name]:
		m.Role, m.Reason = roleFault, h.Ineligible[g.Name]
	case me != nil && me.Drained:
		m.Role, m.Reason = roleFault, "it is drained"
	case h.Unknown[g.Name] != "":
		m.Role = ""
	case !c.keeper.HasLease() && g.OnQuorumLoss == state.QuorumLossVRRP:
		m.Reason = "it has no lease from a majority, and is not VRRP's master"
	case !c.keeper.HasLease():
		m.Role, m.Reason = roleFault, "it has no lease from a majority"
	case a.Holder != c.Self.Node:
	case g.VRRP != nil:
		m.Reason = "its virtual router is not master"
	default:
		m.Reason = "its addresses are not here yet"
	}
	return m
}
