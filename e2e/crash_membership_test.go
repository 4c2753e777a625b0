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
	command   = func(context.Context) error
	beginning = func(u *tour, n, via *harness.Node) command
)

func (u *tour) only() *harness.Node { return u.Nodes[0] }

// restoring restores a backup from a file.
func restoring(u *tour, n *harness.Node, b spec.Backup) command {
	text, err := b.Marshal()
	u.Must(err)
	b, err = spec.ParseBackup("backup", text)
	u.Must(err)
	return func(ctx context.Context) error {
		_, err := api.Call(ctx, n.Client, api.RestoreRequest{Backup: b})
		return err
	}
}

// expendable chooses a member that the cluster can lose.
func expendable(u *tour) *harness.Node {
	members, _ := u.members()
	if len(members) < u.keeps || len(members) > 3 && u.voters() < 3 {
		return nil
	}
	return u.any(members)
}

func joining(role string) beginning {
	return func(u *tour, n, _ *harness.Node) command {
		once := u.rand.IntN(2) == 0
		var token api.TokenText
		return func(ctx context.Context) error {
			if token.Token == "" {
				via, err := u.Quorate(ctx)
				if err != nil {
					return err
				}
				if token, err = api.Call(ctx, via.Client, api.TokenRequest{WithSecret: !once}); err != nil {
					return err
				}
			}
			_, err := api.Call(ctx, n.Client, api.JoinRequest{Token: token.Token, Role: role})
			if err != nil && (strings.Contains(err.Error(), "vipctl token") || strings.Contains(err.Error(), "used already")) {
				token = api.TokenText{}
			}
			return err
		}
	}
}

func joined(role state.Role) func(*tour, *harness.Node) {
	return func(u *tour, n *harness.Node) { u.wanted[n.Name] = role }
}

func gone(u *tour, n *harness.Node) { delete(u.wanted, n.Name) }

func removing(_ *tour, n, via *harness.Node) command {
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
		name: "role " + name, lasts: 800 * time.Millisecond, fewer: true,
		pick: func(u *tour) *harness.Node {
			members, _ := u.members()
			n := u.any(members)
			learners := 0
			for name, is := range u.wanted {
				if is == state.Learner && name != n.Name {
					learners++
				}
			}
			if r == state.Learner && learners > 0 || u.wanted[n.Name] == r {
				return nil
			}
			witnesses := 0
			for _, is := range u.wanted {
				if is == state.Witness {
					witnesses++
				}
			}
			if r == state.Witness && witnesses > 0 || r == state.Voter && u.limit != 0 {
				return nil
			}
			return n
		},
		via: (*tour).another,
		begin: func(_ *tour, n, via *harness.Node) command {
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
		name: fmt.Sprintf("%d voters", limit), lasts: 2 * time.Second, fewer: true,
		pick: func(u *tour) *harness.Node {
			if limit != 0 && slices.ContainsFunc(u.Nodes, func(n *harness.Node) bool { return u.wanted[n.Name] == state.Voter }) {
				return nil
			}
			members, _ := u.members()
			return u.any(members)
		},
		begin: func(_ *tour, n, _ *harness.Node) command {
			return func(ctx context.Context) error {
				_, err := api.Call(ctx, n.Client, api.VotersRequest{Limit: &limit})
				return err
			}
		},
		after: func(u *tour, _ *harness.Node) { u.limit = limit },
	}
}

// loseMajority kills enough members that no majority remains. It returns a remaining one with the newest log.
func loseMajority(u *tour) *harness.Node {
	members, _ := u.members()
	if u.limit == 1 {
		return nil
	}
	left := u.any(members)
	for _, n := range members {
		if n != left {
			u.Must(n.Kill())
		}
	}
	<-time.After(time.Second) // their leases, of which recover is told that they are over
	return left
}

func recovering(u *tour, n, _ *harness.Node) command {
	var lost []string
	for name := range u.wanted {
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

func recovered(u *tour, left *harness.Node) {
	members, _ := u.members()
	u.Must(left.AwaitLease(u.Wait()))
	generation := u.status(left).Cluster
	for _, n := range members {
		if n == left {
			continue
		}
		u.Must(n.Start(u.Wait()))
		u.superseded(n, generation)
		u.Must(harness.Await(u.Within(againLimit), n.Name+" joins again", func(ctx context.Context) error {
			token, err := api.Call(ctx, left.Client, api.TokenRequest{})
			if err != nil {
				return err
			}
			limited, cancel := context.WithTimeout(u.Context(), 30*time.Second)
			defer cancel()
			_, err = api.Call(limited, n.Client, api.JoinRequest{Token: token.Token})
			return errors.Join(err, ctx.Err())
		}))
		u.wanted[n.Name] = state.Auto
	}
}
