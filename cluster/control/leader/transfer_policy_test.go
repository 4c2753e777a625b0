package leader

import (
	"testing"
	"time"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/uptime"
)

// links maps each node to the peers that it cannot reach.
type links = health.Connectivity

func TestBetterLeader(t *testing.T) {
	type nodes = []string
	all := nodes{"a", "b", "c"}
	for name, c := range map[string]struct {
		udp        links
		candidates nodes
		want       string
	}{
		"fully connected":                  {links{"a": nil, "b": nil, "c": nil}, all, ""},
		"a to b is broken":                 {links{"a": nil, "b": {"a"}, "c": nil}, all, "c"},
		"b to a is broken":                 {links{"a": {"b"}, "b": nil, "c": nil}, all, "c"},
		"both directions are broken":       {links{"a": {"b"}, "b": {"a"}, "c": nil}, all, "c"},
		"broken link between followers":    {links{"a": nil, "b": {"c"}, "c": nil}, all, ""},
		"no candidate is better":           {links{"a": nil, "b": {"a", "c"}, "c": nil}, all, ""},
		"the better node is a learner":     {links{"a": nil, "b": {"a"}, "c": nil}, nodes{"a", "b"}, ""},
		"the better node has not reported": {links{"a": nil, "b": {"a"}}, all, ""},
		"the leader cannot send":           {links{"a": nil, "b": {"a"}, "c": {"a"}}, all, ""},
		"the leader cannot receive":        {links{"a": {"b", "c"}, "b": nil, "c": nil}, all, ""},
		"a to a learner is broken":         {links{"a": nil, "b": nil, "d": {"a"}}, nodes{"a", "b"}, "b"},
		"the best of several": {
			links{"a": nil, "b": {"a"}, "c": nil, "d": {"a", "c"}, "e": nil}, nodes{"a", "b", "c", "d", "e"}, "e",
		},
		"the first of equals": {
			links{"a": nil, "b": {"a"}, "c": nil, "d": nil}, nodes{"d", "c", "b", "a"}, "c",
		},
		"two broken links": {
			links{"a": {"b"}, "b": {"a"}, "c": {"d"}, "d": {"c"}, "e": nil}, nodes{"a", "b", "c", "d", "e"}, "e",
		},
	} {
		if got := betterLeader("a", c.candidates, nil, c.udp, nil); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// A witness leads only while it is better connected than every host.
func TestBetterLeaderThanAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		udp    links
		leader string
		want   string
	}{
		"fully connected":           {links{"a": nil, "b": nil, "w": nil}, "w", "a"},
		"one host is down":          {links{"b": nil, "w": nil}, "w", "b"},
		"one host is unreachable":   {links{"a": nil, "b": {"a"}, "w": {"a"}}, "w", "b"},
		"the hosts are partitioned": {links{"a": {"b"}, "b": {"a"}, "w": nil}, "w", ""},
		"a partitioned host leads":  {links{"a": {"b"}, "b": {"a"}, "w": nil}, "a", "w"},
		"a host leads":              {links{"a": nil, "b": nil, "w": nil}, "a", ""},
	} {
		if got := betterLeader(c.leader, []string{"a", "b", "w"}, []string{"w"}, c.udp, nil); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// Leadership settles for every combination of broken links among four nodes.
func TestBetterLeaderIsFinal(t *testing.T) {
	members := []string{"a", "b", "c", "d"}
	for bits := range 1 << 12 {
		h := links{}
		for i, m := range members {
			h[m] = nil
			for j, other := range members {
				if i != j && bits&(1<<(3*i+(j-i+4)%4-1)) != 0 {
					h[m] = append(h[m], other)
				}
			}
		}
		leader := "a"
		for range members {
			if better := betterLeader(leader, members, []string{"c"}, h, nil); better != "" {
				leader = better
			}
		}
		if better := betterLeader(leader, members, []string{"c"}, h, nil); better != "" {
			t.Fatalf("%v: %s would transfer to %s after four transfers", h, leader, better)
		}
	}
}

// The leader transfers once another voter has been better for a while, and tries the next if that one does not take
// over.
func TestTransferPolicy(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c", "d")
	policy := &transferPolicy{self: "a"}
	now := uptime.Instant(1 << 40)
	next := func(after time.Duration, udp links) string {
		now = now.Add(after)
		to, _ := policy.next(now, view, udp, nil)
		return to
	}
	broken := links{"a": {"d"}, "b": nil, "c": nil, "d": nil}
	delay := health.UDPTimeout(view)
	clustertest.Diff(t, "at once", "", next(0, broken))
	clustertest.Diff(t, "during the delay", "", next(delay/2, broken))
	clustertest.Diff(t, "when no voter reaches d", "", next(0, links{"a": {"d"}, "b": {"d"}, "c": {"d"}, "d": nil}))
	clustertest.Diff(t, "after the delay restarted", "", next(delay/2, broken))
	clustertest.Diff(t, "after the delay", "b", next(delay, broken))
	clustertest.Diff(t, "after the transfer to b failed", "c", next(time.Millisecond, broken))
	clustertest.Diff(t, "after all transfers failed", "", next(time.Millisecond, broken))
	clustertest.Diff(t, "after the backoff", "", next(transferBackoff+time.Second, broken))
	clustertest.Diff(t, "after another delay", "b", next(delay, broken))
}

// Transfers to and from a witness wait longer.
func TestTransferWithAWitness(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "w")
	view.Nodes["w"].Wanted = state.Witness
	for leader, c := range map[string]struct {
		udp links
		to  string
	}{
		"a": {links{"a": {"b"}, "b": {"a"}, "w": nil}, "w"},
		"w": {links{"a": nil, "b": nil, "w": nil}, "a"},
	} {
		policy := &transferPolicy{self: leader}
		now := uptime.Instant(1 << 40)
		policy.next(now, view, c.udp, nil)
		early, _ := policy.next(now.Add(health.UDPTimeout(view)+time.Millisecond), view, c.udp, nil)
		late, _ := policy.next(now.Add(witnessTransferDelay), view, c.udp, nil)
		clustertest.Diff(t, "early and late target of "+leader, []string{"", c.to}, []string{early, late})
	}
}

// A witness keeps the leadership that a host has given up in order to stop voting.
func TestNoTransferToAVoterThatIsAboutToGo(t *testing.T) {
	for name, change := range map[string]func(*state.Node){
		"leaving": func(n *state.Node) { n.Leaving = true },
		"learner": func(n *state.Node) { n.Wanted = state.Learner },
	} {
		view := clustertest.ClusterOf(t, "a", "b", "w")
		view.Nodes["w"].Wanted = state.Witness
		change(view.Nodes["a"])
		udp := links{"a": nil, "w": nil}
		policy := &transferPolicy{self: "w"}
		now := uptime.Instant(1 << 40)
		policy.next(now, view, udp, nil)
		to, _ := policy.next(now.Add(witnessTransferDelay), view, udp, nil)
		clustertest.Diff(t, "target if a is "+name, "", to)
	}
}

// A host with the role learner leads while the other host is down, because it cannot be demoted then.
func TestTransferToAVoterThatCannotBeDemoted(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "w")
	view.Nodes["w"].Wanted = state.Witness
	view.Nodes["a"].Wanted = state.Learner
	view.Nodes["b"].Incarnation = ""
	udp := links{"a": nil, "w": nil}
	policy := &transferPolicy{self: "w"}
	now := uptime.Instant(1 << 40)
	policy.next(now, view, udp, nil)
	to, _ := policy.next(now.Add(witnessTransferDelay), view, udp, nil)
	clustertest.Diff(t, "target", "a", to)
}

// A leader that accepts no TCP connections transfers leadership.
func TestTransferBehindAFirewall(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	udp := links{"a": nil, "b": nil, "c": nil}
	tcp := links{"b": {"a"}, "c": {"a"}}
	policy := &transferPolicy{self: "a"}
	now := uptime.Instant(1 << 40)
	policy.next(now, view, udp, tcp)
	to, _ := policy.next(now.Add(health.UDPTimeout(view)), view, udp, tcp)
	clustertest.Diff(t, "target", "b", to)
}
