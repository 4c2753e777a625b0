package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

func (c *ctl) initCommand() *cobra.Command {
	var r api.InitRequest
	cmd := command(c, &cobra.Command{
		Use:   "init",
		Short: "Create a cluster with this node as its first member",
		Long: `init creates a new cluster with this host's node as its first member. Add more nodes with vipctl
token and vipctl join. A single node can already hold addresses. A cluster of three survives the
failure of any one node.

The profile determines how quickly failures are detected; see vipctl profile --help. You can change
it later with vipctl profile.

If the node is already a member of a cluster, init changes nothing, not even the profile, and exits
with 0.`,
		Example: "  vipctl init\n  vipctl init --profile wan",
	}, &r, initText)
	cmd.Flags().StringVar(&r.Profile, "profile", state.LAN.Name, "the timing of the lease: lan, fast or wan")
	return cmd
}

func initText(r api.MemberResult, _ paint) string {
	if r.Already {
		return fmt.Sprintf("%s is already in cluster %s; nothing was changed\n", r.Node, r.Cluster)
	}
	return fmt.Sprintf("created cluster %s with node %s\n", r.Cluster, r.Node) +
		"To add a node, run `vipctl token` here and `vipctl join -` there.\n" +
		"Two nodes need a witness to survive a failure; `vipctl witness` prints the command for a third machine.\n"
}

func (c *ctl) joinCommand() *cobra.Command {
	var r api.JoinRequest
	var file string
	cmd := &cobra.Command{
		Use:   "join - | --file FILE",
		Short: "Add this node to a cluster",
		Long: `join adds this host's node to the cluster that issued the token. It returns when the node has caught
up with the Raft log and, if the cluster needs another voter, has been promoted.

The token is a secret, so join reads it from standard input or from a file. It does not accept a
token on the command line, where every user of this host could see it in the process list.

--role sets the role of the node; see vipctl role. Without --role, a new node gets the role auto, and
a member keeps its role. If you have only two hosts, see vipctl witness.

A node that was removed with vipctl remove can join again in the same way.`,
		Example: `  ssh n1 vipctl token | vipctl join -
  vipctl join --file /root/token
  vipctl join - --role learner`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			r.Token, err = c.readToken(cmd.Context(), args, file)
			if err != nil {
				return err
			}
			return callAndPrint(cmd.Context(), c, r, joinText)
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "read the token from this file")
	cmd.Flags().StringVar(&r.Role, "role", "", "the role of the node: voter, learner, witness or auto")
	cmd.Flags().BoolVar(&r.Force, "force", false, "join even if another VRRP daemon, such as keepalived, is running")
	return cmd
}

func (c *ctl) readToken(ctx context.Context, args []string, file string) (string, error) {
	switch {
	case (len(args) == 1) == (file != ""):
		return "", usagef("join needs either - for standard input, or --file FILE")
	case len(args) == 1 && args[0] != "-":
		return "", usagef("a token on the command line is visible to every user of this host; create a new one " +
			"with `vipctl token`, and pass it on standard input (`vipctl join -`) or in a file (--file)")
	}
	text, err := c.readTokenText(ctx, cmp.Or(file, "-"))
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(text)
	if token == "" {
		return "", fmt.Errorf("the token is empty; run `vipctl token` on a member to create one")
	}
	return token, nil
}

// readTokenText reads a file, or standard input for -. On a terminal, it prompts for a single line.
func (c *ctl) readTokenText(ctx context.Context, file string) (string, error) {
	if file == "-" && isTerminal(c.stdin) {
		fmt.Fprint(c.stderr, "Join token: ")
		return readLine(ctx, c.stdin), nil
	}
	_, text, err := c.read(file, spec.MaxFileSize)
	return string(text), err
}

func joinText(r api.MemberResult, _ paint) string {
	if r.Already {
		return fmt.Sprintf("%s is already in cluster %s, as a %s\n", r.Node, r.Cluster, r.Role)
	}
	text := fmt.Sprintf("%s joined cluster %s as a %s\n", r.Node, r.Cluster, r.Role)
	if len(r.Voters) > 0 {
		text += votersText(r.Voters) + "\n"
	}
	return text
}

func (c *ctl) leaveCommand() *cobra.Command {
	var r api.LeaveRequest
	cmd := command(c, &cobra.Command{
		Use:   "leave",
		Short: "Remove this node from its cluster",
		Long: `leave permanently removes this host's node from its cluster. It first moves the node's groups to
other nodes, and transfers leadership if the node is the leader. The daemon keeps running, and can
join again with a new token.

Without --force, leave refuses if:

  - a group would be down without this node. During a pause, no node takes over, so drain a
    holder first;
  - the node is the last member, because the cluster's data would be lost;
  - the host has a virtual IP that vipd did not add, because removing the fence would cause
    split brain; or
  - the node has missed a rotation of the secret, or does not know the other members. After
    leave --force, run vipctl remove on a member.`,
		Example: "  vipctl leave",
	}, &r, func(api.None, paint) string { return "this node has left its cluster\n" })
	cmd.Flags().BoolVar(&r.Force, "force", false, "leave even at the risk of an outage, lost data or split brain")
	return cmd
}
