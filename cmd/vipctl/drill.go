package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

func (c *ctl) drillCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "drill GROUP",
		Short: "Rehearse a failover on the live cluster",
		Long: `drill makes the holder of a group stop renewing its lease for a few seconds, which causes a real failover. It
first says what will happen and asks for confirmation. Afterwards it reports which node took over, how long the
addresses were down, whether other nodes can reach them, and whether the hooks succeeded. It tests the service only
if the group has a check with "about: service".

Clients notice a drill: open connections break. One lease covers everything that a node holds, so all of the holder's
groups fail over. As in a partition, the holder's services are killed, and its release scripts run late.

drill refuses to start if the cluster would not survive the failure of the holder, or if the node that is next in line
has just failed to serve the group. It only warns of a service that fails its check on that node's loopback address,
because it may listen on the virtual IP alone.

Once a drill has started, it ends by itself, even if vipctl is interrupted. vipctl events marks the failover as a drill,
and it does not count as flapping. Afterwards a group returns to its old holder only if it preempts.

The exit code is 0 if the drill passed, and 1 if it failed or was refused.`,
		Example:           "  vipctl drill web\n  vipctl drill web --dry-run\n  vipctl drill web --yes -o json",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: c.complete("GROUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			plan, err := call(ctx, c, api.DrillPlanRequest{Group: args[0]})
			if err != nil {
				return err
			}
			if dryRun {
				return c.print(plan, func() string { return drillPlanText(plan, paintFor(c.stdout)) })
			}
			fmt.Fprintln(c.stderr, drillPlanText(plan, paintFor(c.stderr)))
			if !yes && !c.confirm(ctx, c.stdin, "Start the drill?") {
				return errors.New("the drill was not started; answer yes, or pass --yes")
			}
			if !cmd.Flags().Changed("timeout") {
				c.timeout += plan.Timeout
			}
			return c.drill(ctx, api.DrillRequest{Group: args[0], Node: plan.Node})
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would happen")
	return cmd
}

func (c *ctl) drill(ctx context.Context, r api.DrillRequest) error {
	result, err := call(ctx, c, r)
	if err != nil {
		if ctx.Err() != nil {
			return errors.New("interrupted; the drill ends by itself, and `vipctl events` shows its outcome")
		}
		return err
	}
	if err := c.print(result, func() string { return drillResultText(result, paintFor(c.stdout)) }); err != nil {
		return err
	}
	if !result.Passed {
		return exitError{code: exitRefused}
	}
	return nil
}

func drillPlanText(plan api.DrillPlan, p paint) string {
	rows := make([]row, len(plan.Groups))
	for i, g := range plan.Groups {
		afterwards := "stays on " + g.Successor
		switch {
		case g.Returns:
			afterwards = "moves back to " + plan.Node
		case g.Afterwards != "" && g.Afterwards != g.Successor:
			afterwards = "moves on to " + g.Afterwards
		}
		if g.Pinned {
			afterwards += ", no longer pinned"
		}
		if g.LeavesStale {
			afterwards += ", and " + plan.Node + " is stale"
		}
		rows[i].cells = []string{g.Name, g.Successor, list(g.Hooks, 0), afterwards}
	}
	moves := table(p, []string{"GROUP", "NEXT IN LINE", "HOOKS", "AFTERWARDS"}, rows)
	if len(plan.OtherMoves) > 0 {
		moves += "\nOther groups will move as a result:\n"
	}
	for _, move := range plan.OtherMoves {
		moves += fmt.Sprintf("  %s from %s to %s (%s)\n",
			move.Group, cmp.Or(move.From, "no node"), cmp.Or(move.To, "no node"), move.Reason)
	}
	text := fmt.Sprintf("%s will stop renewing its lease for %v, so everything that it holds will fail over:\n\n%s\n"+
		"Expect about %s of downtime, plus the time that prepare and attach scripts take. Open connections will break.\n",
		plan.Node, plan.Duration, moves, state.BriefDuration(plan.Downtime.Round(10*time.Millisecond)))
	if plan.Risk != "" {
		text += p.warn("warning: status expects that "+plan.Risk+".") + "\n" +
			"Go on only if that service runs and merely does not listen on loopback. Otherwise clients fail for some seconds.\n"
	}
	return text
}

