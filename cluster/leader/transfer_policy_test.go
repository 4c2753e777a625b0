package leader

import (
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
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
		"fully connected":                                        {links{"a": nil, "b": nil, "c": nil}, all, ""},
		"b does not hear the leader":                             {links{"a": nil, "b": {"a"}, "c": nil}, all, "c"},
		"the leader does not hear b":                             {links{"a": {"b"}, "b": nil, "c": nil}, all, "c"},
		"neither hears the other":                                {links{"a": {"b"}, "b": {"a"}, "c": nil}, all, "c"},
		"broken link between followers":                          {links{"a": nil, "b": {"c"}, "c": nil}, all, ""},
		"no candidate is better":                                 {links{"a": nil, "b": {"a", "c"}, "c": nil}, all, ""},
		"the better node is a learner":                           {links{"a": nil, "b": {"a"}, "c": nil}, nodes{"a", "b"}, ""},
		"the better node has not reported":                       {links{"a": nil, "b": {"a"}}, all, ""},
		"nobody hears the leader":                                {links{"a": nil, "b": {"a"}, "c": {"a"}}, all, ""},
		"the leader hears nobody":                                {links{"a": {"b", "c"}, "b": nil, "c": nil}, all, ""},
		"two voters and a learner that does not hear the leader": {links{"a": nil, "b": nil, "d": {"a"}}, nodes{"a", "b"}, "b"},
		"the best of several":                                    {links{"a": nil, "b": {"a"}, "c": nil, "d": {"a", "c"}, "e": nil}, nodes{"a", "b", "c", "d", "e"}, "e"},
		"the first of equals":                                    {links{"a": nil, "b": {"a"}, "c": nil, "d": nil}, nodes{"d", "c", "b", "a"}, "c"},
		"a partition that leaves each a majority":                {links{"a": {"b"}, "b": {"a"}, "c": {"d"}, "d": {"c"}, "e": nil}, nodes{"a", "b", "c", "d", "e"}, "e"},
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
		"fully connected":                  {links{"a": nil, "b": nil, "w": nil}, "w", "a"},
		"the other one is dead":            {links{"b": nil, "w": nil}, "w", "b"},
		"it does not hear the other one":   {links{"a": nil, "b": {"a"}, "w": {"a"}}, "w", "b"},
		"the hosts do not hear each other": {links{"a": {"b"}, "b": {"a"}, "w": nil}, "w", ""},
		"a host cannot lead":               {links{"a": {"b"}, "b": {"a"}, "w": nil}, "a", "w"},
		"a host leads":                     {links{"a": nil, "b": nil, "w": nil}, "a", ""},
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
	now := promise.Instant(1 << 40)
	look := func(after time.Duration, udp links) string {
		now = now.Add(after)
		to, _ := policy.next(now, view, udp, nil)
		return to
	}
	apart := links{"a": {"d"}, "b": nil, "c": nil, "d": nil}
	limit := health.UDPTimeout(view)
	clustertest.Diff(t, "at once", "", look(0, apart))
	clustertest.Diff(t, "a little later", "", look(limit/2, apart))
	clustertest.Diff(t, "when no voter hears d", "", look(0, links{"a": {"d"}, "b": {"d"}, "c": {"d"}, "d": nil}))
	clustertest.Diff(t, "after the delay restarted", "", look(limit/2, apart))
	clustertest.Diff(t, "after the delay", "b", look(limit, apart))
	clustertest.Diff(t, "when b does not take it", "c", look(time.Millisecond, apart))
	clustertest.Diff(t, "when nobody takes it", "", look(time.Millisecond, apart))
	clustertest.Diff(t, "after the backoff", "", look(transferBackoff+time.Second, apart))
	clustertest.Diff(t, "after another delay", "b", look(limit, apart))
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
		now := promise.Instant(1 << 40)
		policy.next(now, view, c.udp, nil)
		early, _ := policy.next(now.Add(health.UDPTimeout(view)+time.Millisecond), view, c.udp, nil)
		late, _ := policy.next(now.Add(witnessTransferDelay), view, c.udp, nil)
		clustertest.Diff(t, "early and late target of "+leader, []string{"", c.to}, []string{early, late})
	}
}

// A leader that accepts no TCP connections transfers leadership.
func TestTransferBehindAFirewall(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	udp, tcp := links{"a": nil, "b": nil, "c": nil}, links{"b": {"a"}, "c": {"a"}}
	policy, now := &transferPolicy{self: "a"}, promise.Instant(1<<40)
	policy.next(now, view, udp, tcp)
	to, _ := policy.next(now.Add(health.UDPTimeout(view)), view, udp, tcp)
	clustertest.Diff(t, "target", "b", to)
}
