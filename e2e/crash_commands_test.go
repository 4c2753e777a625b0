package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/spec"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

type (
	command        = func(context.Context) error
	commandFactory = func(ct *crashTest, n, via *harness.Node) command
)

func (ct *crashTest) only() *harness.Node { return ct.Nodes[0] }

// restoring returns a command that restores a backup, after a round trip through its file format.
func restoring(ct *crashTest, n *harness.Node, b spec.Backup) command {
	text, err := b.Marshal()
	ct.Must(err)
	b, err = spec.ParseBackup("backup", text)
	ct.Must(err)
	return func(ctx context.Context) error {
		_, err := api.Call(ctx, n.Client, api.RestoreRequest{Backup: b})
		return err
	}
}

// expendable chooses a member that the cluster can lose.
func expendable(ct *crashTest) *harness.Node {
	members, _ := ct.members()
	if len(members) < ct.minMembers || len(members) > 3 && ct.voters() < 3 {
		return nil
	}
	return ct.random(members)
}

func joining(role string) commandFactory {
	return func(ct *crashTest, n, _ *harness.Node) command {
		once := ct.rand.IntN(2) == 0
		var token api.TokenText
		return func(ctx context.Context) error {
			if token.Token == "" {
				via, err := ct.Quorate(ctx)
				if err != nil {
					return err
				}
				if token, err = api.Call(ctx, via.Client, api.TokenRequest{WithSecret: !once}); err != nil {
					return err
				}
			}
			_, err := api.Call(ctx, n.Client, api.JoinRequest{Token: token.Token, Role: role})
			if err != nil &&
				(strings.Contains(err.Error(), "vipctl token") || strings.Contains(err.Error(), "used already")) {
				token = api.TokenText{}
			}
			return err
		}
	}
}

func joined(role state.Role) func(*crashTest, *harness.Node) {
	return func(ct *crashTest, n *harness.Node) { ct.wanted[n.Name] = role }
}

func gone(ct *crashTest, n *harness.Node) { delete(ct.wanted, n.Name) }

func removing(_ *crashTest, n, via *harness.Node) command {
	return func(ctx context.Context) error {
		_, err := api.Call(ctx, via.Client, api.RemoveRequest{Node: n.Name, Force: true})
		return err
	}
}

func role(r state.Role) change {
	name := string(r)
	if r == state.Auto {
		name = "auto"
	}
	return change{
		name: "role " + name, duration: 800 * time.Millisecond, removesVoter: true,
		pick: func(ct *crashTest) *harness.Node {
			members, _ := ct.members()
			n := ct.random(members)
			learners := 0
			for name, assigned := range ct.wanted {
				if assigned == state.Learner && name != n.Name {
					learners++
				}
			}
			if r == state.Learner && learners > 0 || ct.wanted[n.Name] == r {
				return nil
			}
			witnesses := 0
			for _, assigned := range ct.wanted {
				if assigned == state.Witness {
					witnesses++
				}
			}
			if r == state.Witness && witnesses > 0 || r == state.Voter && ct.limit != 0 {
				return nil
			}
			return n
		},
		via: (*crashTest).another,
		begin: func(_ *crashTest, n, via *harness.Node) command {
			return func(ctx context.Context) error {
				_, err := api.Call(ctx, via.Client, api.RoleRequest{Node: n.Name, Role: name})
				return err
			}
		},
		after: joined(r),
	}
}

func voters(limit int) change {
	return change{
		name: fmt.Sprintf("%d voters", limit), duration: 2 * time.Second, removesVoter: true,
		pick: func(ct *crashTest) *harness.Node {
			if limit != 0 &&
				slices.ContainsFunc(ct.Nodes, func(n *harness.Node) bool { return ct.wanted[n.Name] == state.Voter }) {
				return nil
			}
			members, _ := ct.members()
			return ct.random(members)
		},
		begin: func(_ *crashTest, n, _ *harness.Node) command {
			return func(ctx context.Context) error {
				_, err := api.Call(ctx, n.Client, api.VotersRequest{Limit: &limit})
				return err
			}
		},
		after: func(ct *crashTest, _ *harness.Node) { ct.limit = limit },
	}
}

// loseQuorum kills enough members that the cluster loses quorum, and returns the survivor.
func loseQuorum(ct *crashTest) *harness.Node {
	members, _ := ct.members()
	if ct.limit == 1 {
		return nil
	}
	survivor := ct.random(members)
	for _, n := range members {
		if n != survivor {
			ct.Must(n.Kill())
		}
	}
	<-time.After(2 * state.LAN.Lease) // Let their leases expire, as the recover request will claim.
	return survivor
}

func recovering(ct *crashTest, n, _ *harness.Node) command {
	var lost []string
	for name := range ct.wanted {
		if name != n.Name {
			lost = append(lost, name)
		}
	}
	return func(ctx context.Context) error {
		_, err := api.Call(ctx, n.Client, api.RecoverRequest{Lost: lost, DownFor: time.Hour, Yes: true})
		if err != nil && strings.Contains(err.Error(), "nothing to recover: this node has a lease") {
			return nil
		}
		return err
	}
}

func recovered(ct *crashTest, survivor *harness.Node) {
	members, _ := ct.members()
	ct.Must(survivor.AwaitLease(ct.Wait()))
	generation := ct.status(survivor).Cluster
	for _, n := range members {
		if n == survivor {
			continue
		}
		ct.Must(n.Start(ct.Wait()))
		ct.awaitSuperseded(n, generation)
		ct.Must(harness.Await(ct.Within(retryTimeout), n.Name+" joins again", func(ctx context.Context) error {
			token, err := api.Call(ctx, survivor.Client, api.TokenRequest{})
			if err != nil {
				return err
			}
			joinCtx, cancel := context.WithTimeout(ct.Context(), 30*time.Second)
			defer cancel()
			_, err = api.Call(joinCtx, n.Client, api.JoinRequest{Token: token.Token})
			return errors.Join(err, ctx.Err())
		}))
		ct.wanted[n.Name] = state.Auto
	}
}
