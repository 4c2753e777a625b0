package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/overview"
)

func (c *ctl) statusCommand() *cobra.Command {
	var wide, wait bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the nodes, the groups and their holders",
		Long: `status shows the cluster as this host's node sees it. The first sentence says whether all is well. Then come problems
with their remedies, the nodes, and for each group its holder, since when, and why.

STATE of a node:
  alive         it may hold addresses
  no lease      its daemon runs, but may not hold addresses at present
  off           its daemon was stopped
  failed        it no longer responds
  unreachable   this node does not hear from it, and has no majority to decide whether it has failed

For a group without a holder, status shows the reason for each node. SINCE is the time since the group was assigned to
its holder. NEXT takes over by itself if the holder fails; "-" means that nobody does. "not reached" means that other
nodes on the clients' network get no answer for the group's addresses.

If nodes run different versions of vipd, features that the older ones do not support are unavailable. status then
names the nodes to upgrade.


For a group with a vrrp section there is an additional line. The holder runs the virtual router. It has the addresses
while it is MASTER. While it is BACKUP, a router outside the cluster has them. Rejected adverts are counted by reason.
"without a majority" means that this node runs the router without the cluster, because on_quorum_loss is vrrp. Until
the majority is back, several nodes may hold the group.

The exit code says how the cluster is, as monitoring plugins do. So Nagios, Icinga and their relatives can run status as a check:
  0  OK: all groups are held, and still would be after another failure
  1  WARNING: all groups are held, but something needs attention, for example because the next failure would be an outage
  2  CRITICAL: no node holds one of the groups, or this node reaches no majority
  3  UNKNOWN: vipd does not answer on this host, has just started, or is in no cluster

--wait waits until all nodes are alive and all groups have a holder, for scripts that restart one host after another. Then the
exit code is 0, or 1 after --timeout.

--wide adds details for troubleshooting. The fence is the packet filter on this host. It is open while the node has a
lease. It drops packets of virtual addresses that this node does not hold, or for which it has no lease. A few dropped
packets are normal while a group moves.`,
		Example: "  vipctl status\n  vipctl status --wide\n  vipctl status --wait --timeout 2m\n  vipctl status -o json | jq -r '.groups[] | select(.holder == \"\").name'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := c.status(cmd.Context(), wait)
			if err == nil {
				err = c.print(status, func() string {
					return statusView{Status: status, paint: paintFor(c.stdout), wide: wide, now: time.Now()}.String()
				})
			}
			switch {
			case wait:
				return err
			case err != nil:
				return exitError{exitUnreachable, err}
			}
			return exitError{code: exitCode(status)}
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until all nodes are alive and all groups have a holder")
	cmd.Flags().BoolVar(&wide, "wide", false, "show all addresses, groups and nodes in line, full times, and this host's fence")
	return cmd
}

// exitCode returns the exit code by which a monitoring plugin says how the cluster is.
func exitCode(s api.Status) int {
	switch level := overview.Of(s).Level; {
	case s.Cluster == "" || s.CatchingUp:
		return exitUnreachable
	case level == overview.Bad:
		return 2
	case level == overview.Warning:
		return 1
	}
	return exitDone
}

type statusView struct {
	api.Status
	paint paint
	wide  bool
	now   time.Time
}

// maxNames is the maximum number of names in a cell, without --wide.
const maxNames = 3

func (v statusView) String() string {
	parts := []string{v.summary(), v.nodes(), v.groups(), v.fence()}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n")
}

// summary says whether all is well, and what to do if it is not.
func (v statusView) summary() string {
	o := overview.Of(v.Status)
	var b strings.Builder
	fmt.Fprintln(&b, v.level(o.Level, o.Sentence))
	if v.Cluster != "" {
		leader := "the leader is unknown"
		if v.Leader != "" {
			leader = v.Leader + " leads"
		}
		fmt.Fprintf(&b, "cluster %s: %s", v.Cluster, leader)
		if v.Profile != nil {
			b.WriteString(", profile " + profileText(*v.Profile))
		}
		if v.Commands != nil && v.wide {
			fmt.Fprintf(&b, ", commands up to version %d (%s reads %d)", v.Commands.Version, v.Node, v.Commands.MaxCommandVersion)
		}
		b.WriteString("\n")
	}
	if v.Secret != nil && v.Secret.Rotation != nil {
		fmt.Fprintln(&b, rotationText(*v.Secret.Rotation))
	}
	for _, p := range o.Problems {
		fmt.Fprintln(&b, v.level(p.Level, "- "+p.Text))
		for _, line := range p.Details {
			fmt.Fprintln(&b, "    "+line)
		}
		if p.On != "" && p.On != v.Node {
			p.Command = fmt.Sprintf("%-30s # on %s", p.Command, p.On)
		}
		if p.Command != "" {
			fmt.Fprintln(&b, "    "+p.Command)
		}
	}
	return b.String()
}

func (v statusView) level(l overview.Level, line string) string {
	switch l {
	case overview.Bad:
		return v.paint.bad(line)
	case overview.Warning:
		return v.paint.warn(line)
	}
	return v.paint.head(line)
}

