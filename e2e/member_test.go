package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/e2e/harness"
)

// roles returns the roles of the members, according to a node.
func (s *scenario) roles(by *harness.Node) map[string]string {
	s.Helper()
	roles := map[string]string{}
	for _, n := range s.status(by).Nodes {
		roles[n.Name] = n.Role
	}
	return roles
}

// Three daemons form a cluster in which all nodes vote and have the same state.
func TestFormCluster(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true}))
	one := s.Nodes[0]
	two := s.Nodes[1]
	three := s.Nodes[2]
	t.Log("a daemon without a cluster explains what to do")
	_, err := api.Call(s.Wait(), two.Client, api.TokenRequest{})
	if err == nil || !strings.Contains(err.Error(), "vipctl init") {
		t.Errorf("token on a node without a cluster: %v", err)
	}
	_, err = api.Call(s.Wait(), two.Client, api.JoinRequest{Token: "nonsense"})
	if err == nil || !strings.Contains(err.Error(), "vipctl token") {
		t.Errorf("join with an invalid token: %v", err)
	}
	t.Log("init on node1 is idempotent")
	first, err := api.Call(s.Wait(), one.Client, api.InitRequest{})
	s.Must(err)
	again, err := api.Call(s.Wait(), one.Client, api.InitRequest{})
	s.Must(err)
	if !again.Already || again.Cluster != first.Cluster {
		t.Errorf("second init = %+v, want the cluster of the first: %+v", again, first)
	}
	t.Log("node2 joins through node1, and node3 through node2")
	for _, join := range [][2]*harness.Node{{two, one}, {three, two}} {
		token, err := api.Call(s.Wait(), join[1].Client, api.TokenRequest{WithSecret: join[0] == two})
		s.Must(err)
		result, err := api.Call(s.Wait(), join[0].Client, api.JoinRequest{Token: token.Token})
		s.Must(err)
		if result.Cluster != first.Cluster || result.Role != "voter" {
			t.Errorf("%s joined %+v", join[0], result)
		}
	}
	s.awaitHealthy()
	// A follower learns of a commit a moment after the leader.
	want := map[string]string{"node1": "voter", "node2": "voter", "node3": "voter"}
	for _, n := range s.Nodes {
		s.Await(n.Name+" sees three voters", func(context.Context) error {
			if diff := cmp.Diff(want, s.roles(n)); diff != "" {
				return fmt.Errorf("roles (-want +got)\n%s", diff)
			}
			return nil
		})
	}
	if result, err := api.Call(s.Wait(), two.Client, api.InitRequest{}); err != nil || !result.Already ||
		result.Cluster != first.Cluster {
		t.Errorf("init on a member must change nothing: %+v, %v", result, err)
	}
}

// `vipctl join` also reconnects a member, for example after a missed rotation of the secret. That must not reset its role.
func TestJoinKeepsTheRoleOfAMember(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	leader := s.leader()
	member := s.follower()
	_, err := api.Call(s.Wait(), leader.Client, api.RoleRequest{Node: member.Name, Role: "witness"})
	s.Must(err)
	token, err := api.Call(s.Wait(), leader.Client, api.TokenRequest{})
	s.Must(err)

	bin, err := harness.Binaries(s.Context())
	s.Must(err)
	join := exec.CommandContext(s.Wait(), filepath.Join(bin, "vipctl"), "--socket", member.Socket, "join", "-")
	join.Stdin = strings.NewReader(token.Token)
	if out, err := join.CombinedOutput(); err != nil {
		t.Fatalf("vipctl join: %v\n%s", err, out)
	}

	if role := s.roles(leader)[member.Name]; role != "witness" {
		t.Errorf("%s is a %s after vipctl join, want it to remain a witness", member, role)
	}
}

