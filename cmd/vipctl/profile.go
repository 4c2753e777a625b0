package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func (c *ctl) profileCommand() *cobra.Command {
	var given state.Profile // the values of the flags; zero if unset
	cmd := &cobra.Command{
		Use:   "profile [NAME]",
		Short: "Show or change the timing of the lease",
		Long: `profile shows the timing of the lease, which determines how quickly the cluster detects a failed
node. It can also change the timing for all nodes at once.

  NAME  RENEW   LEASE   MARGIN  for
  lan   200ms   1s      10ms    hosts at one site (the default); survives the pause of a live migration
  fast  100ms   260ms   10ms    hosts that are never paused or overloaded
  wan   500ms   3s      50ms    several sites

Each node renews its lease with a quorum of the voters every RENEW. If LEASE passes without a renewal,
the node stops serving its addresses. Other nodes take over after an additional MARGIN, because a kernel
may enforce the end of the lease a little late. A shorter lease makes failover faster, but is lost
more easily on a busy host or network.

The flags override individual values of the named profile, or of the current one if NAME is omitted.
The resulting profile is called custom. Do not use a lease below 260ms in a virtual machine, because
a late timer tick could cause split brain.`,
		Example:   "  vipctl profile\n  vipctl profile wan\n  vipctl profile --lease 500ms --renew 100ms",
		ValidArgs: []string{"lan", "fast", "wan"},
		Args:      cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := c.profileRequest(cmd.Context(), args, given)
			if err != nil {
				return err
			}
			if r.Set != nil && r.Set.Validate() == nil && r.Set.Warning() != "" {
				cmd.PrintErrln("warning: " + r.Set.Warning())
			}
			return callAndPrint(cmd.Context(), c, r, func(p state.Profile, _ paint) string {
				return "profile " + profileText(p) + "\n"
			})
		},
	}
	cmd.Flags().DurationVar(&given.Renew, "renew", 0, "how often a node renews its lease")
	cmd.Flags().DurationVar(&given.Lease, "lease", 0, "how long the lease is valid after a renewal")
	cmd.Flags().DurationVar(&given.Margin, "margin", 0, "how much longer other nodes wait before they take over")
	return cmd
}

// profileRequest returns the request for the arguments and flags. Without any, it changes nothing.
func (c *ctl) profileRequest(ctx context.Context, args []string, given state.Profile) (r api.ProfileRequest, err error) {
	var p state.Profile
	switch {
	case len(args) > 0:
		p, err = state.ProfileByName(args[0])
	case given == state.Profile{}:
		return r, nil
	default:
		p, err = call(ctx, c, r)
	}
	if given != (state.Profile{}) {
		p = state.Profile{
			Name: "custom", Renew: cmp.Or(given.Renew, p.Renew), Lease: cmp.Or(given.Lease, p.Lease),
			Margin: cmp.Or(given.Margin, p.Margin),
		}
	}
	return api.ProfileRequest{Set: &p}, err
}

func profileText(p state.Profile) string {
	return fmt.Sprintf("%s (renew %v, lease %v, margin %v)", p.Name, p.Renew, p.Lease, p.Margin)
}
