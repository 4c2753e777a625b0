package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
)

func (c *ctl) simulateCommand() *cobra.Command {
	var r api.SimulateRequest
	var fail []string
	var file string
	cmd := &cobra.Command{
		Use:   "simulate [--node-down NODE] [--drain NODE] [--check-fail CHECK@NODE] [-f FILE]",
		Short: "Predict which groups would move after a failure or a change",
		Long: `simulate shows which groups would move, and why, if nodes failed or were drained, if checks failed,
or if another specification were applied. All assumptions apply together; you can repeat the flags.
The simulation uses the cluster's own rules, with the state and health that this host knows. It
continues until no more groups would move, including after a preempt_delay. Nothing is changed.

The simulation does not model the side effects of a failure, such as checks that would then fail on
other nodes.

Without flags it shows the moves that are already pending.`,
		Example: `  vipctl simulate --node-down n1
  vipctl simulate --node-down n1 --check-fail nginx@n2
  vipctl simulate -f new.yaml --drain n3 -o json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, text := range fail {
				check, node, ok := strings.Cut(text, "@")
				if !ok {
					return usagef("--check-fail %q: use CHECK@NODE, such as nginx@n2", text)
				}
				r.ChecksFail = append(r.ChecksFail, api.CheckAt{Check: check, Node: node})
			}
			if file != "" {
				wanted, err := c.readSpec(file)
				if err != nil {
					return err
				}
				r.Spec = &wanted
			}
			return callAndPrint(cmd.Context(), c, r, simulateText)
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&r.NodesDown, "node-down", nil, "assume that this `NODE` has failed")
	flags.StringSliceVar(&r.Drain, "drain", nil, "assume that this `NODE` is drained")
	flags.StringSliceVar(&fail, "check-fail", nil, "assume that a check fails on a node, given as `CHECK@NODE`")
	flags.StringVarP(&file, "file", "f", "", "assume that this specification is applied; - is standard input")
	return cmd
}

func simulateText(r api.SimulateResult, p paint) string {
	var b strings.Builder
	for _, text := range r.Assumed {
		fmt.Fprintln(&b, p.warn("assumed: "+text))
	}
	rows := make([]row, len(r.Groups))
	for i, g := range r.Groups {
		to := g.To
		after := "-"
		if to == "" {
			to = "(none)"
			rows[i].bad = true
		}
		if g.After > 0 {
			after = g.After.String()
		}
		rows[i].cells = []string{g.Group, orDash(g.From), to, after, orDash(g.Reason)}
	}
	if len(rows) > 0 {
		b.WriteString(table(p, []string{"GROUP", "FROM", "TO", "AFTER", "BECAUSE"}, rows))
	}
	fmt.Fprintf(&b, "%d of %d groups would move; nothing was changed\n", len(r.Groups), len(r.Groups)+r.Unchanged)
	return b.String()
}