// Members join and leave while addresses are held.
func TestJoinAndLeave(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	w := s.watch(web4, web6)
	holder, at := s.holder("web"), time.Now()
	var added []*harness.Node
	for _, name := range []string{"node4", "node5"} {
		w.step("%s joins", name)
		n, err := s.AddNode(s.Wait(), name)
		s.Must(err)
		added = append(added, n)
	}
	s.awaitHealthy()
	s.Await("there are five voters", func(context.Context) error {
		voters := 0
		for _, role := range s.roles(s.leader()) {
			if role == "voter" {
				voters++
			}
		}
		if voters != 5 {
			return fmt.Errorf("%d voters", voters)
		}
		return nil
	})
	w.awaitHeld("web", holder, web4, web6)
	w.checkUninterrupted(web4, at)

	w.step("the holder %s leaves", holder)
	at = time.Now()
	s.Must(api.Do(s.Wait(), holder.Client, api.LeaveRequest{}))
	if s.hasAddress(holder, web4) || s.hasAddress(holder, web6) {
		t.Errorf("%s has addresses after it left", holder)
	}
	w.awaitTakeover("web", holder, web4, web6)
	w.checkDowntime(web4, at, plannedLimit)
	if status := s.status(holder); status.Cluster != "" {
		t.Errorf("%s still reports cluster %s after leaving", holder, status.Cluster)
	}
	if _, ok := s.roles(s.leader())[holder.Name]; ok {
		t.Errorf("%s is still a member", holder)
	}

	leader := s.leader()
	w.step("the leader %s leaves", leader)
	s.move("web", s.Except(holder, leader)[0])
	at = time.Now()
	s.Must(api.Do(s.Wait(), leader.Client, api.LeaveRequest{}))
	w.awaitTakeover("web", leader, web4, web6)
	w.checkUninterrupted(web4, at)

	w.step("%s comes back", holder)
	_, err := s.Join(s.Wait(), holder, added[0])
	s.Must(err)
	s.move("web", holder)
	w.awaitHeld("web", holder, web4, web6)
}

// Neither a copy of a data directory nor a new host with the name of a member gets an address.
func TestImpostors(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.Nodes[1]
	s.move("web", n)
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	at := time.Now()

	w.step("a second host named %s tries to join", n)
	duplicate, err := s.AddHost(s.Wait(), "double", harness.NodeOptions{Name: n.Name})
	s.Must(err)
	token, err := api.Call(s.Wait(), s.Nodes[0].Client, api.TokenRequest{})
	s.Must(err)
	if _, err := api.Call(s.Wait(), duplicate.Client, api.JoinRequest{Token: token.Token}); err == nil {
		t.Error("the duplicate was admitted")
	} else if !strings.Contains(err.Error(), n.Name) || !strings.Contains(err.Error(), "`node: NAME`") {
		t.Errorf("join = %v, want an error with the node's name and a remedy", err)
	}
	s.Must(duplicate.Kill())

	w.step("a copy of %s's data directory starts on a third host", n)
	clone := s.clone(n)
	if err := clone.Start(s.Wait()); err != nil {
		t.Logf("the copy does not start: %v", err)
	}
	// This is long enough for several leases and elections.
	w.observe(3 * time.Second)
	for _, impostor := range []*harness.Node{duplicate, clone} {
		if s.hasAddress(impostor, web4) || s.hasAddress(impostor, web6) {
			t.Errorf("%s on %s has addresses", impostor, impostor.Host)
		}
	}
	if clone.Running() {
		if status := s.status(clone); status.Quorum {
			t.Errorf("the copy has a lease")
		}
		s.Must(clone.Kill())
	}
	w.step("the copy is gone")
	w.awaitServed("node2", web4, web6)
	w.checkDowntime(web4, at, failoverLimit)
}

// clone returns a new host with a copy of a node's data directory. Its daemon is not running.
func (s *scenario) clone(n *harness.Node) *harness.Node {
	s.Helper()
	clone, err := s.AddHost(s.Wait(), "clone", harness.NodeOptions{Name: n.Name})
	s.Must(err)
	s.Must(clone.Kill())
	s.Must(os.RemoveAll(clone.DataDir))
	if out, err := exec.CommandContext(s.Wait(), "cp", "-a", n.DataDir, clone.DataDir).CombinedOutput(); err != nil {
		s.Fatalf("copy: %v: %s", err, out)
	}
	return clone
}

// The cluster takes a clone with the same IP address for the node. The remedy that the node prints gives it its place back.
func TestCloneReplacesAnIsolatedNode(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	s.apply(web)
	n := s.Except(s.leader())[0]
	forgetNeighbours := func() {
		for _, member := range s.Nodes {
			s.ip(member, "neighbour", "flush", "all")
		}
	}
	s.Must(n.Host.Cut())
	clone := s.clone(n)
	s.ip(clone, "address", "add", n.Host.IPv4.String(), "dev", "eth0")
	s.editNodeFile(clone, clone.Host.IPv4.Addr().String(), n.Host.IPv4.Addr().String())
	forgetNeighbours()
	s.Must(clone.Start(s.Wait()))
	s.Await("the clone has a lease", func(context.Context) error {
		if status := s.status(clone); !status.Quorum || status.CatchingUp {
			return fmt.Errorf("conditions = %q", status.Conditions)
		}
		return nil
	})
	s.Must(clone.Host.Cut())
	s.Must(n.Host.Repair())
	forgetNeighbours()
	s.awaitCondition(n, condition.DuplicateNode, n.Name)

	s.Must(clone.Kill())
	s.Must(os.RemoveAll(clone.DataDir))
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Start(s.Wait()))
	s.awaitHealthy()
}

