package world

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/e2e/need"
)

// settledAfter is enough for any sequence of moves in these tests, including preempt_delay.
const settledAfter = 8 * time.Second

// For random specifications, the cluster does what `simulate`, `apply`, `drill`, `why` and the fault tolerance in `status`
// have predicted.
func TestPredictionsComeTrue(t *testing.T) {
	need.Time(t)
	for seed := range searchSeeds(seedsFrom(1, 12)) {
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			run(t, Setup{Hosts: 3, Groups: 4, Witness: seed%2 == 0, Seed: seed}, func(w *World) {
				random := rand.New(rand.NewPCG(seed, 0))
				groups := randomGroups(w, random)
				if groups[0].Apart.Strict {
					w.judgeOnlySafety() // The judge does not know that such a group has to stay down.
				}
				p := predictions{w}
				p.checkApply(groups)
				p.checkDrill()
				p.checkUnpin(w.fullNodes()[random.IntN(len(w.fullNodes()))])
				if seed%3 == 0 {
					w.judgeOnlySafety() // The judge does not know how sets and weights interact.
					p.checkFailingService(groups, random)
				}
				victim := w.fullNodes()[random.IntN(len(w.fullNodes()))]
				p.checkCrash(w.fullNodes()[0], victim)
				survivors := w.Hosts(victim)
				p.checkCrash(survivors[0], survivors[1]) // This costs the quorum.
			}).report(t, replay)
		})
	}
}

// randomGroups returns groups that use some of the keys of placement.
func randomGroups(w *World, random *rand.Rand) []state.Group {
	groups := groupsOf(w.setup)
	balance := random.IntN(2) == 0
	for i := range groups {
		g := &groups[i]
		g.Preempt = random.IntN(4) > 0
		g.Balance = balance && g.Preempt
		if random.IntN(3) == 0 {
			g.Priorities = map[string]int{w.fullNodes()[random.IntN(2)].Name: formedPriority + 10}
		}
		if g.Preempt && random.IntN(4) == 0 {
			g.PreemptDelay = time.Second
		}
	}
	switch random.IntN(4) {
	case 0, 1:
		groups[0].Apart = state.Apart{Set: "pair", Strict: random.IntN(2) == 0}
		groups[1].Apart = groups[0].Apart
	case 2:
		groups[0].Together = "pair"
		groups[1].Together = "pair"
	}
	return groups
}

// predictions compares predictions with what the cluster then does.
type predictions struct{ *World }

// holders returns the name of the host that serves each group. It has no entry for a group that is down.
func (p predictions) holders() map[string]string {
	holders := map[string]string{}
	for _, g := range groupsOf(p.setup) {
		if h := p.Holder(g.Name); h != nil {
			holders[g.Name] = h.Name
		}
	}
	return holders
}

// after returns the holders after some moves.
func (p predictions) after(moves []placement.Outcome) map[string]string {
	holders := p.holders()
	for _, move := range moves {
		holders[move.Group] = move.To
	}
	maps.DeleteFunc(holders, func(_, node string) bool { return node == "" })
	return holders
}

func (p predictions) expect(command string, predicted map[string]string) {
	p.Sleep(settledAfter)
	if actual := p.holders(); !maps.Equal(predicted, actual) {
		p.Fail("%s predicted %v, but the holders are %v", command, predicted, actual)
	}
}

func (p predictions) checkApply(groups []state.Group) {
	at := p.Host("a")
	p.note("groups: %+v", groups)
	predicted := p.after(mustCall(at, api.SimulateRequest{Spec: &spec.Spec{Groups: groups}}).Groups)
	result := mustCall(at, api.ApplyRequest{Groups: groups, Force: true})
	p.expect("simulate -f", predicted)
	if len(result.Unheld) != len(groups)-len(predicted) {
		p.Fail("apply lists %v as unheld, but the holders are %v", result.Unheld, predicted)
	}
}

// checkFailingService gives each group a check, with or without a weight, and makes it fail on one host for the rest of the test.
func (p predictions) checkFailingService(groups []state.Group, random *rand.Rand) {
	at := p.Host("a")
	service := ServiceCheck()
	for i := range groups {
		groups[i].Checks = []state.CheckUse{{Name: service.Name, Weight: -20 * random.IntN(2)}}
	}
	warnings := mustCall(at, api.ApplyRequest{Groups: groups, Checks: []state.Check{service}, Force: true}).Warnings
	p.Sleep(settledAfter)

	victim := p.fullNodes()[random.IntN(len(p.fullNodes()))]
	failing := []api.CheckAt{{Node: victim.Name, Check: service.Name}}
	predicted := p.after(mustCall(at, api.SimulateRequest{ChecksFail: failing}).Groups)
	before := p.holders()
	victim.SetService(false)
	p.expect("simulate --check-fails", predicted)

	for _, g := range groups {
		isWarned := slices.ContainsFunc(warnings, func(text string) bool { return strings.Contains(text, "never move "+g.Name) })
		isIndependent := g.Together == "" && g.Apart.Set == "" && !g.Balance
		if isWarned && isIndependent && predicted[g.Name] != before[g.Name] {
			p.Fail("apply warned that the check can never move %s, but it has", g.Name)
		}
	}
}

func (p predictions) checkDrill() {
	at := p.Host("a")
	plan, err := call(at, api.DrillPlanRequest{Group: "g1"})
	if err != nil {
		p.note("no drill: %v", err) // checkCrash compares the reason for a refusal with reality.
		return
	}
	predicted := p.after(plan.OtherMoves)
	for _, g := range plan.Groups {
		predicted[g.Name] = g.Afterwards
	}
	result, err := drillAt(at)
	if err != nil || !result.Passed {
		p.Fail("drill: %+v, %v", result, err)
	}
	for i, g := range plan.Groups {
		if actual := result.Groups[i].Holder; actual != g.Successor {
			p.Fail("drill said that %s would take %s over, but %s did", g.Successor, g.Name, actual)
		}
	}
	p.expect("drill", predicted)
}

// checkUnpin pins g3 to a host, and checks what `why` says about the end of the pin.
func (p predictions) checkUnpin(to *Host) {
	at := p.Host("a")
	mustCall(at, api.MoveRequest{Group: "g3", Node: to.Name})
	p.Sleep(settledAfter)
	preferred := mustCall(at, api.WhyRequest{Group: "g3"}).Preferred
	mustCall(at, api.MoveRequest{Group: "g3", Auto: true})
	p.Sleep(settledAfter)
	if now := p.Holder("g3"); (preferred == "") != (now == to) || (preferred != "" && now.Name != preferred) {
		p.Fail("why said that %q would preempt %s, but g3 is on %s", preferred, to.Name, now.Name)
	}
}

// checkCrash asks a host what a failure of victim would do, and then powers victim off.
func (p predictions) checkCrash(at, victim *Host) {
	status := p.statusAt(at)
	predicted := p.after(mustCall(at, api.SimulateRequest{NodesDown: []string{victim.Name}}).Groups)
	before := p.holders()
	victim.PowerOff()
	p.expect("simulate --node-down", predicted)

	for group := range before {
		namesGroup := func(o api.Outage) bool { return o.Node == victim.Name && slices.Contains(o.Groups, group) }
		successor := predicted[group]
		isDown := successor == "" || (successor != before[group] && p.Host(successor).serviceDown.Load())
		if isDown != slices.ContainsFunc(status.FaultTolerance.Outages, namesGroup) {
			p.Fail("the fault tolerance was %+v, but the holders are %v", status.FaultTolerance, predicted)
		}
	}
}
