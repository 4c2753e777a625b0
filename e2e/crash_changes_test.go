package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/spec"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// singleNodeChanges lists the changes of a single-node cluster, in the order in which they run.
var singleNodeChanges = []change{
	{
		name: "init", duration: 400 * time.Millisecond,
		pick: (*crashTest).only,
		begin: func(_ *crashTest, n, _ *harness.Node) command {
			return func(ctx context.Context) error {
				_, err := api.Call(ctx, n.Client, api.InitRequest{Profile: "wan"})
				return err
			}
		},
		after: func(ct *crashTest, n *harness.Node) {
			ct.wanted[n.Name] = state.Auto
			if p := ct.status(n).Profile; p == nil || *p != state.WAN {
				ct.Errorf("the profile is %v", p)
			}
			lan := state.LAN
			_, err := api.Call(ct.Wait(), n.Client, api.ProfileRequest{Set: &lan})
			ct.Must(err)
		},
	},
	{
		name: "restore", duration: 300 * time.Millisecond,
		pick: (*crashTest).only,
		begin: func(ct *crashTest, n, _ *harness.Node) command {
			s := &state.State{Groups: map[string]*state.Group{"web": &web}, Profile: state.LAN, LastGeneration: 5000}
			b := spec.BackupOf(s, false)
			return restoring(ct, n, b)
		},
		after: func(ct *crashTest, n *harness.Node) {
			ct.Await("web has a higher generation than the backup", func(context.Context) error {
				if g := ct.status(n).Groups; len(g) != 1 || g[0].Holder != n.Name || g[0].Generation <= 5000 {
					return fmt.Errorf("the groups are %+v", g)
				}
				return nil
			})
		},
	},
	{
		name: "leave --force", duration: 300 * time.Millisecond,
		pick: (*crashTest).only,
		begin: func(_ *crashTest, n, _ *harness.Node) command {
			return func(ctx context.Context) error { return api.Do(ctx, n.Client, api.LeaveRequest{Force: true}) }
		},
		after: func(ct *crashTest, n *harness.Node) {
			delete(ct.wanted, n.Name)
			if s := ct.status(n); s.Cluster != "" || ct.hasAddress(n, web4) {
				ct.Errorf("after it left: %+v", s)
			}
		},
	},
}

// clusterChanges lists the changes of a cluster with up to five nodes.
var clusterChanges = []change{
	{
		name: "join", duration: 1500 * time.Millisecond,
		pick:  (*crashTest).randomNonMember,
		begin: joining(""), after: joined(state.Auto),
	},
	{
		name: "join as a witness", duration: 1500 * time.Millisecond,
		pick:  (*crashTest).randomNonMember,
		begin: joining("witness"), after: joined(state.Witness),
	},
	{
		name: "leave", duration: 1500 * time.Millisecond, removesVoter: true,
		pick: expendable,
		begin: func(_ *crashTest, n, _ *harness.Node) command {
			return func(ctx context.Context) error { return api.Do(ctx, n.Client, api.LeaveRequest{}) }
		},
		after: gone,
	},
	{
		name: "remove", duration: 1500 * time.Millisecond, removesVoter: true,
		pick: expendable, via: (*crashTest).another,
		begin: removing, after: gone,
	},
	{
		name: "remove a dead node", duration: 1000 * time.Millisecond, removesVoter: true,
		pick: func(ct *crashTest) *harness.Node {
			n := expendable(ct)
			if n != nil {
				ct.Must(n.Kill())
			}
			return n
		},
		via: (*crashTest).another,
		begin: func(ct *crashTest, n, via *harness.Node) command {
			do := removing(ct, n, via)
			return func(ctx context.Context) error {
				if err := do(ctx); err != nil || n.Running() {
					return err
				}
				return n.Start(ctx)
			}
		},
		after: gone,
	},
	{
		name: "rejoin after a wipe", duration: 2500 * time.Millisecond, removesVoter: true,
		pick: func(ct *crashTest) *harness.Node {
			n := expendable(ct)
			if n != nil {
				ct.Must(n.Kill())
				ct.Must(os.RemoveAll(n.DataDir))
				ct.Must(n.Start(ct.Wait()))
			}
			return n
		},
		begin: func(ct *crashTest, n, _ *harness.Node) command {
			join := joining("")(ct, n, n)
			return func(ctx context.Context) error {
				err := join(ctx)
				if err == nil || !strings.Contains(err.Error(), "vipctl remove "+n.Name) {
					return err
				}
				if err := removing(ct, n, ct.another(n))(ctx); err != nil {
					return err
				}
				return join(ctx)
			}
		},
		after: joined(state.Auto),
	},
	role(state.Voter), role(state.Learner), role(state.Witness), role(state.Auto),
	voters(1), voters(3), voters(5), voters(0),
	{
		name: "change of address", duration: 2 * time.Second,
		pick: (*crashTest).randomMember,
		begin: func(ct *crashTest, n, _ *harness.Node) command {
			ct.Must(n.Terminate(ct.Wait()))
			first := n.Host.IPv4.Addr().String()
			second := secondAddress(n)
			if ct.moved[n.Name] {
				ct.editNodeFile(n, "listen: "+second, "listen: "+first)
			} else {
				ct.editNodeFile(n, "listen: "+first, "listen: "+second)
			}
			ct.moved[n.Name] = !ct.moved[n.Name]
			ct.Must(n.Start(ct.Wait()))
			return n.AwaitLease
		},
		after: func(*crashTest, *harness.Node) {},
	},
	{
		name: "secret rotate", duration: time.Second,
		pick: (*crashTest).randomMember,
		begin: func(_ *crashTest, n, _ *harness.Node) command {
			return func(ctx context.Context) error {
				_, err := api.Call(ctx, n.Client, api.SecretRotateRequest{})
				return err
			}
		},
		after: func(*crashTest, *harness.Node) {},
	},
	{
		name: "restore", duration: 300 * time.Millisecond,
		pick: (*crashTest).randomMember,
		begin: func(ct *crashTest, n, _ *harness.Node) command {
			b, err := api.Call(ct.Wait(), n.Client, api.BackupRequest{})
			ct.Must(err)
			b.LastGeneration += 1000 // as if the backup came from an older cluster
			return restoring(ct, n, b)
		},
		after: func(*crashTest, *harness.Node) {},
	},
	{
		name: "recover", duration: 600 * time.Millisecond, removesVoter: true,
		pick: loseQuorum, begin: recovering, after: recovered,
	},
}