func drillResultText(r api.DrillResult, p paint) string {
	verdict := p.head("The drill passed.")
	if !r.Passed {
		verdict = p.bad("The drill failed.")
	}
	view := statusView{paint: p, now: time.Now()}
	sections := []string{verdict + "\n", failoverTable(r, p), hookTable(r, p), view.conditions(r.Conditions), drillNotes(r)}
	return strings.Join(slices.DeleteFunc(sections, func(section string) bool { return section == "" }), "\n")
}

func failoverTable(r api.DrillResult, p paint) string {
	rows := make([]row, len(r.Groups))
	for i, g := range r.Groups {
		outcome := g.Holder + " took over from " + r.Plan.Node
		downtime := "unknown"
		if g.Downtime > 0 {
			downtime = "at most " + state.BriefDuration(g.Downtime)
		}
		switch g.Holder {
		case "":
			outcome = "no node is serving it"
			downtime = "continues"
		case r.Plan.Node:
			outcome = "no other node could serve it, so it is back on " + g.Holder
		}
		rows[i] = row{cells: []string{g.Name, downtime, outcome}, bad: g.Holder == "" || g.Holder == r.Plan.Node}
	}
	return table(p, []string{"GROUP", "DOWNTIME", "OUTCOME"}, rows)
}

func hookTable(r api.DrillResult, p paint) string {
	if len(r.Hooks) == 0 {
		return ""
	}
	rows := make([]row, len(r.Hooks))
	for i, run := range r.Hooks {
		result := "still running"
		if run.Result != api.HookRunning {
			result = fmt.Sprintf("%s after %s", run.Result, state.BriefDuration(run.Took))
		}
		rows[i] = row{
			cells: []string{run.Group, run.Node, run.Hook, run.Script, result},
			bad:   run.Result != api.HookSucceeded,
		}
		if run.Error != "" {
			rows[i].notes = []string{run.Error}
		}
	}
	return table(p, []string{"GROUP", "NODE", "HOOK", "SCRIPT", "RESULT"}, rows)
}

// testedNotes says for which groups the drill has tested the service, and from where.
func testedNotes(groups []api.DrillFailover) (notes []string) {
	var untested, onHolder, fromClients []string
	for _, g := range groups {
		switch {
		case len(g.ServiceChecks) == 0:
			untested = append(untested, g.Name)
		case len(g.Clients) == 0:
			onHolder = append(onHolder, g.Name)
		default:
			fromClients = append(fromClients, g.Name)
		}
	}
	for _, row := range []struct {
		groups []string
		format string
	}{
		{fromClients, "The service of %s works on the new holder, and from another host."},
		{onHolder, "The service of %s was tested only on the new holder itself, not from another host."},
		{untested, "Only the address of %s was tested, not the service. A check with `about: service` would test that."},
	} {
		if len(row.groups) > 0 {
			notes = append(notes, fmt.Sprintf(row.format, condition.Enumerate(row.groups)))
		}
	}
	return notes
}

// drillNotes says what the tables do not show, and how to undo the drill.
func drillNotes(r api.DrillResult) string {
	var b strings.Builder
	if len(r.Unreported) > 0 {
		fmt.Fprintf(&b, "The hooks of %s are missing, because the request for them failed.\n", condition.Enumerate(r.Unreported))
	}
	if !r.Passed {
		return b.String()
	}
	for _, note := range testedNotes(r.Groups) {
		fmt.Fprintln(&b, note)
	}
	fmt.Fprintf(&b, "%s served until its lease ran out. A power failure would add up to %s of downtime.\n",
		r.Plan.Node, state.BriefDuration(r.Plan.CrashDowntime-r.Plan.Downtime))
	for _, g := range r.Plan.Groups {
		if g.LeavesStale {
			fmt.Fprintf(&b, "%[1]s is now stale for %[2]s. Bring its data up to date, and run `vipctl readmit %[2]s %[1]s`.\n", r.Plan.Node, g.Name)
		}
	}
	if i := slices.IndexFunc(r.Plan.Groups, func(g api.PlannedFailover) bool { return !g.Returns }); i >= 0 {
		fmt.Fprintf(&b, "To move a group back, run for example `vipctl move %s %s`.\n", r.Plan.Groups[i].Name, r.Plan.Node)
	}
	return b.String()
}
