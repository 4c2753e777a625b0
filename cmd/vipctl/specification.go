package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/spec"
)

func (c *ctl) applyCommand() *cobra.Command {
	return c.applyFile(&cobra.Command{
		Use:   "apply -f FILE",
		Short: "Set the cluster's specification",
		Long: `apply replaces the cluster's specification with the contents of a file. Groups and checks that are
not in the file are removed. apply prints the differences, and returns when every group has a holder
and all running nodes have applied the change. It waits at most two seconds for a node that hangs.
To change only some groups, see vipctl group. To undo a change, see vipctl rollback.

A change that removes a served address needs a confirmation. apply asks for it on a terminal, and
otherwise refuses the change unless --prune or --force is given.

vipctl get prints the specification with a revision line. If the file has that line and the
specification has changed since, apply rejects the file, so that two people do not overwrite each
other's changes. A file without the line, for example from version control, is always applied.

Before it changes anything, and also with --dry-run, apply checks the new and changed groups against
the hosts. It refuses:
  - a group that no node could hold, because of a mistyped interface or, if it is served now, a failing new check
  - a new IPv4 address outside the subnets of its interface, or an address with a shorter prefix than its subnet
  - a new address that is a node's gateway, or that a host outside the cluster is using
  - a script that one of the group's nodes could not run
  - removing or renumbering a virtual router while a VRRP router outside the cluster is its master
--force skips these checks and ignores the revision. Nodes that do not respond are listed and skipped.

The file is YAML, in the format that vipctl get prints:

  groups:
  - name: web
    interface: eth0
    addresses: [192.0.2.10/24]
    priorities: {n1: 110, n2: 100}
    checks: [nginx]
  checks:
  - {name: nginx, http: "http://127.0.0.1/"}

man vipd-spec explains every key.

If the file has an error, apply prints its line, changes nothing, and exits with 1.`,
		Example: `  vipctl apply -f vips.yaml
  vipctl apply -f vips.yaml --dry-run --exit-code
  vipctl apply -f vips.yaml --prune
  vipctl get | sed s/eth0/eth1/ | vipctl apply -f -`,
	}, api.ApplyRequest{}, "skip the checks against the hosts, and ignore the revision; implies --prune")
}

// applyFile makes cmd send r with the specification from the file named by -f. force is the usage of --force.
func (c *ctl) applyFile(cmd *cobra.Command, r api.ApplyRequest, force string) *cobra.Command {
	var file string
	var exitCode bool
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		name, text, err := c.read(file, spec.MaxFileSize)
		if err != nil {
			return err
		}
		wanted, err := spec.Parse(name, text)
		if err != nil {
			return err
		}
		r.Groups = wanted.Groups
		r.Checks = wanted.Checks
		if wanted.Revision != 0 && !r.Force && !r.Partial {
			r.Revision = &wanted.Revision
		}
		result, err := callToChange(cmd.Context(), c, &r, &r.Prune, &r.Revision, file)
		var refused *api.RequestError
		if errors.As(err, &refused) && refused.Problems != nil {
			return refused.Problems.In(name, text)
		}
		if err == nil {
			err = c.print(result, func() string { return applyText(result, paintFor(c.stdout)) })
		}
		if err == nil && exitCode && result.Diff.Changed {
			return exitError{code: exitChanged}
		}
		return err
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "the file; - is standard input")
	_ = cmd.MarkFlagRequired("file") // It fails only if the flag is not defined.
	cmd.Flags().BoolVar(&exitCode, "exit-code", false,
		"exit with 4 if the specification changes, or would with --dry-run")
	applyFlags(cmd, &r, force)
	pruneFlag(cmd, &r.Prune)
	return cmd
}

func applyFlags(cmd *cobra.Command, r *api.ApplyRequest, force string) {
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print what would change")
	cmd.Flags().BoolVar(&r.Force, "force", false, force)
}

func (c *ctl) readSpec(file string) (spec.Spec, error) {
	name, text, err := c.read(file, spec.MaxFileSize)
	if err != nil {
		return spec.Spec{}, err
	}
	return spec.Parse(name, text)
}

// read reads up to limit bytes from a file, or from standard input for -, and returns its name for messages.
func (c *ctl) read(file string, limit int) (name string, text []byte, err error) {
	if file == "-" {
		text, err = spec.ReadAll(c.stdin, limit)
		return "standard input", text, err
	}
	text, err = spec.ReadFile(file, limit)
	return file, text, err
}