func (v statusView) limit() int {
	if v.wide {
		return 0
	}
	return maxNames
}

func (v statusView) nodes() string {
	if len(v.Nodes) == 0 {
		return ""
	}
	head := []string{"NAME", "ROLE", "STATE", "LEADER", "ADDRESS", "VERSION", "GROUPS"}
	rows := make([]row, len(v.Nodes))
	for i, n := range v.Nodes {
		leader := "-"
		if n.Leader {
			leader = "yes"
		}
		rows[i].cells = []string{n.Name, n.Role, string(n.State), leader, n.Address, orDash(n.Version), list(n.Groups, v.limit())}
		rows[i].bad = n.State == api.Failed || n.State == api.NoLease || n.State == api.Unreachable
		if n.Role == "witness" && n.State == api.Alive && n.Answers != 0 {
			rows[i].notes = append(rows[i].notes, fmt.Sprintf("%v away", n.Answers))
		}
		if n.Unfit != "" && n.State != api.Off {
			rows[i].notes = append(rows[i].notes, "should hold no groups: "+n.Unfit)
		}
	}
	return table(v.paint, head, rows)
}

func (v statusView) groups() string {
	if len(v.Groups) == 0 {
		return ""
	}
	old := ""
	if v.CatchingUp || !v.Quorum {
		old = "The last known state of the groups on " + v.Node + "; other nodes may have taken them over:\n"
	}
	rows := make([]row, len(v.Groups))
	for i, g := range v.Groups {
		rows[i] = v.group(g)
	}
	return old + table(v.paint, []string{"NAME", "HOLDER", "NEXT", "SINCE", "ADDRESSES", "REASON"}, rows)
}

func (v statusView) group(g api.GroupStatus) row {
	since := ago(g.Since, v.now)
	if v.wide && !g.Since.IsZero() {
		since = g.Since.Format(time.RFC3339)
	}
	holder := g.Holder
	next := g.Next
	if !v.wide {
		next = next[:min(len(next), 1)]
	}
	r := row{bad: g.Holder == "" || !g.IsReached()}
	switch {
	case g.Holder == "":
		holder = "NOBODY"
	case r.bad:
		holder += " (not reached)"
	}
	for _, n := range g.Nodes {
		if n.Adjusted != "" {
			r.notes = append(r.notes, fmt.Sprintf("%s: priority %d (%s)", n.Node, n.Priority, n.Adjusted))
		}
		said := g.Unanswered != nil && (n.Node == g.Holder || slices.Contains(g.Unanswered.Before, n.Node)) // above
		if n.Damped != "" && !said {
			r.notes = append(r.notes, v.paint.warn(n.Node+": "+n.Damped))
		}
	}
	if g.Preferred != "" {
		r.notes = append(r.notes, byHand(g))
	}
	if g.VRRP != nil {
		r.notes = append(r.notes, v.vrrp(*g.VRRP))
	}
	if g.Waiting != "" {
		r.notes = append(r.notes, "waits until "+g.Waiting+" has released it")
	}
	r.cells = []string{g.Name, holder, list(next, 0), since, list(g.Addresses, v.limit()), orDash(g.Reason)}
	return r
}

// byHand says why a better node does not take a group.
func byHand(g api.GroupStatus) string {
	return fmt.Sprintf("An operator moved it to %s. %s is preferred, and takes it after `vipctl move %s --auto`.", g.Holder, g.Preferred, g.Name)
}

func (v statusView) vrrp(r api.VRRPStatus) string {
	text := fmt.Sprintf("vrrp %d on %s: ", r.RouterID, r.Interface)
	switch {
	case r.State == "":
		text += "nobody speaks"
	case r.State == "BACKUP" && r.Master != "":
		text += "BACKUP; the master is " + r.Master
	default:
		text += r.State
	}
	if r.Alone {
		text += ", without a majority: other nodes may hold it as well"
	}
	text += fmt.Sprintf("; priority %d; adverts sent %d, received %d", r.Priority, r.Sent, r.Received)
	if r.Unsent > 0 {
		text += fmt.Sprintf(", not sent %d", r.Unsent)
	}
	if dropped := counts(r.Dropped); dropped != "" {
		text += "; dropped: " + dropped
	}
	return text
}

// fence describes this host's fence.
func (v statusView) fence() string {
	if v.Fence == nil || !v.wide {
		return ""
	}
	state := "shut"
	if !v.Fence.Enforced {
		state = "none"
	} else if v.Fence.Open {
		state = "open"
	}
	return fmt.Sprintf("fence of %s: %s; dropped packets of addresses that it did not hold: %s\n", v.Node, state, cmp.Or(counts(v.Fence.Dropped), "nothing"))
}

func counts(of map[string]uint64) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(of)) {
		if of[name] > 0 {
			list = append(list, fmt.Sprintf("%s %d", name, of[name]))
		}
	}
	return strings.Join(list, ", ")
}
