package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
)

func (c *ctl) reloadCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "reload",
		Short: "Make this host's vipd read its node file again",
		Long: `reload makes the daemon read its node file again, like systemctl reload vipd and SIGHUP, and prints
the changes. Changes to bonds, labels, log.level, script_dirs, script_user and services take effect at once.
Other keys require a restart of the daemon. To restart without a failover, run:

  vipctl restart-hold 20s && systemctl restart vipd

If the file contains an error, nothing changes, and the exit code is 1. If a change of the bonds
disconnects this node from its cluster, it is undone after 30s, as with vipctl bond apply. Then the
other changes do not take effect either.`,
		Example: "  vipctl reload",
	}, &api.ReloadRequest{}, reloadText)
}

func reloadText(r api.Reloaded, _ paint) string {
	if len(r.Changes) == 0 {
		return fmt.Sprintf("nothing changed in %s\n", r.File)
	}
	var b strings.Builder
	restart := false
	for _, change := range r.Changes {
		outcome := "applied"
		if !change.Live {
			outcome = "requires a restart"
			restart = true
		}
		fmt.Fprintf(&b, "%s: %s → %s (%s)\n", change.Key, orDash(change.Before), orDash(change.After), outcome)
		if change.Note != "" {
			fmt.Fprintf(&b, "  %s\n", change.Note)
		}
	}
	if restart {
		b.WriteString("to restart without a failover: vipctl restart-hold 20s && systemctl restart vipd\n")
	}
	return b.String()
}

// handOverCommand is hidden, because only vipd-handover.service runs it.
func (c *ctl) handOverCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "hand-over",
		Short: "Release this host's groups before it shuts down",
		Long: `hand-over releases the local node's groups. The node keeps voting, and holds no group until its
daemon is restarted. systemd runs this command at shutdown. For maintenance, use vipctl drain.`,
		Example: "  vipctl hand-over",
		Hidden:  true,
	}, &api.HandOverRequest{}, func(api.None, paint) string { return "this node holds no groups\n" })
}

func (c *ctl) restartHoldCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "restart-hold DURATION",
		Short: "Allow a restart of this host's vipd without a failover",
		Long: `restart-hold extends the local node's lease to DURATION, once, so that you can restart vipd without
a failover. The kernel keeps serving the node's addresses in the meantime, and the restarted daemon
takes them over. The command returns when a quorum has granted the extension, and prints how long
the restart may take. That is slightly less than DURATION, because the kernel's clock may run slow.

Until DURATION has passed, no other node takes over, even if this host crashes. Keep DURATION
short: 10s to 20s is usually enough, and the maximum is 1m. If you do not restart the daemon, the
normal lease applies again afterwards.

If the daemon returns too late, or the host reboots, it starts normally.

restart-hold is refused on a witness, on a node with fence: none, and on a node that runs a VRRP
router, for a group with a vrrp section or with on_quorum_loss: vrrp. On such a node, restart vipd
without a hold. The daemon hands its groups over before it stops.`,
		Example: "  vipctl restart-hold 20s && systemctl restart vipd",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := time.ParseDuration(args[0])
			if err != nil {
				return usagef("%q is not a duration such as 20s", args[0])
			}
			return callAndPrint(cmd.Context(), c, api.RestartHoldRequest{Duration: d}, restartHoldText)
		},
	}
}

func restartHoldText(r api.RestartHoldResult, _ paint) string {
	left := r.Left.Round(100 * time.Millisecond)
	if len(r.Groups) == 0 {
		return fmt.Sprintf("restart vipd within %v; this node holds no groups\n", left)
	}
	return fmt.Sprintf("restart vipd within %v to keep %s\n", left, strings.Join(r.Groups, ", "))
}
