package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/bond"
	"vipd/cluster/api"
)

func (c *ctl) bondCommand() *cobra.Command {
	cmd := command(c, &cobra.Command{
		Use:   "bond",
		Short: "Show and change this host's bonds, and diagnose problems",
		Long: `bond lists the bonds and team devices of this host, and the other interfaces that groups use. It
shows the active member, the number of usable links, and any problem with its remedy.

Bonds are configured in the node file, under bonds; vipd --print-reference explains every key. When
vipd starts, it creates the missing ones. vipd changes a bond that another program created only if
its entry has manage: true.`,
		Example: "  vipctl bond\n  vipctl bond show bond0\n  vipctl bond plan",
	}, &api.BondsRequest{}, bondsText)
	cmd.AddCommand(c.bondShowCommand(), c.bondPlanCommand(), c.bondApplyCommand(), c.bondFailoverCommand(), bondClaimCommand())
	return cmd
}

func (c *ctl) bondShowCommand() *cobra.Command {
	var r api.BondsRequest
	return command(c, &cobra.Command{
		Use:   "show NAME",
		Short: "Show the details and the history of one bond",
		Long: `show prints the details of one bond, team or interface: the speed and LACP state of each member, the
groups that use it, its problems, and its history since vipd started.`,
		Example: "  vipctl bond show bond0\n  vipctl bond show bond0 -o json | jq .bonds[0].members",
	}, &r, func(list api.Bonds, p paint) string { return bondText(list.Bonds[0], p) }, &r.Name)
}

func (c *ctl) bondPlanCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "plan",
		Short: "Show what vipctl bond apply would change",
		Long: `plan reads the current node file, compares its bonds with those of the host, and prints the
necessary changes in order. It changes nothing. An error in the file is reported with its line.`,
		Example: "  vipctl bond plan",
	}, &api.BondPlanRequest{}, planText("would change"))
}

func (c *ctl) bondApplyCommand() *cobra.Command {
	var r api.BondApplyRequest
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Change the bonds according to the current node file",
		Long: `apply reads the current node file and changes the host's bonds to match it. It changes only what
differs, and avoids recreating a bond if the driver allows that. The addresses and routes of new
members move to the bond. If a step fails, the previous steps are rolled back.

A change may disconnect this host. If the node had quorum before the change and does not regain it
within --confirm-within, all changes are rolled back, and restarting vipd does not reapply them.
vipd tests only its connection to the cluster, not whether you can still log in. --confirm-within 0
disables the rollback.`,
		Example: "  vipctl bond plan && vipctl bond apply\n  vipctl bond apply --confirm-within 1m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.timeout += r.ConfirmWithin
			if err := callAndPrint(cmd.Context(), c, r, planText("changed")); err != nil {
				return err
			}
			return claimMembers(cmd)
		},
	}
	cmd.Flags().DurationVar(&r.ConfirmWithin, "confirm-within", 30*time.Second,
		"roll the change back if the node does not regain quorum within this time")
	return cmd
}

// bondClaimCommand is hidden, because vipd's units and `vipctl bond apply` do that by themselves.
func bondClaimCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "claim",
		Short: "Make NetworkManager and systemd-networkd leave the members of vipd's bonds alone",
		Long: `claim marks the members of the bonds that vipd has created as unmanaged until the next boot. It needs
root, but no daemon.`,
		Example: "  vipctl bond claim",
		Hidden:  true,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return claimMembers(cmd) },
	}
}

// claimMembers does the part of building a bond for which the daemon lacks the rights.
func claimMembers(cmd *cobra.Command) error {
	return bond.Claim(cmd.Context(), func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) })
}

func (c *ctl) bondFailoverCommand() *cobra.Command {
	var r api.BondFailoverRequest
	return command(c, &cobra.Command{
		Use:   "failover BOND MEMBER",
		Short: "Make another member of a bond the active one",
		Long: `failover makes MEMBER the active member of BOND, for example before work on a cable or switch. Its
link must be up, and the bond's mode must be active-backup, balance-tlb or balance-alb. vipd then
sends gratuitous ARP for the bond's addresses. The primary may become active again later, depending
on primary_reselect.`,
		Example: "  vipctl bond failover bond0 eth1",
	}, &r, func(api.None, paint) string { return r.Member + " is the active member of " + r.Bond + "\n" }, &r.Bond,
		&r.Member)
}

func bondsText(bonds api.Bonds, p paint) string {
	if len(bonds.Bonds) == 0 {
		return fmt.Sprintf("%s has no bonds or teams, and no group uses its interfaces\n", bonds.Node)
	}
	var rows []row
	for _, b := range bonds.Bonds {
		rows = append(rows, row{
			cells: []string{b.Name, kindText(b), linkText(b), orDash(b.Active), usableText(b), list(b.Groups, maxListed)},
			notes: bondNotes(b, p), bad: b.Ineligible != "",
		})
	}
	return table(p, []string{"NAME", "KIND", "LINK", "ACTIVE", "USABLE", "GROUPS"}, rows)
}

func kindText(b api.BondStatus) string {
	switch {
	case !b.Exists:
		return "-"
	case b.Kind == "":
		return "interface"
	case b.Lower != "":
		return b.Kind + " on " + b.Lower
	case len(b.Uplinks) > 0:
		return b.Kind + " on " + list(b.Uplinks, maxListed)
	case b.Mode != "":
		return b.Kind + " " + b.Mode
	}
	return b.Kind
}