func applyText(r api.ApplyResult, p paint) string {
	var b strings.Builder
	b.WriteString(r.Diff.String())
	fmt.Fprintln(&b, applySummary(r))
	for _, warning := range r.Warnings {
		fmt.Fprintln(&b, p.warn("warning: "+warning))
	}
	for _, unheld := range r.Unheld {
		fmt.Fprintln(&b, p.warn("warning: no node can hold "+unheld))
	}
	return b.String()
}

const noChanges = "no changes"

func applySummary(r api.ApplyResult) string {
	if !r.Diff.Changed {
		return noChanges
	}
	count := map[spec.Action]int{}
	for _, g := range r.Diff.Groups {
		count[g.Action]++
	}
	text := fmt.Sprintf("groups: %d added, %d changed, %d removed",
		count[spec.Add], count[spec.Change], count[spec.Remove])
	if len(r.Diff.Checks) > 0 {
		clear(count)
		for _, c := range r.Diff.Checks {
			count[c.Action]++
		}
		text += fmt.Sprintf("; checks: %d added, %d changed, %d removed",
			count[spec.Add], count[spec.Change], count[spec.Remove])
	}
	if r.DryRun {
		return text + " (dry run; nothing was changed)"
	}
	return text
}

func (c *ctl) getCommand() *cobra.Command {
	var r api.SpecRequest
	cmd := &cobra.Command{
		Use:   "get",
		Short: "Print the cluster's specification, in the format of apply",
		Long: `get prints the current specification as YAML, which you can edit and pass to vipctl apply. Default
values are omitted. With -o json it prints the format of the API, which includes default values and
has durations in nanoseconds.

get reads the local node's state, so it works without a quorum, but may be out of date on a node
that is partitioned or catching up. With --consistent, the result includes every apply that has
completed. That needs a quorum and the permission to send commands, because it writes an entry to
the Raft log.

get fails on a node that does not know the specification yet. A host that has rejected the cluster's
specification prints the last one that it has accepted. --rejected prints the other one, which a
compromised witness may have written: review it before you apply it.`,
		Example: `  vipctl get > vips.yaml
  vipctl get -o json | jq '.groups | length'
  vipctl get --consistent --timeout 5s`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			served, err := call(cmd.Context(), c, r)
			if err != nil {
				return err
			}
			text, err := spec.Marshal(served)
			if err != nil {
				return err
			}
			if c.format == "yaml" {
				c.format = "table" // The YAML output must be what apply reads.
			}
			return c.print(served, func() string { return string(text) })
		},
	}
	cmd.Flags().BoolVar(&r.Consistent, "consistent", false, "confirm with a quorum that the specification is current")
	cmd.Flags().BoolVar(&r.Rejected, "rejected", false, "print the specification that this host has rejected")
	return cmd
}

func (c *ctl) groupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "Set or delete individual groups",
		Long: `group changes some groups and leaves the rest of the specification as it is, even if someone else
changes it at the same time. man vipd-spec describes the file format.`,
		Example: "  vipctl group set -f web.yaml\n  vipctl group delete web",
	}
	cmd.AddCommand(c.groupSetCommand(), c.groupDeleteCommand())
	return cmd
}

// forceUsage describes --force for changes that do not name a revision.
const forceUsage = "skip the checks against the hosts; implies --prune"

func (c *ctl) groupSetCommand() *cobra.Command {
	return c.applyFile(&cobra.Command{
		Use:   "set -f FILE",
		Short: "Add or replace the groups in a file",
		Long: `set adds the groups and checks in a file to the specification, in place of those with the same
names. It prints the differences, and returns when the groups have been assigned to nodes. Like
apply, it needs a confirmation or --prune to remove a served address.`,
		Example: "  vipctl group set -f web.yaml --dry-run\n  vipctl group set -f web.yaml",
	}, api.ApplyRequest{Partial: true}, forceUsage)
}

func (c *ctl) groupDeleteCommand() *cobra.Command {
	r := api.ApplyRequest{Partial: true}
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups",
		Long: `delete removes groups from the specification, together with the checks that only they used. Their
addresses are removed from the hosts. It is not an error if a group does not exist. delete asks for
no confirmation, and vipctl rollback undoes it.`,
		Example:           "  vipctl group delete web --dry-run\n  vipctl group delete web",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: c.complete("GROUP"),
		RunE: func(cmd *cobra.Command, groups []string) error {
			r.Delete = groups
			return callAndPrint(cmd.Context(), c, r, applyText)
		},
	}
	applyFlags(cmd, &r, "skip the checks against the hosts")
	return cmd
}
