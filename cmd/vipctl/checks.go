package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
)

func (c *ctl) checksCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "checks",
		Short: "Show the results of all checks on each node",
		Long: `checks shows the result of each health check on every node that may hold a group that uses it. STATE
is one of:
  ok, failing   the result of the check
  waiting       there is no result yet; the node keeps its groups, but gets no new ones
  broken        a file check cannot use its file, which then counts as 0
  other role    the node is healthy, but lacks the role that a check with "about: role" looks for
  unknown       the node is not reporting

A check with "about: service" counts only on the holder, and has three more states:
  starting      it has not passed yet, and its start_period is not over
  as client     the node tests the holder's service through the virtual IP, which moves nothing
  idle          the node has nothing to test

GROUPS lists the groups that use the check, each with its weight. A negative weight lowers the
node's priority while the check fails, and a positive one raises it while the check passes. With
weight 0, a node on which the check fails cannot hold the group. "reversed" inverts the sign of the
weight; with 0, it excludes the nodes on which the check passes. RESULT is the first line of the
last run's output.`,
		Example: `  vipctl checks
  vipctl checks -o json | jq -r '.checks[] | .name as $c | .nodes[] | select(.state == "failing") | "\($c) \(.node)"'`,
	}, &api.ChecksRequest{}, checksText)
}

func checksText(list api.CheckList, p paint) string {
	if len(list.Checks) == 0 {
		return "There are no checks. Add them under `checks:` in the specification for `vipctl apply`.\n"
	}
	var rows []row
	for _, c := range list.Checks {
		groups := groupsText(c.Groups)
		if len(c.Nodes) == 0 {
			rows = append(rows, row{
				cells: []string{c.Name, "-", "-", "-", groups, "no node runs it, because no group uses it"},
			})
		}
		for _, n := range c.Nodes {
			rows = append(rows, row{
				cells: []string{c.Name, n.Node, n.Describe(), ago(n.Since, time.Now()), groups, orDash(n.Text)},
				bad:   n.IsFault(),
			})
		}
	}
	return table(p, []string{"NAME", "NODE", "STATE", "SINCE", "GROUPS", "RESULT"}, rows)
}

func groupsText(uses []api.CheckUse) string {
	var groups []string
	for _, u := range uses {
		reverse := ""
		if u.Reverse {
			reverse = " reversed"
		}
		groups = append(groups, fmt.Sprintf("%s(%d%s)", u.Group, u.Weight, reverse))
	}
	if len(groups) == 0 {
		return "-"
	}
	return strings.Join(groups, ",")
}
