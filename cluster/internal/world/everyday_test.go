package world

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/e2e/need"
)

// A victim is the part that the node which an event hits plays for the group g1.
type victim string

const (
	theHolder      victim = "holder"
	leadingHolder  victim = "leading holder"
	theStandby     victim = "standby"
	leadingStandby victim = "leading standby"
	lastNode       victim = "witness or last node"
)

// strike is an event that hits a victim.
type strike struct {
	everydayEvent
	victim victim
	lasts  time.Duration // until the next strike begins, or all are repaired
}

func (s strike) String() string { return fmt.Sprintf("%s: %s, %v", s.victim, s.name, s.lasts) }

// deafens reports whether the victim goes on sending through a port on which it receives nothing.
func (s strike) deafens() bool { return strings.HasSuffix(s.name, cutInbound) }

// strikes returns every way in which an event can hit the setup.
func (s everydaySetup) strikes() (all []strike) {
	for _, e := range s.events() {
		victims := []victim{theHolder, leadingHolder, theStandby, leadingStandby}
		switch {
		case e.hits == everyone:
			victims = victims[:2]
		case s.Hosts > 2 && (e.hits == anyNode || !s.Witness):
			victims = append(victims, lastNode)
		}
		for _, v := range victims {
			all = append(all, strike{e, v, statusDelay + 5*time.Second})
		}
	}
	return all
}

// `make test` crosses the most common setup with every event. Each other setup meets the common events, and this fraction of the
// rest.
const sampledOneIn = 50

// Each everyday event costs clients no more than the table says, status tells the truth about it, and the cluster recovers
// completely.
func TestEverydayEvents(t *testing.T) {
	need.Time(t)
	playSingleEvents(t, isSampled)
}

func TestLongEverydayEvents(t *testing.T) {
	need.Time(t)
	playSingleEvents(t, func(everydaySetup, strike) bool { return true })
}

// isSampled depends only on names, so that a new setup or event does not change which others are played.
func isSampled(setup everydaySetup, s strike) bool {
	isUsual := s.victim == leadingHolder || s.victim == theStandby || s.victim == lastNode
	isInSample := crc32.ChecksumIEEE([]byte(setup.name+s.String()))%sampledOneIn == 0
	return isInSample || (isUsual && setup.name == everydaySetups[0].name) || (isUsual && s.isCommon && s.victim != lastNode)
}

func playSingleEvents(t *testing.T, isSelected func(everydaySetup, strike) bool) {
	for _, setup := range everydaySetups {
		for _, s := range setup.strikes() {
			if isSelected(setup, s) {
				trial{setup, []strike{s}}.play(t, *seedFlag)
			}
		}
	}
}

// Two events that overlap cost no more than their sum. Unlike single events, they also vary in length.
func TestPairsOfEvents(t *testing.T)     { playPairs(t, seedsFrom(1, 30)) }
func TestLongPairsOfEvents(t *testing.T) { playPairs(t, seedsFrom(31, 600)) }

func playPairs(t *testing.T, seeds []uint64) {
	need.Time(t)
	for seed := range searchSeeds(seeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		setup := draw(random, everydaySetups)
		first := draw(random, setup.strikes())
		second := draw(random, slices.DeleteFunc(setup.strikes(), func(next strike) bool {
			// As in a pair with one link, a host that hears nothing at all has to assume that its peer is dead.
			return first.rulesOut(next) || ((first.deafens() || next.deafens()) && setup.losesBothLinks(first, next))
		}))
		first.lasts = draw(random, []time.Duration{300 * time.Millisecond, 3 * time.Second, first.lasts})
		second.lasts = draw(random, []time.Duration{300 * time.Millisecond, 3 * time.Second, second.lasts, time.Minute})
		trial{setup, []strike{first, second}}.play(t, seed)
	}
}

// rulesOut reports whether another strike cannot follow this one: an operator needs a working cluster, and a machine can be in only
// one state.
func (s strike) rulesOut(next strike) bool {
	hitsMachine := func(s strike) bool {
		return s.isCommand || slices.ContainsFunc(hostEvents, func(e everydayEvent) bool { return e.name == s.name })
	}
	node := func(s strike) string { return strings.TrimPrefix(string(s.victim), "leading ") }
	// The hosts of a split pair both serve, and one whose service fails cannot know that the other's works.
	isUndecidable := (s.name == splitPair.name && next.row == failedCheck) || (s.row == failedCheck && next.name == splitPair.name)
	return next.isCommand || isUndecidable || (hitsMachine(s) && hitsMachine(next) && node(s) == node(next))
}

