package main

import "time"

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
