package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Fault is one entry of the schedule.
type Fault struct {
	Kind   string `json:"kind"`
	Target string `json:"target,omitempty"` // a node, a peer, "leader", or "" for the whole cluster
	// Sides lists the hosts on each side of a partition.
	Sides [][]string `json:"sides,omitempty"`
	// Value depends on the kind: a group index for a move, milliseconds for a delay, or parts per thousand of the frames.
	Value int `json:"value,omitempty"`
	// At and Until are the times of injection and repair, since the start of the run.
	At    time.Duration `json:"at_ns"`
	Until time.Duration `json:"until_ns"`
}

// leaderTarget is the target that stands for whichever node is the leader at the time of injection.
const leaderTarget = "leader"

// String describes the fault.
func (f Fault) String() string {
	text := f.Kind
	if f.Target != "" {
		text = f.Target + ": " + f.Kind
	}
	var sides []string
	for _, s := range f.Sides {
		sides = append(sides, strings.Join(s, "+"))
	}
	if len(sides) > 0 {
		text += " " + strings.Join(sides, " | ")
	}
	return text
}

// Cast lists the possible targets of a run.
type Cast struct {
	Nodes, Peers, Groups []string
	Upgrade              bool // whether the run upgrades the nodes
}

const (
	// meanGap is the average time between two faults.
	meanGap = 1300 * time.Millisecond
	// minGap is the shortest time between two faults on the same part of a host.
	minGap = 400 * time.Millisecond
	// quorumRiskPercent is the percentage of faults that may cause a loss of quorum.
	quorumRiskPercent = 35
	// promotionDelay is how long learners take to become voters again. Each must first be stable for ten seconds.
	promotionDelay = 20 * time.Second
)

