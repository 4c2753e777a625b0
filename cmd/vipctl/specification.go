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
		Long: `apply replaces the cluster's specification with that in a file. Groups and checks that are not in the file are removed. apply
prints the differences, and returns when the groups have their holders and the running nodes follow the file. It waits two
seconds at most for a node that hangs.

vipctl get prints the specification with its revision. If the file has that line and the specification changed since, apply
refuses the file, so that two people do not overwrite each other's changes. --force applies it all the same. A file without the
line, for example from version control, is applied in any case. To change some groups only, see vipctl group.

Before it changes anything, and with --dry-run, apply asks the nodes whether their hosts have what the file needs. It refuses a
file with a group that no node could hold, for example because of a mistyped interface; with a new address that a host outside the
cluster has; or with a script that one of the group's nodes could not run. It tries the new checks of groups that are held.
Nodes that are off or do not answer are named, and not waited for. --force applies the file all the same.

While a VRRP router outside the cluster is master for a group, apply does not end the group's own virtual router and does not
change its number. Otherwise both would answer. Stop the other router first, or use --force.

The file is in YAML, in the format that vipctl get prints:

` + indented(spec.Reference) + `
Routes and rules are added after the addresses, and removed after them. vipd marks its own with the protocol number 118. It
never changes those of other programs. If one of them prevents a route, status reports that, and the addresses are held anyway.

The rules for scripts of checks (script_dirs and script_user in the node file) also apply to notify scripts. For each group
they run one after another; vipd does not wait for them. If the role changes several times while a script runs, the next script
is only run for the last role. The environment contains VIPD_GROUP, VIPD_NODE, VIPD_STATE, VIPD_PREVIOUS, VIPD_PRIORITY,
VIPD_ADDRESSES, VIPD_REASON, VIPD_SKIPPED (the skipped roles) and VIPD_SERIAL. VIPD_SERIAL increases with each move in the
cluster. A service that remembers the highest value can reject requests of a former holder (0: held without a majority).

While a node has a group with attach, it runs that script with the argument check. If the exit status is not 0, it runs it with
attach. It repeats that after pauses of 1s to 1m, since a late call of the former holder may win. If check exits with 1, clients do not
reach the group; other errors mean that nobody knows. The environment contains VIPD_GROUP, VIPD_NODE, VIPD_INTERFACE and
VIPD_ADDRESSES. A script runs for 30s at most, and is ended when the node releases the group.

If the file contains an error, apply prints its line and changes nothing, and the exit code is 1.`,
		Example: "  vipctl apply -f vips.yaml --dry-run\n  vipctl apply -f vips.yaml\n  vipctl get | sed s/eth0/eth1/ | vipctl apply -f -",
	}, api.ApplyRequest{}, "apply the file even if no node could hold a group, if the specification changed since its revision, or if a VRRP router outside is master of one that ends")
}

// indented returns a text as an example in a help text.
func indented(text string) string {
	return strings.ReplaceAll("  "+strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  "), "\n  \n", "\n\n") + "\n"
}

// applyFile makes cmd send r with the specification in a file.
func (c *ctl) applyFile(cmd *cobra.Command, r api.ApplyRequest, force string) *cobra.Command {
	var file string
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		name, text, err := c.read(file)
		if err != nil {
			return err
		}
		wanted, err := spec.Parse(name, text)
		if err != nil {
			return err
		}
		r.Groups, r.Checks = wanted.Groups, wanted.Checks
		if wanted.Revision != 0 && !r.Force && !r.Partial {
			r.Revision = &wanted.Revision
		}
		err = reply(cmd.Context(), c, r, applyText)
		var refused *api.Refused
		if errors.As(err, &refused) && refused.Problems != nil {
			return refused.Problems.In(name, text)
		}
		return err
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "the file; - is standard input")
	_ = cmd.MarkFlagRequired("file") // it is there
	applyFlags(cmd, &r, force)
	return cmd
}

func applyFlags(cmd *cobra.Command, r *api.ApplyRequest, force string) {
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "only print what would change")
	cmd.Flags().BoolVar(&r.Force, "force", false, force)
}

func (c *ctl) readSpec(file string) (spec.Spec, error) {
	name, text, err := c.read(file)
	if err != nil {
		return spec.Spec{}, err
	}
	return spec.Parse(name, text)
}

