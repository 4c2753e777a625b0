package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
)

func (c *ctl) recoverCommand() *cobra.Command {
	var r api.RecoverRequest
	cmd := command(c, &cobra.Command{
		Use:   "recover",
		Short: "Rebuild the cluster from this node after a permanent loss of quorum",
		Long: `recover rebuilds the cluster from the local node after a majority of the voters has been lost for
good. If you can bring the lost nodes back with their data, do that instead: no recovery is needed
then, and nothing is lost.

Without --yes, recover changes nothing. It prints which members respond, where their Raft logs end,
and which members would be dropped. Run it on the host with the newest log. On any other host, it
refuses and tells you where to run it. It also refuses if a majority of the voters is running with
intact data.

A cluster of two hosts and a witness needs no recovery after losing one of the three. If it loses
one host and the witness, run recover on the other host and name both with --lost. recover cannot
run on a witness, which lacks the cluster secret. If both hosts are lost, restore one from a backup
of its disk and run recover there; it copies the witness's newer log. Without such a backup, create
a new cluster and use vipctl restore.

With --yes, the local node becomes the only voter of a new generation of the cluster. All other
members must join again (vipctl token here, vipctl join - there). That includes lost nodes that
return, which stop as soon as they reach the new generation.

Name each member that does not respond with --lost, to confirm that it is down and will never run
with its old data again. vipd cannot verify this. If the majority is alive and merely partitioned
from this node, recovery causes split brain until the partition ends.

The groups of lost nodes are taken over after the longest possible lease, which is one minute. If
the nodes have already been down for some time, pass it with --down-for to shorten the wait. A pause
outlasts the recovery and can keep these groups down; end it with vipctl resume.

Changes that the lost majority had committed but not replicated to this node are lost.`,
		Example: `  vipctl recover
  vipctl recover --lost n1 --lost n2
  vipctl recover --lost n1 --lost n2 --down-for 10m --yes`,
	}, &r, recoverText)
	cmd.Flags().StringSliceVar(&r.Lost, "lost", nil,
		"a `NODE` that is down and will never run with its data again; can be repeated")
	cmd.Flags().DurationVar(&r.DownFor, "down-for", 0, "the minimum time for which all lost nodes have been down")
	cmd.Flags().BoolVar(&r.Yes, "yes", false, "execute the recovery")
	return cmd
}

func recoverText(r api.RecoverResult, p paint) string {
	rows := make([]row, len(r.Members))
	for i, m := range r.Members {
		responds := "no"
		log := "-"
		if m.Reachable {
			responds = "yes"
			log = fmt.Sprintf("term %d, entry %d", m.Term, m.Index)
		}
		rows[i].cells = []string{m.Name, m.Role, responds, log, m.Becomes}
	}
	members := table(p, []string{"NAME", "ROLE", "RESPONDS", "LOG ENDS", "BECOMES"}, rows)
	if r.Done {
		return members + "\n" + recoveredText(r, p)
	}
	text := fmt.Sprintf("cluster %s would continue from %s alone. Nothing has been changed.\n\n", r.Cluster, r.Node) + members
	text += fmt.Sprintf("\nIt would serve no group for %v, not even by VRRP (--down-for can reduce that).\n",
		r.Wait.Round(time.Second))
	if r.Paused != nil {
		text += p.warn("Automatic failover is paused, so groups can stay down after the recovery until you run "+
			"`vipctl resume`.") + "\n"
	}
	if len(r.Unconfirmed) > 0 {
		return text + p.warn("These members do not respond. Start them, or confirm that they are lost for good: --lost "+
			strings.Join(r.Unconfirmed, " --lost ")) + "\n"
	}
	return text + "To continue, use --yes. All dropped members must stay down for good.\n"
}

// recoveredText says when a recovered cluster serves its groups, and what the operator has to do next.
func recoveredText(r api.RecoverResult, p paint) string {
	wait := r.Wait.Round(time.Second)
	text := fmt.Sprintf("%s continues alone, as cluster %s. ", r.Node, r.Next)
	if r.Paused == nil {
		text += fmt.Sprintf("It will serve the groups within %v.\n", wait)
	} else {
		text += fmt.Sprintf("It will serve its own groups within %v.\n", wait)
		text += p.warn("Automatic failover is paused, so the other groups can stay down until you run `vipctl resume`.") + "\n"
	}
	return text + "To add nodes, run `vipctl token` here and `vipctl join -` there.\n"
}
