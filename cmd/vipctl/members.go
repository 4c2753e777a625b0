package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func (c *ctl) removeCommand() *cobra.Command {
	var r api.RemoveRequest
	cmd := command(c, &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a failed node from the cluster",
		Long: `remove removes a failed member from the cluster, so that it no longer counts as a voter. Run it on
any other member. If the node is alive, run vipctl leave on it instead.

remove refuses if the node is alive, or if a group would not be served afterwards; --force overrides
both. It always refuses if the remaining voters would have no quorum.

During a pause, the groups of a failed holder are already down, and remove does not bring them back.
Use vipctl move or vipctl resume for that.

The host can join again with a token. If a host was reinstalled, remove its old node before it joins
under the same name.

remove does not lock the host out: it keeps the cluster secret, or a witness's gossip key. If the
host is lost or may be compromised, use vipctl evict.`,
		Example: "  vipctl remove n3\n  vipctl remove n3 --force",
	}, &r, removeText, &r.Node)
	cmd.Flags().BoolVar(&r.Force, "force", false, "remove the node even if it is alive or a group would be down")
	return cmd
}

func removeText(r api.MemberResult, _ paint) string {
	if r.Already {
		return fmt.Sprintf("%s is not a member\n", r.Node)
	}
	keys := "the cluster secret, and can use it to join again"
	if r.Role == string(state.Witness) {
		keys = "the gossip key, which derives from the cluster secret"
	}
	return fmt.Sprintf("removed %[1]s from the cluster; %[2]s\n"+
		"%[1]s still has %[3]s. If it is lost or may be compromised, run `vipctl evict %[1]s`.\n",
		r.Node, votersText(r.Voters), keys)
}

// votersText lists the voters, and says how many of them can fail.
func votersText(voters []string) string {
	text := "voters: " + strings.Join(voters, ", ")
	switch n := len(voters); n {
	case 1:
		return text + "; the cluster tolerates no failure"
	case 2:
		return text + ". If either fails, the other loses its quorum too.\n" +
			"Add a witness: run `vipctl witness`, then run the command that it prints on a third machine"
	default:
		return fmt.Sprintf("%s; the cluster survives the loss of %d", text, (n-1)/2)
	}
}

func (c *ctl) roleCommand() *cobra.Command {
	var r api.RoleRequest
	return command(c, &cobra.Command{
		Use:   "role NODE voter|learner|witness|auto",
		Short: "Set whether a node votes, and whether it may hold addresses",
		Long: `role sets the role of a member:

  voter     it always votes; if it fails, no other member replaces it
  learner   it can hold addresses, and does not vote unless no other host can
  witness   it votes, but never holds addresses
  auto      the cluster decides; see vipctl voters

A host that gets the role witness keeps the cluster secret, and with it full control of the cluster.
To add a witness that never has the secret, use vipctl witness.

role returns when the change is complete. Only one voter changes at a time, and groups stay on their
nodes.`,
		Example: "  vipctl role n3 witness\n  vipctl role n4 auto",
	}, &r, roleText, &r.Node, &r.Role)
}

func roleText(r api.MemberResult, _ paint) string {
	return fmt.Sprintf("%s is a %s; %s\n", r.Node, r.Role, votersText(r.Voters))
}

func (c *ctl) votersCommand() *cobra.Command {
	var after time.Duration
	cmd := &cobra.Command{
		Use:   "voters [1|3|5|auto]",
		Short: "Show the voters, or change their number",
		Long: `voters shows which members vote, and can change their number. The default, auto, is the largest odd
number up to five, or two in a cluster of two.

The cluster maintains this number by promoting learners that are alive and have caught up, and by
demoting surplus voters. If a voter has been down for the time set with --replace-after, a learner
replaces it, and it is a learner when it returns. Without a replacement, a failed voter keeps its
vote, so that failures never shrink the quorum.

Roles take precedence: a node with the role voter or witness always votes, and is never replaced.
Hosts vote beside the witnesses, even if that exceeds the number.`,
		Example: "  vipctl voters\n  vipctl voters 3\n  vipctl voters --replace-after 30s",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var r api.VotersRequest
			if cmd.Flags().Changed("replace-after") {
				r.ReplaceAfter = &after
			}
			if len(args) == 1 {
				limit, err := strconv.Atoi(args[0])
				if err != nil && args[0] != "auto" {
					return usagef("%q is not a number of voters: use 1, 3, 5 or auto", args[0])
				}
				r.Limit = &limit // auto: 0
			}
			return callAndPrint(cmd.Context(), c, r, func(r api.VotersResult, _ paint) string {
				return votersText(r.Voters) + "\n"
			})
		},
	}
	cmd.Flags().DurationVar(&after, "replace-after", state.DefaultReplaceAfter,
		"how long a voter must be down before a learner replaces it")
	return cmd
}
