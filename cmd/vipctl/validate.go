package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"vipd/cluster/status"
)

// validation is the result of a successful `vipctl validate`.
type validation struct {
	Groups   int      `json:"groups"`
	Checks   int      `json:"checks"`
	Warnings []string `json:"warnings,omitempty"`
}

func (v validation) text(p paint) string {
	text := fmt.Sprintf("the specification is valid (groups: %d, checks: %d)\n", v.Groups, v.Checks)
	for _, warning := range v.Warnings {
		text += p.warn("warning: "+warning) + "\n"
	}
	return text
}

func (c *ctl) validateCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "validate -f FILE",
		Short: "Check a specification without contacting a daemon",
		Long: `validate checks the syntax and consistency of a specification. It needs no daemon and no privileges,
so it suits Git hooks and CI. It prints every problem with its line and a remedy, and exits with
status 1 if there is any. It also warns of a check that can never move its group.

validate cannot tell whether the hosts have the interfaces and scripts that the file names. vipctl
apply --dry-run checks that as well.`,
		Example: "  vipctl validate -f vips.yaml\n  git show HEAD:vips.yaml | vipctl validate -f -",
		RunE: func(*cobra.Command, []string) error {
			s, err := c.readSpec(file)
			if err != nil {
				return err
			}
			result := validation{Groups: len(s.Groups), Checks: len(s.Checks)}
			result.Warnings = append(status.IneffectiveChecks(s.Groups, s.Checks), status.MisorderedAdverts(s.Groups)...)
			return c.print(result, func() string { return result.text(paintFor(c.stdout)) })
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", "", "the file to check; - reads standard input")
	_ = cmd.MarkFlagRequired("file") // This fails only for an undefined flag.
	return cmd
}