// Plan returns the schedule for a seed, in order of injection. Every fault is repaired within length, and the cluster
// keeps quorum most of the time.
func Plan(seed uint64, cast Cast, length time.Duration) []Fault {
	p := &planner{rand: rand.New(rand.NewPCG(seed, 0)), cast: cast}
	if cast.Upgrade {
		p.upgrades(length)
	}
	for at := minGap; ; at += p.gap() {
		f, ok := p.next(at, length)
		if !ok {
			break
		}
		if f.Kind != "" {
			p.faults = append(p.faults, f)
		}
	}
	slices.SortStableFunc(p.faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return p.faults
}

type planner struct {
	rand   *rand.Rand
	cast   Cast
	faults []Fault
}

func (p *planner) gap() time.Duration {
	return min(time.Duration(p.rand.ExpFloat64()*float64(meanGap)), 4*meanGap)
}

// next draws a fault for a time. It returns the zero Fault if the draw does not fit, and false at the end of the run.
func (p *planner) next(at, length time.Duration) (Fault, bool) {
	if at+minGap >= length {
		return Fault{}, false
	}
	mayLoseQuorum := p.rand.IntN(100) < quorumRiskPercent
	for range 10 {
		k := p.kind()
		f := Fault{Kind: k.name, At: at.Round(time.Millisecond)}
		lasts := k.minDuration + time.Duration(p.rand.Int64N(int64(k.maxDuration-k.minDuration)+1))
		f.Until = min(f.At+lasts.Round(time.Millisecond), length)
		p.aim(k, &f)
		risksQuorum := !mayLoseQuorum && !p.keepsQuorum(f)
		if f.Until-f.At < k.minDuration || p.collides(k, f) || risksQuorum {
			continue
		}
		return f, true
	}
	return Fault{}, true
}

// kind draws a kind of fault, by weight.
func (p *planner) kind() kind {
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	at := p.rand.IntN(total)
	for _, k := range kinds {
		at -= k.weight
		if at < 0 {
			return k
		}
	}
	panic("unreachable")
}

// aim chooses the fault's target.
func (p *planner) aim(k kind, f *Fault) {
	pick := func(names []string) string { return names[p.rand.IntN(len(names))] }
	switch k.aims {
	case atNode:
		f.Target = pick(p.cast.Nodes)
	case atLeader:
		f.Target = leaderTarget
	case atPeer:
		f.Target = pick(p.cast.Peers)
	case atSides:
		f.Sides = p.sides()
	case atCluster, atNext:
	}
	if k.values > 0 {
		f.Value = 1 + p.rand.IntN(k.values)
	}
}

// sides splits the hosts into two sides, or occasionally three. Each side has at least one node.
func (p *planner) sides() [][]string {
	parts := 2
	if p.rand.IntN(5) == 0 {
		parts = 3
	}
	sides := make([][]string, parts)
	for i, at := range p.rand.Perm(len(p.cast.Nodes)) {
		side := i
		if i >= parts {
			side = p.rand.IntN(parts)
		}
		sides[side] = append(sides[side], p.cast.Nodes[at])
	}
	for _, peer := range p.cast.Peers {
		if side := p.rand.IntN(parts + 1); side < parts { // Otherwise the host reaches all sides.
			sides[side] = append(sides[side], peer)
		}
	}
	for _, s := range sides {
		slices.Sort(s)
	}
	slices.SortFunc(sides, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	return sides
}

// collides reports whether a fault overlaps with another on the same part of a host or of the cluster.
func (p *planner) collides(k kind, f Fault) bool {
	return slices.ContainsFunc(p.faults, func(other Fault) bool {
		return f.At < other.Until+minGap && other.At < f.Until+minGap && kindNamed(other.Kind).part == k.part &&
			(f.Target == other.Target || f.Target == leaderTarget || other.Target == leaderTarget)
	})
}

// keepsQuorum reports whether a majority of the nodes stays healthy and connected for the duration of a fault, given
// the schedule so far.
func (p *planner) keepsQuorum(f Fault) bool {
	during := []Fault{f}
	for _, other := range p.faults {
		if other.At < f.Until && f.At < other.Until {
			during = append(during, other)
		}
	}
	left := p.cast.largestHealthySet(during)
	reducesVoters := func(other Fault) bool {
		return kindNamed(other.Kind).reducesVoters && other.At < f.Until && f.At < other.Until+promotionDelay
	}
	if slices.ContainsFunc(p.faults, reducesVoters) {
		left-- // The remaining nodes are not necessarily voters.
	}
	return left > len(p.cast.Nodes)/2
}

// upgrades schedules a rolling upgrade in the first third of the run, so that the rest exercises the new version. One
// node is downgraded during the upgrade, and one after it. The other faults are drawn around these.
func (p *planner) upgrades(length time.Duration) {
	nodes := p.rand.Perm(len(p.cast.Nodes))
	// Each node is back before the next one's turn.
	each := max(length/3/time.Duration(len(nodes)+1), 4*second)
	at := 2 * minGap
	back := 1 + p.rand.IntN(len(nodes)-2) // the turn after which a node is downgraded
	for turn, i := range nodes {
		p.turn("upgrade", p.cast.Nodes[i], at, length)
		at += each
		if turn == back {
			p.turn("downgrade", p.cast.Nodes[nodes[p.rand.IntN(turn+1)]], at, length)
			at += each
		}
	}
	p.turn("downgrade", p.cast.Nodes[nodes[p.rand.IntN(len(nodes))]], at+each, length)
	// After a kill, the older vipd refuses to start in any case. The last downgrade must fail because of the log instead.
	if last := &p.faults[len(p.faults)-1]; last.Kind == "downgrade" {
		last.Value = int(afterStop)
	}
}

// turn schedules one node's upgrade or downgrade, unless it does not fit into the run.
func (p *planner) turn(name, node string, at, length time.Duration) {
	k := kindNamed(name)
	f := Fault{Kind: name, Target: node, At: at.Round(time.Millisecond)}
	lasts := k.minDuration + time.Duration(p.rand.Int64N(int64(k.maxDuration-k.minDuration)+1))
	f.Until = f.At + lasts.Round(time.Millisecond)
	f.Value = 1 + p.rand.IntN(k.values)
	if f.Until <= length && !p.collides(k, f) {
		p.faults = append(p.faults, f)
	}
}

// largestHealthySet returns the size of the largest set of healthy, connected nodes under the given faults.
func (c Cast) largestHealthySet(faults []Fault) int {
	out := map[string]bool{}
	sides := [][]string{c.Nodes}
	for _, f := range faults {
		switch {
		case len(f.Sides) > 0:
			sides = f.Sides
		case kindNamed(f.Kind).disables:
			out[f.Target] = true
		}
	}
	largest := 0
	for _, side := range sides {
		n := 0
		for _, name := range side {
			if slices.Contains(c.Nodes, name) && !out[name] {
				n++
			}
		}
		largest = max(largest, n)
	}
	if out[leaderTarget] {
		largest--
	}
	return largest
}

// kindNamed returns the kind with the given name, and panics if there is none.
func kindNamed(name string) kind {
	for _, k := range kinds {
		if k.name == name {
			return k
		}
	}
	panic(fmt.Sprintf("unknown kind of fault %q", name))
}
