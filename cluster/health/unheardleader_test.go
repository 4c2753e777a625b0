package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

func TestBetterLeader(t *testing.T) {
	type who = []string
	all := who{"a", "b", "c"}
	for name, c := range map[string]struct {
		unheard    Connectivity
		candidates who
		want       string
	}{
		"all hear all":                            {Connectivity{"a": nil, "b": nil, "c": nil}, all, ""},
		"b does not hear the leader":              {Connectivity{"a": nil, "b": {"a"}, "c": nil}, all, "c"},
		"the leader does not hear b":              {Connectivity{"a": {"b"}, "b": nil, "c": nil}, all, "c"},
		"neither hears the other":                 {Connectivity{"a": {"b"}, "b": {"a"}, "c": nil}, all, "c"},
		"what does not concern the leader":        {Connectivity{"a": nil, "b": {"c"}, "c": nil}, all, ""},
		"the other one is no better":              {Connectivity{"a": nil, "b": {"a", "c"}, "c": nil}, all, ""},
		"the other one does not vote":             {Connectivity{"a": nil, "b": {"a"}, "c": nil}, who{"a", "b"}, ""},
		"nothing is known of the other one":       {Connectivity{"a": nil, "b": {"a"}}, all, ""},
		"nobody hears the leader":                 {Connectivity{"a": nil, "b": {"a"}, "c": {"a"}}, all, ""},
		"the leader hears nobody":                 {Connectivity{"a": {"b", "c"}, "b": nil, "c": nil}, all, ""},
		"two voters and a learner that is deaf":   {Connectivity{"a": nil, "b": nil, "d": {"a"}}, who{"a", "b"}, "b"},
		"the best of several":                     {Connectivity{"a": nil, "b": {"a"}, "c": nil, "d": {"a", "c"}, "e": nil}, who{"a", "b", "c", "d", "e"}, "e"},
		"the first of several that are as good":   {Connectivity{"a": nil, "b": {"a"}, "c": nil, "d": nil}, who{"d", "c", "b", "a"}, "c"},
		"a partition that leaves each a majority": {Connectivity{"a": {"b"}, "b": {"a"}, "c": {"d"}, "d": {"c"}, "e": nil}, who{"a", "b", "c", "d", "e"}, "e"},
	} {
		if got := c.unheard.BetterLeader("a", c.candidates, nil, nil); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// A witness leads only while it is the one that hears the others best.
func TestBetterLeaderThanAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		unheard Connectivity
		leader  string
		want    string
	}{
		"all hear all":                     {Connectivity{"a": nil, "b": nil, "w": nil}, "w", "a"},
		"the other one is dead":            {Connectivity{"b": nil, "w": nil}, "w", "b"},
		"it does not hear the other one":   {Connectivity{"a": nil, "b": {"a"}, "w": {"a"}}, "w", "b"},
		"the hosts do not hear each other": {Connectivity{"a": {"b"}, "b": {"a"}, "w": nil}, "w", ""},
		"a host cannot lead":               {Connectivity{"a": {"b"}, "b": {"a"}, "w": nil}, "a", "w"},
		"a host leads":                     {Connectivity{"a": nil, "b": nil, "w": nil}, "a", ""},
	} {
		if got := c.unheard.BetterLeader(c.leader, []string{"a", "b", "w"}, []string{"w"}, nil); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// The new leader does not hand the leadership back.
func TestBetterLeaderIsFinal(t *testing.T) {
	members := []string{"a", "b", "c", "d"}
	for bits := range 1 << 12 {
		h := Connectivity{}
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
			if better := h.BetterLeader(leader, members, []string{"c"}, nil); better != "" {
				leader = better
			}
		}
		if better := h.BetterLeader(leader, members, []string{"c"}, nil); better != "" {
			t.Fatalf("%v: %s is to give way to %s, after four others", h, leader, better)
		}
	}
}

func TestAmong(t *testing.T) {
	h := Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}
	of := h.Among(map[string]bool{"a": true, "b": true})
	if len(of) != 3 || len(of["a"]) != 1 || of["a"][0] != "b" || len(of["b"]) != 0 || len(of["c"]) != 1 {
		t.Errorf("of a and b: %v", of)
	}
	if len(h) != 3 || len(h["a"]) != 2 {
		t.Errorf("it changed %v", h)
	}
}

// A leader makes way if another is better for a while, and asks another than the one who did not take it.
func TestTransfer(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c", "d")
	y := &UnheardLeader{Self: "a"}
	now := promise.Instant(1 << 40)
	look := func(after time.Duration, unheard Connectivity) string {
		now = now.Add(after)
		to, _ := y.Next(now, view, unheard, nil)
		return to
	}
	apart := Connectivity{"a": {"d"}, "b": nil, "c": nil, "d": nil}
	limit := silenceLimit(view)
	clustertest.Diff(t, "at once", "", look(0, apart))
	clustertest.Diff(t, "a little later", "", look(limit/2, apart))
	clustertest.Diff(t, "when the others miss it too", "", look(0, Connectivity{"a": {"d"}, "b": {"d"}, "c": {"d"}, "d": nil}))
	clustertest.Diff(t, "from the beginning", "", look(limit/2, apart))
	clustertest.Diff(t, "when it lasted", "b", look(limit, apart))
	clustertest.Diff(t, "when b does not take it", "c", look(time.Millisecond, apart))
	clustertest.Diff(t, "when nobody takes it", "", look(time.Millisecond, apart))
	clustertest.Diff(t, "when that was long ago", "", look(transferRetry+time.Second, apart))
	clustertest.Diff(t, "and goes on", "b", look(limit, apart))
}

// A witness may notice later than the leader that a host has died, and has something to write down when it was elected.
func TestTransferWithAWitness(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "w")
	view.Nodes["w"].Wanted = state.Witness
	for leader, c := range map[string]struct {
		unheard Connectivity
		to      string
	}{
		"a": {Connectivity{"a": {"b"}, "b": {"a"}, "w": nil}, "w"},
		"w": {Connectivity{"a": nil, "b": nil, "w": nil}, "a"},
	} {
		y := &UnheardLeader{Self: leader}
		now := promise.Instant(1 << 40)
		y.Next(now, view, c.unheard, nil)
		early, _ := y.Next(now.Add(silenceLimit(view)+time.Millisecond), view, c.unheard, nil)
		late, _ := y.Next(now.Add(witnessPatience), view, c.unheard, nil)
		clustertest.Diff(t, "who is asked by "+leader+", after some moments and when it lasts", []string{"", c.to}, []string{early, late})
	}
}

// A leader to which others cannot connect makes way.
func TestTransferBehindAFirewall(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	unheard, unreachable := Connectivity{"a": nil, "b": nil, "c": nil}, Connectivity{"b": {"a"}, "c": {"a"}}
	y, now := &UnheardLeader{Self: "a"}, promise.Instant(1<<40)
	y.Next(now, view, unheard, unreachable)
	to, _ := y.Next(now.Add(silenceLimit(view)), view, unheard, unreachable)
	clustertest.Diff(t, "who is asked to lead", "b", to)
}

// That is needed only while one of them is not registered. The next leader does not hand back before it is.
func TestSomeKeptOut(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	b, _ := baseOf("a", view)
	for run, want := range map[string]bool{view.Nodes["c"].Incarnation: false, "a new one": true} {
		b.Reports.reports["c"] = received{Report: Report{Disk: Disk{Incarnation: run}, TCPUnreachable: []string{"b"}}, at: b.Clock.Now()}
		clustertest.Diff(t, "with the run "+run, want, b.Reports.HasBlockedRegistration(view))
	}
}
