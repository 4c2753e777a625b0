package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func (c *ctl) rollbackCommand() *cobra.Command {
	var r api.RollbackRequest
	var list bool
	cmd := &cobra.Command{
		Use:   "rollback [REVISION]",
		Short: "Return to an earlier specification",
		Long: fmt.Sprintf(`rollback applies the previous specification again, or the one with the given revision, and prints the
differences. It makes the same checks as apply, and needs a confirmation or --prune to remove a served
address. The profile and the members stay as they are.

A rollback is a change like any other: it gets a new revision, and a second rollback undoes it. To go
further back, choose a revision from --list.

The cluster keeps the last %d specifications. It always keeps the previous one, and older ones up to a
total of %d MiB. rollback uses only specifications that a host has signed.`, state.MaxRevisions, state.MaxRevisionBytes>>20),
		Example: `  vipctl rollback --dry-run
  vipctl rollback
  vipctl rollback --list
  vipctl rollback 42`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if list && len(args) > 0 {
				return usagef("--list takes no revision; to see what a rollback would change, use --dry-run")
			}
			if list {
				return callAndPrint(cmd.Context(), c, api.RevisionsRequest{}, revisionsText)
			}
			if len(args) > 0 {
				var err error
				if r.To, err = strconv.ParseUint(args[0], 10, 64); err != nil || r.To == 0 {
					return usagef("%q is not a revision; `vipctl rollback --list` shows them", args[0])
				}
			}
			result, err := callToChange(cmd.Context(), c, &r, &r.Prune, &r.Revision, "")
			if err != nil {
				return err
			}
			return c.print(result, func() string {
				return fmt.Sprintf("back to revision %d\n", result.To) + applyText(result.ApplyResult, paintFor(c.stdout))
			})
		},
	}
	cmd.Flags().BoolVar(&list, "list", false, "list the earlier specifications, and the change that replaced each")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print what would change")
	cmd.Flags().BoolVar(&r.Force, "force", false, forceUsage)
	pruneFlag(cmd, &r.Prune)
	return cmd
}

func revisionsText(list api.RevisionList, p paint) string {
	if len(list.Revisions) == 0 {
		return "the cluster has no earlier specification\n"
	}
	var rows []row
	for _, r := range list.Revisions {
		replaced := r.ReplacedAt.Local().Format(time.DateTime)
		rows = append(rows, row{cells: []string{fmt.Sprint(r.Revision), replaced, r.ReplacedBy, r.Change}})
	}
	titles := []string{"REVISION", "REPLACED", "BY", "WITH THE CHANGE"}
	return table(p, titles, rows) + fmt.Sprintf("\nThe current revision is %d.\n", list.Current)
}