// maxInput limits the files that vipctl reads. The largest is a backup with its header line.
const maxInput = spec.MaxBackupSize + 1<<10

// read reads a file, or standard input for -, and returns its name for messages.
func (c *ctl) read(file string) (name string, text []byte, err error) {
	if file == "-" {
		text, err = spec.ReadAll(c.stdin, maxInput)
		return "standard input", text, err
	}
	text, err = spec.ReadFile(file, maxInput)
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

func applySummary(r api.ApplyResult) string {
	if !r.Diff.Changed {
		return "no changes"
	}
	count := map[spec.Action]int{}
	for _, g := range r.Diff.Groups {
		count[g.Action]++
	}
	text := fmt.Sprintf("groups: %d added, %d changed, %d removed", count[spec.Add], count[spec.Change], count[spec.Remove])
	if len(r.Diff.Checks) > 0 {
		clear(count)
		for _, c := range r.Diff.Checks {
			count[c.Action]++
		}
		text += fmt.Sprintf("; checks: %d added, %d changed, %d removed", count[spec.Add], count[spec.Change], count[spec.Remove])
	}
	if r.DryRun {
		return text + " if it were applied; nothing was changed"
	}
	return text
}

func (c *ctl) getCommand() *cobra.Command {
	var r api.SpecRequest
	cmd := &cobra.Command{
		Use:   "get",
		Short: "Print the cluster's specification, in the format of apply",
		Long: `get prints the cluster's current specification as YAML, in the format of vipctl apply. You can edit it and apply it
again. Default values are omitted. With -o json it has the format of the API: with default values, and with durations
in nanoseconds.

get prints what this node knows, so it also works without a majority. If the node is disconnected or still catching
up, the result may be outdated. With --consistent, the result includes every apply that has succeeded before. That
requires a majority and the right to send commands, since it writes an entry to the log.`,
		Example: "  vipctl get > vips.yaml\n  vipctl get -o json | jq '.groups | length'\n  vipctl get --consistent --timeout 5s",
		RunE: func(cmd *cobra.Command, _ []string) error {
			served, err := ask(cmd.Context(), c, r)
			if err != nil {
				return err
			}
			text, err := spec.Marshal(served)
			if err != nil {
				return err
			}
			if c.format == "yaml" {
				c.format = "table" // there is one YAML form, the one that apply takes
			}
			return c.print(served, func() string { return string(text) })
		},
	}
	cmd.Flags().BoolVar(&r.Consistent, "consistent", false, "ask a majority first whether there is a newer specification")
	return cmd
}

func (c *ctl) groupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "Set or delete single groups of the specification",
		Long: `group changes some groups and leaves all others as they are, also if somebody else changes those at the same time. To replace
the whole specification, see vipctl apply, whose --help describes the format.`,
		Example: "  vipctl group set -f web.yaml\n  vipctl group delete web",
	}
	cmd.AddCommand(c.groupSetCommand(), c.groupDeleteCommand())
	return cmd
}

// forceVRRP describes --force for changes of single groups.
const forceVRRP = "even if no node could hold a group, or if a VRRP router outside is master of one that ends"

func (c *ctl) groupSetCommand() *cobra.Command {
	return c.applyFile(&cobra.Command{
		Use:   "set -f FILE",
		Short: "Add or replace the groups in a file",
		Long: `set adds the groups and checks in a file to the specification, in place of those with the same names. It prints the
differences, and returns when the groups have been assigned to nodes.`,
		Example: "  vipctl group set -f web.yaml --dry-run\n  vipctl group set -f web.yaml",
	}, api.ApplyRequest{Partial: true}, forceVRRP)
}

func (c *ctl) groupDeleteCommand() *cobra.Command {
	r := api.ApplyRequest{Partial: true}
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups",
		Long: `delete removes groups from the specification, and the checks that only these groups used. Their addresses are taken off the
hosts. A group that is not there is no error.`,
		Example:           "  vipctl group delete web --dry-run\n  vipctl group delete web",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: c.complete("GROUP"),
		RunE: func(cmd *cobra.Command, groups []string) error {
			r.Delete = groups
			return reply(cmd.Context(), c, r, applyText)
		},
	}
	applyFlags(cmd, &r, forceVRRP)
	return cmd
}
