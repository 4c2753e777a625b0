package main

import (
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/trust"
)

func (c *ctl) secretCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secret",
		Short: "Rotate the cluster secret, or show its status",
		Long: `secret manages the cluster secret, from which all encryption keys and certificates are derived.
Every host stores it in its data directory; a witness does not. Only vipctl token --with-secret
prints it.

Rotate the secret if it may have leaked, for example with a copy of a data directory. If a host may
be compromised, use vipctl evict instead: a plain rotation sends the new secret to every member.`,
		Example: "  vipctl secret status\n  vipctl secret rotate",
	}
	cmd.AddCommand(c.secretRotateCommand(), c.secretStatusCommand(), c.secretNewCommand())
	return cmd
}

func (c *ctl) secretRotateCommand() *cobra.Command {
	var r api.SecretRotateRequest
	cmd := command(c, &cobra.Command{
		Use:   "rotate [--without NODE]... | rotate --abort",
		Short: "Replace the cluster secret without downtime",
		Long: `rotate replaces the cluster secret on all members. No address moves, and no lease is lost. Every
member receives the new secret; to shut out a lost or compromised host, use vipctl evict.

First, all nodes save the new secret and accept both. Then they switch to the new one. Finally, the
old secret and all join tokens become invalid. The leader drives these steps, so the rotation
continues if you interrupt the command. vipctl secret status shows its progress, and running rotate
again waits for it to finish.

The rotation waits for nodes that are down. --without NODE skips such a node, also in a rotation
that is already waiting. When the node returns, the others reject it until it joins again (vipctl
token on a member, vipctl join - there). It keeps its data and its groups.

--abort cancels the rotation and any eviction that depends on it. That is possible only until the
first node uses the new secret.`,
		Example: "  vipctl secret rotate\n  vipctl secret rotate --without n3\n  vipctl secret rotate --abort",
	}, &r, func(result api.SecretResult, _ paint) string {
		if r.Abort {
			return abortedText(result)
		}
		return rotatedText(result)
	})
	cmd.Flags().BoolVar(&r.Abort, "abort", false, "abort the current rotation, if no node uses the new secret yet")
	cmd.Flags().StringArrayVar(&r.Without, "without", nil,
		"do not wait for this `NODE` while it is down; can be repeated")
	cmd.MarkFlagsMutuallyExclusive("abort", "without")
	return cmd
}

func abortedText(r api.SecretResult) string {
	if r.Aborted {
		return fmt.Sprintf("the rotation was aborted; the cluster secret still has the fingerprint %s\n", r.Fingerprint)
	}
	return fmt.Sprintf("there is no rotation in progress; the cluster secret has the fingerprint %s\n", r.Fingerprint)
}

func rotatedText(r api.SecretResult) string {
	text := fmt.Sprintf("the cluster has a new secret, with the fingerprint %s\n", r.Fingerprint)
	text += "Older join tokens are no longer valid, nor is a secret_file that node files name.\n"
	if len(r.Without) > 0 {
		text += fmt.Sprintf("These nodes missed the rotation: %s. When one returns, let it join again: "+
			"`vipctl token` here, `vipctl join -` there.\n", strings.Join(r.Without, ", "))
	}
	return text
}

func (c *ctl) evictCommand() *cobra.Command {
	var r api.EvictRequest
	return command(c, &cobra.Command{
		Use:   "evict NODE",
		Short: "Shut out a lost or compromised node: remove it and rotate the secret",
		Long: `evict removes a node, dead or alive, and then rotates the cluster secret, so that the node's keys
become useless. In between, the cluster refuses all joins and revokes all tokens, so the host cannot
return under another name. The leader completes the eviction even if you interrupt the command.
evict also accepts a node that was removed earlier.

If an attacker controls the host, disconnect it or block its address first. Until the rotation has
ended it has valid keys, and can pose as another member. Afterwards, check that you know every
remaining member, review the specification (vipctl get), and change the passwords in it.

The rotation waits for members that are down; vipctl secret rotate --without NODE skips one.`,
		Example: "  vipctl evict n3",
	}, &r, evictedText, &r.Node)
}

func evictedText(r api.EvictResult, _ paint) string {
	return fmt.Sprintf("evicted %s; %sCheck that you know all remaining members: %s\n%s\n",
		r.Node, rotatedText(r.Secret), strings.Join(r.Members, ", "), votersText(r.Voters))
}

func (c *ctl) secretNewCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "new",
		Short: "Print a new secret, for bootstrapping a cluster from node files",
		Long: `new prints a random secret. It changes nothing and needs no daemon.

Hosts whose node files have the same cluster section and the same secret bootstrap a cluster by
themselves. On each of them, write the secret to the file that secret_file names. Whoever has it
controls the cluster.`,
		Example: "  vipctl secret new > secret\n  install -o vipd -m 400 secret /etc/vipd/secret",
		RunE: func(*cobra.Command, []string) error {
			secret := base64.StdEncoding.EncodeToString(trust.NewSecret().Bytes())
			return c.print(map[string]string{"secret": secret}, func() string { return secret + "\n" })
		},
	}
}

func (c *ctl) secretStatusCommand() *cobra.Command {
	return command(c, &cobra.Command{
		Use:   "status",
		Short: "Show the secret's fingerprint, and the progress of a rotation",
		Long: `status shows the fingerprint of this node's secret, the time of the last rotation, and the progress
of a rotation or eviction. The fingerprint does not reveal the secret.`,
		Example: "  vipctl secret status\n  vipctl secret status -o json | jq -r '.rotation.waiting[]?'",
	}, &api.SecretStatusRequest{}, secretText)
}

func secretText(s api.SecretStatus, _ paint) string {
	var b strings.Builder
	if s.Rotated.IsZero() {
		fmt.Fprintf(&b, "secret %s, never rotated\n", s.Fingerprint)
	} else {
		fmt.Fprintf(&b, "secret %s, since %s\n", s.Fingerprint, s.Rotated.Format(time.RFC3339))
	}
	if s.Outdated {
		b.WriteString(
			"This node missed a rotation. Let it join again: `vipctl token` on a member, `vipctl join -` here.\n")
	}
	if len(s.Evicting) > 0 {
		fmt.Fprintf(&b, "evicting %s; joins are refused until the secret has been rotated\n",
			strings.Join(s.Evicting, ", "))
	}
	if s.Rotation != nil {
		b.WriteString(rotationText(*s.Rotation) + "\n")
	}
	for _, name := range s.OutdatedNodes {
		fmt.Fprintf(&b, "%s has a former secret. Let it join again: `vipctl token` here, `vipctl join -` there\n", name)
	}
	return b.String()
}

func rotationText(r api.RotationStatus) string {
	return fmt.Sprintf("a rotation of the secret started at %s (%s): %v", r.Since.Format(time.RFC3339), r.By, r)
}
