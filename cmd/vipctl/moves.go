package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func (c *ctl) moveCommand() *cobra.Command {
	var r api.MoveRequest
	cmd := command(c, &cobra.Command{
		Use:   "move GROUP NODE",
		Short: "Move a group to a node",
		Long: `move moves a group to a node, and returns when that node is serving it. The old holder releases the
addresses first, which usually interrupts the service for a few milliseconds.

The group is then pinned to that node, even if other nodes have a higher priority. The pin ends when
the node can no longer hold the group, or when a new fault appears there and another node is better.
To remove the pin yourself, pass --auto instead of a node.`,
		Example: "  vipctl move web n2\n  vipctl move web --auto",
	}, &r, func(g api.GroupStatus, p paint) string {
		if r.Auto {
			return fmt.Sprintf("%s is no longer pinned; %s holds it\n", g.Name, cmp.Or(g.Holder, "no node"))
		}
		return moveText(g, p)
	}, &r.Group, &r.Node)
	toNode := cmd.RunE
	cmd.Args = cobra.RangeArgs(1, 2)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.Auto == (len(args) == 2) {
			return usagef("pass either a node or --auto")
		}
		return toNode(cmd, args)
	}
	cmd.Flags().BoolVar(&r.Auto, "auto", false, "return the group to automatic placement")
	return cmd
}

func moveText(g api.GroupStatus, _ paint) string {
	switch {
	case g.Assigned == "":
		return fmt.Sprintf("no node holds %s: %s\n", g.Name, g.Reason)
	case !g.Settled():
		return fmt.Sprintf("%s is moving to %s\n", g.Name, g.Assigned)
	}
	return fmt.Sprintf("%s holds %s: %s\n", g.Holder, g.Name, g.Reason)
}

func (c *ctl) drainCommand() *cobra.Command {
	r := api.DrainRequest{On: true}
	cmd := command(c, &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all groups away from a node, for maintenance",
		Long: `drain moves all groups off a node, and returns when other nodes serve them. It fails if one of them
is down then. The node gets no groups until vipctl undrain. It remains a member and keeps voting.

drain refuses if a group would be down once you stop the node: because no other node is eligible,
reachable and passing its checks, or because the other voters would have no quorum. --force drains
the node anyway, and only warns of the groups that are down.`,
		Example: "  vipctl drain n1 && ssh n1 apt-get upgrade\n  vipctl undrain n1",
	}, &r, func(api.None, paint) string {
		if r.DryRun {
			return r.Node + " can be stopped without an outage\n"
		}
		return r.Node + " holds no groups, and gets none until `vipctl undrain " + r.Node + "`\n"
	}, &r.Node)
	cmd.Flags().BoolVar(&r.Force, "force", false, "drain even if a group would be down without the node")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only test whether the node can be stopped without an outage")
	return cmd
}

func (c *ctl) undrainCommand() *cobra.Command {
	var r api.DrainRequest
	return command(c, &cobra.Command{
		Use:   "undrain NODE",
		Short: "Allow groups on a node again",
		Long: `undrain allows groups on a node again after vipctl drain. A group with preempt moves back after its
preempt_delay if this node has the highest priority.`,
		Example: "  vipctl undrain n1",
	}, &r, func(api.None, paint) string { return r.Node + " may hold groups again\n" }, &r.Node)
}

func (c *ctl) readmitCommand() *cobra.Command {
	var r api.ReadmitRequest
	return command(c, &cobra.Command{
		Use:   "readmit GROUP NODE",
		Short: "Let a stale host hold a group again",
		Long: `A former holder of a group with failback: manual is stale from the moment that another host begins
to take the group. readmit ends that. Run it only after you have brought the host's data up to date,
because the group may move there at any time afterwards.`,
		Example: "  vipctl readmit db n1",
	}, &r, func(api.GroupStatus, paint) string { return r.Node + " may hold " + r.Group + " again\n" }, &r.Group, &r.Node)
}

func (c *ctl) pauseCommand() *cobra.Command {
	r := api.PauseRequest{On: true}
	cmd := command(c, &cobra.Command{
		Use:   "pause [--reason TEXT] [--for DURATION]",
		Short: "Pause automatic moves, for maintenance",
		Long: `pause stops all automatic moves, including failover, until vipctl resume or until DURATION has
passed. It returns when the running nodes know about the pause, and waits at most two seconds for a
node that hangs.

WHILE THE CLUSTER IS PAUSED, NO NODE TAKES OVER FROM A HOLDER THAT FAILS. Its groups stay down until
it returns or you move them. A holder that is stopped or rebooted cleanly still hands them over.

vipctl move and vipctl drain keep working, also for the groups of a failed holder, and new groups
still get a holder.

Running pause again replaces both the reason and the duration. Without --for, the new pause lasts
until vipctl resume.`,
		Example: "  vipctl pause --reason 'switch replaced' --for 2h\n  vipctl resume",
	}, &r, pauseResultText)
	cmd.Flags().StringVar(&r.Reason, "reason", "", "the reason, shown by status")
	cmd.Flags().DurationVar(&r.For, "for", 0, "resume automatically after this time, such as 2h (default: never)")
	return cmd
}

func (c *ctl) resumeCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "resume",
		Short: "Resume automatic moves",
		Long: `resume enables automatic moves again after vipctl pause. Groups without a holder get one, and groups
that should be on another node move there. If moves are not paused, resume does nothing.`,
		Example: "  vipctl resume",
	}, &api.PauseRequest{}, pauseResultText)
}

func pauseResultText(r api.PauseResult, _ paint) string {
	if r.Paused == nil {
		return "automatic moves are enabled\n"
	}
	return pauseText(*r.Paused) + "\n"
}

func pauseText(p state.Pause) string {
	end := "until `vipctl resume`"
	if !p.Until.IsZero() {
		end = "until " + p.Until.Format(time.RFC3339)
	}
	text := fmt.Sprintf("automatic moves have been paused since %s, %s", p.Since.Format(time.RFC3339), end)
	if p.Reason != "" {
		text += " (" + strings.TrimSpace(p.Reason) + ")"
	}
	return text + ": if a holder fails, no node takes over"
}
