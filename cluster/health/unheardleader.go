package health

import (
	"maps"
	"slices"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// transferRetry is how long a voter that was asked to lead is not asked again.
const transferRetry = 5 * time.Second

// witnessPatience is how long the leadership stays at least before it passes to a witness or from one. If a host has died, a witness may
// notice that later than the other host, as it is far away or has just booted. And a witness that was elected first writes down who is dead,
// and who is next in line: Raft takes no commands while another one is asked to lead, for seconds if that one fails.
const witnessPatience = time.Second

// UnheardLeader decides when a leader that some members do not hear, or cannot connect to, hands the leadership to another voter. It
// waits until all nodes had time to report the same failure, since some notice it before the rest. It asks each voter only now and then,
// because a voter may be unable to lead.
type UnheardLeader struct {
	Self string

	betterSince promise.Instant            // since when another leader would be better; 0: none would
	asked       map[string]promise.Instant // by voter: when it was asked to lead
}

// Next returns the voter that should be asked to lead now, or "", and when to call Next again. unreachable has the nodes to which each
// member cannot connect.
func (t *UnheardLeader) Next(now promise.Instant, view *state.State, unheard, unreachable Connectivity) (to string, wait time.Duration) {
	maps.DeleteFunc(t.asked, func(_ string, at promise.Instant) bool { return now.Sub(at) > transferRetry })
	candidates := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool {
		_, before := t.asked[name]
		return before
	})
	witnesses := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool { return !view.Nodes[name].IsWitness() })
	better := unheard.BetterLeader(t.Self, candidates, witnesses, unreachable)
	if better == "" {
		t.betterSince = 0
		return "", loop.UntilTick()
	}
	if t.betterSince == 0 {
		t.betterSince = now
	}
	patience := silenceLimit(view)
	if view.Nodes[better].IsWitness() || view.Nodes[t.Self].IsWitness() {
		patience = max(patience, witnessPatience)
	}
	if left := patience - now.Sub(t.betterSince); left > 0 {
		return "", left
	}
	if t.asked == nil {
		t.asked = map[string]promise.Instant{}
	}
	t.asked[better] = now
	return better, loop.UntilTick()
}

// Gaps maps each member that reports it to the members that it does not hear, or cannot connect to. A cable, a switch port or a filter
// may fail in one direction only, or between two members only.
type Connectivity map[string][]string

// Count counts the connections of a member that fail in either direction. A leader could not reach the members at
// their other ends, or would not hear that it does.
func (g Connectivity) Count(member string) int {
	n := len(g[member])
	for other, unheard := range g {
		if other != member && slices.Contains(unheard, member) {
			n++
		}
	}
	return n
}

// BetterLeader returns the candidate that should replace a leader, since it has fewer gaps; "" if none has. With as many, any other
// voter comes before a witness, which may be far away. The leader and the candidate must hear each other, since the leader has to ask
// it. unreachable has further gaps: members to which others cannot connect.
func (g Connectivity) BetterLeader(leader string, candidates, witnesses []string, unreachable Connectivity) (better string) {
	flaws := func(member string) int {
		n := 2 * (g.Count(member) + unreachable.Count(member))
		if slices.Contains(witnesses, member) {
			n++
		}
		return n
	}
	least := flaws(leader)
	for _, c := range slices.Sorted(slices.Values(candidates)) {
		unheard, known := g[c]
		if c == leader || !known || slices.Contains(unheard, leader) || slices.Contains(g[leader], c) {
			continue
		}
		if n := flaws(c); n < least {
			better, least = c, n
		}
	}
	return better
}

// Gap is a direction between two members in which nothing arrives.
type Gap struct{ From, To string }

func (g Gap) String() string { return g.From + " to " + g.To }

// List returns all gaps, sorted by the member that does not hear.
func (g Connectivity) List() (gaps []Gap) {
	for _, to := range slices.Sorted(maps.Keys(g)) {
		for _, from := range g[to] {
			gaps = append(gaps, Gap{from, to})
		}
	}
	return gaps
}

// Among returns only the gaps to members that are a key of members.
func (g Connectivity) Among(members map[string]bool) Connectivity {
	of := make(Connectivity, len(g))
	for member, unheard := range g {
		of[member] = slices.DeleteFunc(slices.Clone(unheard), func(other string) bool { return !members[other] })
	}
	return of
}