// If all daemons stop at once, no acknowledged change is lost, and the addresses return automatically.
func TestWholeClusterRestarts(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	groups, addrs := tenGroups()
	s.apply(groups...)
	s.drain(s.Nodes[2], true)
	before, err := api.Call(s.Wait(), s.Nodes[0].Client, api.SpecRequest{})
	s.Must(err)
	roles := s.roles(s.Nodes[0])
	check := func(s *scenario) {
		s.Helper()
		for i, n := range s.Nodes {
			s.Must(n.Start(s.Wait()))
			if i > 0 {
				continue
			}
			if err := api.Do(s.Wait(), n.Client, api.LeaveRequest{}); err == nil ||
				!strings.Contains(err.Error(), "does not know the cluster's members yet") {
				s.Errorf("leave on %s without quorum = %v, want a refusal", n, err)
			}
		}
		s.awaitHealthy()
		for _, n := range s.Nodes {
			after, err := api.Call(s.Wait(), n.Client, api.SpecRequest{})
			s.Must(err)
			if diff := cmp.Diff(before, after, samePrefix); diff != "" {
				s.Errorf("%s: specification (-before +after)\n%s", n, diff)
			}
			if diff := cmp.Diff(roles, s.roles(n)); diff != "" {
				s.Errorf("%s: members (-before +after)\n%s", n, diff)
			}
		}
		w := s.watch(addrs...)
		for _, g := range groups {
			holder := s.holder(g.Name)
			w.awaitHeld(g.Name, holder, g.IPs()...)
			if holder == s.Nodes[2] {
				s.Errorf("%s holds %s although it is drained", holder, g.Name)
			}
		}
		w.settle()
	}
	s.step("killed", func(s *scenario) {
		for _, n := range s.Nodes {
			s.Must(n.Kill())
		}
		check(s)
	})
	s.step("stopped cleanly", func(s *scenario) {
		for _, n := range s.Nodes {
			s.Must(n.Terminate(s.Wait()))
		}
		for _, n := range s.Nodes {
			for _, addr := range addrs {
				if s.hasAddress(n, addr) {
					s.Errorf("%s has %s after a clean stop", n, addr)
				}
			}
		}
		check(s)
	})
}

// One of two voters returns with a new address and an old log. The other voter must find it there, because only the other
// can become the leader, and no quorum has ever recorded the new address.
func TestOneOfTwoVotersChangesAddress(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 2)
	s.apply(web)
	leader, moved := s.leader(), s.follower()
	s.Must(moved.Kill())
	if _, err := api.Call(s.Within(500*time.Millisecond), leader.Client, api.ApplyRequest{}); err == nil {
		t.Fatal("a command was committed without quorum")
	}
	s.Must(leader.Kill()) // Both nodes must start without knowing where the other one is.
	s.readdress(moved, "10.9.0.77")
	s.Must(moved.Start(s.Wait()))
	s.Must(leader.Start(s.Wait()))
	s.awaitHealthy()
	for _, n := range s.status(leader).Nodes {
		if n.Name == moved.Name && !strings.HasPrefix(n.Address, "10.9.0.77:") {
			t.Errorf("address = %s, want 10.9.0.77", n.Address)
		}
	}
}

// A join is blocked by the firewall of the new host. It continues when the firewall is open, and can be repeated.
func TestJoinBehindAFirewall(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	n, err := s.AddHost(s.Wait(), "late", harness.NodeOptions{})
	s.Must(err)
	nft := func(command string) {
		t.Helper()
		if out, err := n.Host.Command(t.Context(), "nft", command).CombinedOutput(); err != nil {
			t.Fatalf("nft %s: %v: %s", command, err, out)
		}
	}
	nft("add table ip t")
	nft("add chain ip t in { type filter hook input priority 0; }")
	nft("add rule ip t in tcp dport 7957 drop")
	token, err := api.Call(s.Wait(), s.Nodes[0].Client, api.TokenRequest{})
	s.Must(err)
	steps := make(chan string, 100)
	client := api.NewClient(n.Socket, func(step string) { steps <- step })
	ctx, cancel := context.WithCancel(s.Wait())
	done := make(chan error, 1)
	go func() {
		_, err := api.Call(ctx, client, api.JoinRequest{Token: token.Token})
		done <- err
	}()
	for named := false; !named; {
		select {
		case step := <-steps:
			named = strings.Contains(step, ":7957")
		case err := <-done:
			t.Fatalf("join ended: %v", err)
		}
	}
	cancel()
	if <-done == nil {
		t.Fatal("join succeeded despite the firewall")
	}
	nft("delete table ip t")
	_, err = api.Call(s.Wait(), n.Client, api.JoinRequest{Token: token.Token})
	s.Must(err)
}
