package main

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

func (c *ctl) tokenCommand() *cobra.Command {
	var r api.TokenRequest
	cmd := command(c, &cobra.Command{
		Use:   "token [--ttl DURATION] [--reusable]",
		Short: "Print a single-use token with which another node can join",
		Long: `token prints a join token for vipctl join on another host. By default the token admits one node,
within an hour. It contains the addresses of members and a random key, which the new node exchanges
for the cluster secret after it has verified the member. A rotation of the secret invalidates all
tokens.

Whoever uses the token first gains full control of the cluster, so treat it like a password.

With --with-secret, the token contains the cluster secret itself. Such a token never expires, is not
listed, and cannot be revoked except by vipctl secret rotate.

An ordinary token that is created without a quorum admits no new node. It only tells existing
members where to find this one.`,
		Example: `  vipctl token
  vipctl token | ssh n2 vipctl join -
  vipctl token --reusable --ttl 10m`,
	}, &r, tokenText)
	flags := cmd.Flags()
	flags.DurationVar(&r.TTL, "ttl", state.DefaultTokenTTL, "how long the token is valid")
	flags.BoolVar(&r.Reusable, "reusable", false, "admit any number of nodes until the token expires")
	flags.BoolVar(&r.WithSecret, "with-secret", false, "put the cluster secret into the token; it never expires")
	cmd.MarkFlagsMutuallyExclusive("reusable", "with-secret")
	cmd.MarkFlagsMutuallyExclusive("ttl", "with-secret")
	cmd.AddCommand(c.tokenListCommand(), c.tokenRevokeCommand())
	return cmd
}

func tokenText(t api.TokenText, _ paint) string { return t.Token + "\n" }

func (c *ctl) tokenListCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "list",
		Short: "List the join tokens",
		Long: `list shows the join tokens without revealing them. A token is forgotten a day after it expires.
Tokens made with --with-secret are not listed.`,
		Example: "  vipctl token list",
	}, &api.TokenListRequest{}, tokensText)
}

func tokensText(list api.TokenList, p paint) string {
	if len(list.Tokens) == 0 {
		return "There are no tokens.\n"
	}
	var rows []row
	for _, t := range list.Tokens {
		nodes := "any number"
		if t.Once {
			nodes = "one"
		}
		cells := []string{t.ID, t.State, t.Expires.Format(time.RFC3339), nodes, strconv.Itoa(t.Used), orDash(t.By)}
		rows = append(rows, row{cells: cells})
	}
	return table(p, []string{"ID", "STATE", "EXPIRES", "NODES", "USED", "BY"}, rows)
}

func (c *ctl) tokenRevokeCommand() *cobra.Command {
	var r api.TokenRevokeRequest
	return command(c, &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a join token",
		Long: `revoke invalidates a token that vipctl token list shows. Nodes that have joined with it remain
members; to shut one out, use vipctl evict.`,
		Example: "  vipctl token revoke 1f0a9b3c",
	}, &r, func(api.None, paint) string { return "token " + r.ID + " is revoked\n" }, &r.ID)
}