func linkText(b api.BondStatus) string {
	switch {
	case !b.Exists:
		return "missing"
	case !b.Up:
		return "off"
	case !b.Carrier:
		return "no carrier"
	}
	return "up"
}

func usableText(b api.BondStatus) string {
	if len(b.Members) == 0 && b.Kind != "bond" && b.Kind != "team" {
		return "-"
	}
	return fmt.Sprintf("%d of %d", b.Usable, len(b.Members))
}

func bondNotes(b api.BondStatus, p paint) []string {
	var notes []string
	if b.Problem != "" {
		notes = append(notes, p.bad("differs from the node file: "+strings.ReplaceAll(b.Problem, "\n", "; ")))
	}
	if b.Ineligible != "" && len(b.Groups) > 0 {
		notes = append(notes, p.bad("this node cannot hold addresses on it: "+b.Ineligible))
	}
	for _, f := range b.Findings {
		colour := p.warn
		if f.Severity == bond.SeverityError {
			colour = p.bad
		}
		notes = append(notes, colour(f.String()))
	}
	return notes
}

// bondText formats the output of `vipctl bond show`.
func bondText(b api.BondStatus, p paint) string {
	var s strings.Builder
	field := func(name, value string) { fmt.Fprintf(&s, "%-12s %s\n", name, value) }
	field("name", fmt.Sprintf("%s (%s)", b.Name, kindText(b)))
	field("link", linkText(b))
	if b.Kind == "bond" {
		field("created by", creatorText(b))
		field("monitor", bond.MonitorText(b.Status))
	}
	if len(b.Members) > 0 {
		usable := usableText(b)
		if b.MinLinks > 0 {
			usable += fmt.Sprintf(", min_links %d", b.MinLinks)
		}
		field("usable", usable)
	}
	if b.Active != "" {
		field("active", b.Active)
	}
	if b.Primary != "" {
		field("primary", b.Primary)
	}
	if b.MAC != "" {
		field("address", fmt.Sprintf("%s, mtu %d", b.MAC, b.MTU))
	}
	if l := b.LACP; l != nil {
		field("lacp",
			fmt.Sprintf("aggregator %d with %d ports, keys %d and %d, partner %s",
				l.Aggregator, l.Ports, l.ActorKey, l.PartnerKey, l.PartnerMAC))
	}
	if len(b.Groups) > 0 {
		field("groups", strings.Join(b.Groups, ", "))
	}
	for _, note := range bondNotes(b, p) {
		fmt.Fprintln(&s, note)
	}
	if len(b.Members) > 0 {
		s.WriteString("\n" + table(p, []string{"MEMBER", "LINK", "ACTIVE", "FAILURES", "SPEED", "ADDRESS"},
			memberRows(b)))
	}
	if len(b.Events) > 0 {
		s.WriteString("\n" + p.head("HISTORY") + "\n")
	}
	for _, e := range b.Events {
		fmt.Fprintf(&s, "%s  %s\n", e.At.Local().Format("2006-01-02 15:04:05.000"), e.Text)
	}
	return s.String()
}

func creatorText(b api.BondStatus) string {
	creator := "another program"
	if b.Ours {
		creator = "vipd"
	}
	if b.InFile {
		return creator + ", in the node file"
	}
	return creator
}

func memberRows(b api.BondStatus) []row {
	var rows []row
	for _, m := range b.Members {
		active := "no"
		if m.Active {
			active = "yes"
		}
		r := row{cells: []string{
			m.Name, memberLinkText(m), active, fmt.Sprint(m.Failures), bond.SpeedText(m), orDash(m.PermMAC),
		}}
		if l := m.LACP; l != nil {
			r.notes = []string{
				fmt.Sprintf("lacp: aggregator %d, partner %s", l.Aggregator, orDash(l.PartnerMAC)),
				"actor state: " + orDash(l.Actor),
				"partner state: " + orDash(l.Partner),
			}
			if l.ActorChurn != "" {
				r.notes = append(r.notes, fmt.Sprintf("churn: actor %s, partner %s", l.ActorChurn, l.PartnerChurn))
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// memberLinkText returns the link state that the bonding driver reports for a member, or else its carrier state.
func memberLinkText(m bond.MemberStatus) string {
	switch {
	case m.Link != "":
		return m.Link
	case m.Carrier:
		return "up"
	}
	return "down"
}

// planText returns a formatter for a plan. verb says whether the changes were made or only planned.
func planText(verb string) func(api.BondPlan, paint) string {
	return func(plan api.BondPlan, _ paint) string {
		if len(plan.Bonds) == 0 {
			return "the node file has no bonds\n"
		}
		var b strings.Builder
		for _, s := range plan.Bonds {
			switch {
			case s.Problem != "":
				fmt.Fprintf(&b, "%s cannot be created or changed: %s\n",
					s.Bond, strings.ReplaceAll(s.Problem, "\n", "; "))
			case s.Skipped != "":
				fmt.Fprintln(&b, s.Skipped)
			case len(s.Changes) == 0:
				fmt.Fprintf(&b, "%s matches the node file\n", s.Bond)
			default:
				fmt.Fprintf(&b, "%s %s:\n  %s\n", s.Bond, verb, strings.Join(s.Changes, "\n  "))
			}
		}
		return b.String()
	}
}
