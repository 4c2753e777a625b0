package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

func (c *ctl) moveCommand() *cobra.Command {
	var r api.MoveRequest
	cmd := command(c, &cobra.Command{
		Use:   "move GROUP NODE",
		Short: "Move a group to a node",
		Long: `move moves a group to a node, and returns when that node answers for the addresses. The old holder releases them
first, so there is a short interruption, usually a few milliseconds.

The group then stays on that node, even if others have a higher priority, until the node cannot hold it any more, or until
something fails there that did not fail when you moved it, and another node is better. From then on, the group moves by itself
again. With --auto instead of a node, it does so at once.`,
		Example: "  vipctl move web n2\n  vipctl move web --auto",
	}, &r, func(g api.GroupStatus, p paint) string {
		if r.Auto {
			return fmt.Sprintf("%s moves by itself again; at present %s holds it\n", g.Name, cmp.Or(g.Holder, "no node"))
		}
		return moveText(g, p)
	}, &r.Group, &r.Node)
	toNode := cmd.RunE
	cmd.Args = cobra.RangeArgs(1, 2)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.Auto == (len(args) == 2) {
			return usagef("name either a node or --auto")
		}
		return toNode(cmd, args)
	}
	cmd.Flags().BoolVar(&r.Auto, "auto", false, "let the group move by itself again")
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
		Long: `drain moves all groups away from a node. The node gets no groups until vipctl undrain. It stays a member and continues
to vote. drain returns when the node holds nothing.

drain refuses if no other node can hold one of the groups. With --force it continues, and no node then holds that
group.`,
		Example: "  vipctl drain n1 && ssh n1 apt-get upgrade\n  vipctl undrain n1",
	}, &r, func(api.None, paint) string {
		return r.Node + " holds no groups, and gets none until `vipctl undrain " + r.Node + "`\n"
	}, &r.Node)
	cmd.Flags().BoolVar(&r.Force, "force", false, "even if no other node can hold some of the groups")
	return cmd
}

func (c *ctl) undrainCommand() *cobra.Command {
	var r api.DrainRequest
	return command(c, &cobra.Command{
		Use:   "undrain NODE",
		Short: "Allow groups on a node again",
		Long: `undrain allows groups on a node again after vipctl drain. Groups that prefer this node return to it after their
preempt_delay, if they preempt.`,
		Example: "  vipctl undrain n1",
	}, &r, func(api.None, paint) string { return r.Node + " may hold groups again\n" }, &r.Node)
}

func (c *ctl) pauseCommand() *cobra.Command {
	r := api.PauseRequest{On: true}
	cmd := command(c, &cobra.Command{
		Use:   "pause [--reason TEXT] [--for DURATION]",
		Short: "Pause automatic moves, for maintenance",
		Long: `pause stops automatic moves of groups in the whole cluster, until vipctl resume or the end of DURATION. It returns when
the running nodes know of it, and waits two seconds at most for one that hangs.

MEANWHILE, IF A HOLDER FAILS OR STOPS, NO OTHER NODE TAKES OVER ITS GROUPS. No host answers for them until the node
returns, or until you move them. Leases still apply: two nodes never answer for one address.

Commands still work: vipctl move and vipctl drain, also for groups of a failed holder. New groups still get a holder.
So you can restart the daemons one by one; each node's groups are only interrupted during its own restart.

To change the reason or the remaining time, run pause again. vipctl status shows that moves are paused.`,
		Example: "  vipctl pause --reason 'switch replaced' --for 2h\n  vipctl resume",
	}, &r, pauseResultText)
	cmd.Flags().StringVar(&r.Reason, "reason", "", "the reason, shown by status")
	cmd.Flags().DurationVar(&r.For, "for", 0, "resume automatically after this time, such as 2h (default: never)")
	return cmd
}

func (c *ctl) resumeCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "resume",
		Short: "Enable automatic moves again",
		Long: `resume enables automatic moves again after vipctl pause. Groups without a holder get one, and groups that should be on
another node move there. If moves are not paused, resume does nothing.`,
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
	return text + ": if a holder fails, its groups are not taken over"
}