func draw[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// trial is a run in which strikes begin one after another, each when the previous one has lasted its time. They end in the
// opposite order.
type trial struct {
	setup   everydaySetup
	strikes []strike
}

func (tr trial) String() string {
	parts := []string{tr.setup.name}
	for _, s := range tr.strikes {
		parts = append(parts, s.String())
	}
	return strings.Join(parts, ", ")
}

func (tr trial) play(t *testing.T, seed uint64) {
	t.Run(tr.String(), func(t *testing.T) {
		replay := labelWithReplay(t.Name(), seed)
		setup := tr.setup.Setup
		setup.Seed = seed + uint64(crc32.ChecksumIEEE([]byte(tr.String())))
		run(t, setup, tr.run).report(t, replay)
	})
}

// complain fails the trial for each complaint of the judge.
func (w *World) complain(tr trial, found complaints) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, complaint := range found {
		w.fail("%s: %s", tr, complaint)
	}
}

func (tr trial) run(w *World) {
	w.judgeOnlySafety() // The totals are stricter than the rule for each outage.
	victims := tr.setup.prepare(w, tr.strikes[0].victim)
	atRest := w.judgeHealth() // Some setups have a warning by nature; see TestEverydaySetupsAreHealthy.
	began := time.Now()
	w.startClients()
	w.Sleep(historyResolution) // The history may date an outage that much too early.

	var ends []func()
	for _, s := range tr.strikes {
		ends = append(ends, s.begin(w, victims[s.victim]))
		w.Sleep(s.lasts)
	}
	// Two events can leave the cluster without a leader, who has to declare failures and to record moves.
	isSingle := len(tr.strikes) == 1
	if isSingle {
		w.awaitStandstill()
		w.complain(tr, w.judgeStatus())
	}
	for i, end := range slices.Backward(ends) {
		end()
		if i > 0 {
			w.Sleep(recoveryTime) // A repair is an event too, and must not overlap with two others.
		}
	}

	w.complain(tr, w.awaitRecovery(atRest, damping<<tr.retests(0)))
	w.Sleep(historyResolution) // The last move has to be recorded, and must be the last one.
	w.complain(tr, w.judgeTotals(tr.rows()))
	if isSingle {
		w.complain(tr, w.judgeHistory(began))
	}
}

// prepare brings a cluster that has just booted to rest, with the leader where the first victim needs it. It returns the node of
// each victim.
func (s everydaySetup) prepare(w *World, first victim) map[victim]*Host {
	if s.profile != nil {
		setProfile(w, w.awaitLeader(), *s.profile)
	}
	w.Sleep(5*time.Second + rand.N(time.Second))
	w.Settle()
	holder := w.Holder("g1")
	standby := w.Hosts(holder)[0]
	leader := holder
	if first == theHolder || first == leadingStandby {
		leader = standby
	}
	if current := w.awaitLeader(); current != leader {
		// A learner cannot lead. The trial then has a victim that does not.
		_ = current.Node().RunningMember().Raft.Transfer(context.Background(), leader.Name)
		w.Sleep(placementTime)
	}
	last := w.Hosts(holder, standby)
	victims := map[victim]*Host{theHolder: holder, leadingHolder: holder, theStandby: standby, leadingStandby: standby}
	if len(last) > 0 {
		victims[lastNode] = last[len(last)-1]
	}
	return victims
}

// awaitStandstill prolongs an event until the last outage has been over for statusDelay, because a bad cable can move a group at any
// time. It gives up on outages that keep coming.
func (w *World) awaitStandstill() {
	isRecent := func(o outage) bool { return time.Since(o.to) < statusDelay }
	hasJustRecovered := func(c *client) bool { return !c.isDown && slices.ContainsFunc(c.outages, isRecent) }
	for deadline := time.Now().Add(2 * statusDelay); time.Now().Before(deadline); w.Sleep(time.Second) {
		w.mu.Lock()
		isStill := !slices.ContainsFunc(w.clients, hasJustRecovered)
		w.mu.Unlock()
		if isStill {
			return
		}
	}
}

// awaitRecovery waits until the cluster is as healthy as it was at rest. It returns what is still wrong if that takes too long.
func (w *World) awaitRecovery(atRest []string, damping time.Duration) []string {
	for deadline := time.Now().Add(recoveryDelay + damping); ; w.Sleep(time.Second) {
		left := slices.DeleteFunc(w.judgeHealth(), func(complaint string) bool { return slices.Contains(atRest, complaint) })
		if len(left) == 0 || time.Now().After(deadline) {
			return left
		}
	}
}

// A cluster to which nothing has happened is healthy, so the trials have something to return to.
func TestEverydaySetupsAreHealthy(t *testing.T) {
	for _, setup := range everydaySetups {
		t.Run(setup.name, func(t *testing.T) {
			Play(t, setup.Setup, func(w *World) {
				setup.prepare(w, theHolder)
				// A pair warns that it has no witness, and only the primary can hold a group with a role check.
				if found := w.judgeHealth(); (len(found) > 0) != (setup.Hosts == 2 || setup.uses("about: role")) {
					w.Fail("the complaints are %q", found)
				}
			})
		})
	}
}
