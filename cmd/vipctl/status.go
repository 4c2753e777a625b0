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
	"vipd/cluster/condition"
)

func (c *ctl) statusCommand() *cobra.Command {
	var wide, wait bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster, its nodes and its groups",
		Long: `status shows the cluster as the local node sees it. The first line says whether clients are served,
and whether they still would be after a failure. It is followed by the current problems, each with
its code and a remedy, and then by the nodes and the groups. A change can take up to 20 seconds to
show; most show within a second.

STATE of a node:
  alive         it has a lease and can hold groups
  no_lease      its daemon is running, but has no lease
  restarting    it is not responding during a restart-hold
  leaving       it is being removed from the cluster
  stopped       its daemon was shut down
  failed        it no longer reaches a majority of the voters
  unreachable   the local node cannot reach it, and has no quorum to decide whether it has failed

STATE of a group:
  serving       a node has the addresses, other nodes can reach them, and the health checks pass;
                the service itself is tested only by a check with "about: service"
  backup        a VRRP router outside the cluster has the addresses, and the holder is its backup
  unverified    a node has the addresses, but nothing confirms that clients can reach them
  degraded      a node has the addresses, but a health check is failing there
  unreachable   a node has the addresses, but traffic does not reach them
  down          no node has the addresses
  unknown       the local node cannot tell, for example because it has no quorum

NEXT is the node that takes over if the holder fails. SINCE and REASON describe the last assignment
of the group.

The exit code follows the convention of monitoring plugins, so Nagios and Icinga can run status as a
check:
  0  OK        all groups are served, and would be after the failure of any one node
  1  WARNING   no outage is known, but something needs attention
  2  CRITICAL  a group is down, unreachable or degraded, or the local node has no quorum
  3  UNKNOWN   vipd is not running, has just started, is not in a cluster, or cannot tell whether a group is served

--wait is for scripts that restart one host after another. It waits until all nodes are alive and
have run their checks, no promotion is pending and all groups are up, and then exits with 0. It
exits with 1 after --timeout.
After reinstalling a host, run it on that host, because the others do not list it for a moment.

--wide also shows the links of the local node, if it has several to some peer, and the counters of
the fence, the packet filter that drops traffic for virtual IPs that this host does not hold. A few
dropped packets are normal when a group moves.`,
		Example: `  vipctl status
  vipctl status --wait --timeout 2m
  vipctl status -o json | jq -r '.groups[] | select(.state != "serving").name'
  vipctl status -o json | jq -r '.conditions[].code'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := c.status(cmd.Context(), wait)
			if err == nil {
				status.Conditions = withRestartPending(status, version)
				view := statusView{Status: status, paint: paintFor(c.stdout), wide: wide, now: time.Now()}
				err = c.print(status, view.String)
			}
			switch {
			case wait:
				return err
			case err != nil:
				return exitError{pluginExitCode(api.Unknown), err}
			}
			return exitError{code: pluginExitCode(status.Health)}
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until all nodes are ready and all groups are up")
	cmd.Flags().BoolVar(&wide, "wide", false,
		"show all problems, addresses and successors, absolute times, the links and the fence")
	return cmd
}

// withRestartPending returns the conditions of a status, with a note if the daemon is not of the installed version. An old daemon
// cannot say so itself.
func withRestartPending(status api.Status, installed string) condition.List {
	if installed == "dev" || installed == status.Version || status.Conditions.Has(condition.RestartPending, status.Node) {
		return status.Conditions
	}
	detail := fmt.Sprintf("the daemon is %s, and vipctl is %s", status.Version, installed)
	return append(status.Conditions, condition.OfNode(condition.RestartPending, status.Node, detail))
}

// pluginExitCode returns the exit code of a monitoring plugin for a level.
func pluginExitCode(level api.Level) int {
	switch level {
	case api.OK:
		return 0
	case api.Warning:
		return 1
	case api.Critical:
		return 2
	}
	return 3
}

// statusView formats a snapshot as text.
type statusView struct {
	api.Status
	paint paint
	wide  bool
	now   time.Time
}

// maxListed limits the names in a cell, and the conditions with the same code, unless --wide is given.
const maxListed = 3

// limit returns maxListed, or 0 for no limit.
func (v statusView) limit() int {
	if v.wide {
		return 0
	}
	return maxListed
}

func (v statusView) String() string {
	sections := []string{v.header(), v.conditions(v.Conditions), v.nodes(), v.groups(), v.links(), v.fence()}
	return strings.Join(slices.DeleteFunc(sections, func(section string) bool { return section == "" }), "\n")
}

func (v statusView) header() string {
	var b strings.Builder
	verdict := strings.ToUpper(string(v.Health)) + ": " + v.Summary
	switch v.Health {
	case api.OK:
		fmt.Fprintln(&b, v.paint.head(verdict))
	case api.Critical:
		fmt.Fprintln(&b, v.paint.bad(verdict))
	default:
		fmt.Fprintln(&b, v.paint.warn(verdict))
	}
	if v.Cluster != "" {
		fmt.Fprintf(&b, "cluster %s, leader %s", v.Cluster, cmp.Or(v.Leader, "unknown"))
		if v.Profile != nil {
			b.WriteString(", profile " + profileText(*v.Profile))
		}
		if v.Commands != nil && v.wide {
			fmt.Fprintf(&b, ", command version %d (%s supports %d)",
				v.Commands.Version, v.Node, v.Commands.MaxCommandVersion)
		}
		b.WriteString("\n")
	}
	if v.Secret != nil && v.Secret.Rotation != nil {
		fmt.Fprintln(&b, rotationText(*v.Secret.Rotation))
	}
	return b.String()
}

// conditions formats a sorted list of conditions. Consecutive conditions with the same remedy share it.
func (v statusView) conditions(all condition.List) string {
	var b strings.Builder
	for len(all) > 0 {
		sameCode := 1
		for sameCode < len(all) && all[sameCode].Code == all[0].Code {
			sameCode++
		}
		shown := all[:sameCode]
		if limit := v.limit(); limit > 0 && sameCode > limit+1 {
			shown = all[:limit]
		}
		for i, c := range shown {
			fmt.Fprintln(&b, v.condition(c))
			for _, consequence := range c.Consequences {
				fmt.Fprintf(&b, "  - %s.\n", consequence.Message())
			}
			if i == len(shown)-1 || shown[i+1].Remedy() != c.Remedy() {
				fmt.Fprintln(&b, "    "+c.Remedy())
			}
		}
		if omitted := sameCode - len(shown); omitted > 0 {
			fmt.Fprintf(&b, "- %d more with the code %s; `vipctl status --wide` shows all.\n", omitted, all[0].Code)
		}
		all = all[sameCode:]
	}
	return b.String()
}

func (v statusView) condition(c condition.Condition) string {
	age := "for " + ago(c.Since, v.now)
	if v.wide {
		age = "since " + c.Since.Format(time.RFC3339)
	}
	line := fmt.Sprintf("- %s. [%s, %s]", c.Message(), c.Code, age)
	switch c.Severity {
	case condition.Critical:
		return v.paint.bad(line)
	case condition.Warning:
		return v.paint.warn(line)
	}
	return line
}

func (v statusView) nodes() string {
	if len(v.Nodes) == 0 {
		return ""
	}
	rows := make([]row, len(v.Nodes))
	for i, n := range v.Nodes {
		leader := "-"
		if n.Leader {
			leader = "yes"
		}
		rows[i] = row{
			cells: []string{
				n.Name, n.Role, string(n.State), leader, n.Address, orDash(n.Version), list(n.Groups, v.limit()),
			},
			bad: n.State == api.Failed || n.State == api.NoLease || n.State == api.Unreachable,
		}
		if n.Role == "witness" && n.State == api.Alive && n.RoundTrip != 0 {
			rows[i].notes = []string{fmt.Sprintf("round trip %v", n.RoundTrip)}
		}
	}
	slices.SortStableFunc(rows, byName)
	return table(v.paint, []string{"NAME", "ROLE", "STATE", "LEADER", "ADDRESS", "VERSION", "GROUPS"}, rows)
}

// links lists the local node's links with --wide. A dead one is among the conditions anyway.
func (v statusView) links() string {
	if !v.wide || len(v.Links) == 0 {
		return ""
	}
	rows := make([]row, len(v.Links))
	for i, l := range v.Links {
		rows[i] = row{cells: []string{l.Peer, l.State(), orDash(l.Interface), l.Local, l.Remote, l.Carries()}, bad: !l.Up}
	}
	return table(v.paint, []string{"LINK TO", "STATE", "INTERFACE", "LOCAL", "REMOTE", "CARRIES"}, rows)
}

func (v statusView) groups() string {
	if len(v.Groups) == 0 {
		return ""
	}
	rows := make([]row, len(v.Groups))
	for i, g := range v.Groups {
		rows[i] = v.group(g)
	}
	slices.SortStableFunc(rows, byName)
	return table(v.paint, []string{"NAME", "STATE", "HOLDER", "NEXT", "SINCE", "ADDRESSES", "REASON"}, rows)
}

func (v statusView) group(g api.GroupStatus) row {
	since := ago(g.Since, v.now)
	next := g.Next[:min(len(g.Next), 1)]
	if v.wide {
		next = g.Next
		if !g.Since.IsZero() {
			since = g.Since.Format(time.RFC3339)
		}
	}
	reason := g.Reason
	if g.Holder != "" && g.Holder != g.Assigned { // The log does not say yet since when, or why, that node has the group.
		since, reason = "-", ""
	}
	r := row{
		cells: []string{g.Name, string(g.State), orDash(g.Holder), list(next, 0), since, list(g.Addresses, v.limit()), orDash(reason)},
		bad:   !g.State.Up(),
	}
	if g.Assigned != "" && g.Assigned != g.Holder {
		r.notes = append(r.notes, "last assigned to "+g.Assigned)
	}
	for _, n := range g.Nodes {
		if n.Adjusted != "" {
			r.notes = append(r.notes, fmt.Sprintf("%s: priority %d (%s)", n.Node, n.Priority, n.Adjusted))
		}
		if n.Damped != "" {
			r.notes = append(r.notes, v.paint.warn(n.Node+": "+n.Damped))
		}
	}
	if g.Preferred != "" {
		r.notes = append(r.notes, pinnedText(g))
	}
	if g.VRRP != nil {
		r.notes = append(r.notes, vrrpText(*g.VRRP))
	}
	return r
}

// pinnedText says why the preferred node does not take a group.
func pinnedText(g api.GroupStatus) string {
	return fmt.Sprintf("Pinned to %s by `vipctl move`. Run `vipctl move %s --auto` to return it to %s.",
		g.Assigned, g.Name, g.Preferred)
}

func vrrpText(r api.VRRPStatus) string {
	text := fmt.Sprintf("vrrp %d on %s: ", r.RouterID, r.Interface)
	switch {
	case r.State == "":
		text += "not running"
	case r.State == "BACKUP" && r.Master != "":
		text += "BACKUP; the master is " + r.Master
	default:
		text += r.State
	}
	if r.Fallback {
		text += ", without quorum, so other nodes may hold it too"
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

func (v statusView) fence() string {
	if v.Fence == nil || !v.wide {
		return ""
	}
	state := "closed"
	if !v.Fence.Enforced {
		state = "none"
	} else if v.Fence.Open {
		state = "open"
	}
	return fmt.Sprintf("fence of %s: %s; dropped packets: %s\n", v.Node, state, cmp.Or(counts(v.Fence.Dropped), "none"))
}

// counts formats the counters that are not zero.
func counts(counters map[string]uint64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counters)) {
		if counters[name] > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", name, counters[name]))
		}
	}
	return strings.Join(parts, ", ")
}

// byName orders rows by their first cell. A trailing number counts by its value, so that site2 precedes site10.
func byName(a, b row) int {
	const digits = "0123456789"
	x, y := a.cells[0], b.cells[0]
	return cmp.Or(
		cmp.Compare(strings.TrimRight(x, digits), strings.TrimRight(y, digits)),
		cmp.Compare(len(x), len(y)),
		cmp.Compare(x, y),
	)
}
