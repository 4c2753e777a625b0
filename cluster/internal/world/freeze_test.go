package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"vipd/cluster/loop"
	"vipd/e2e/need"
)

const (
	chaosTime = 30 * time.Second
	// thawTime is how long a quorum that has healed may take to serve its groups. No exact time is promised.
	thawTime = 30 * time.Second
)

// While many faults overlap, only safety is judged. Then a quorum heals while the other nodes stay broken. Every group that one
// of the healed hosts could hold must be served, and stay so.
func TestChaosThenFreeze(t *testing.T)     { playChaos(t, seedsFrom(1, 21)) }
func TestLongChaosThenFreeze(t *testing.T) { playChaos(t, seedsFrom(22, 399)) }

func playChaos(t *testing.T, seeds []uint64) {
	need.Time(t)
	for seed := range searchSeeds(seeds) {
		setup := everydaySetups[seed%uint64(len(everydaySetups))]
		setup.Seed = seed
		replay := labelWithReplay(t.Name(), seed)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			run(t, setup.Setup, func(w *World) {
				w.judgeOnlySafety()
				setup.prepare(w, theHolder)
				healed := w.Hosts()
				rand.Shuffle(len(healed), func(i, j int) { healed[i], healed[j] = healed[j], healed[i] })
				healed = healed[:len(healed)/2+1]

				lasting := setup.causeChaos(w, healed)
				w.note("%s have healed", names(healed))
				w.Sleep(thawTime)
				frozen := time.Now()
				w.Sleep(damping)
				tr := trial{setup, lasting}
				w.complain(tr, w.judgeFrozen(frozen, healed))
			}).report(t, replay)
		})
	}
}

// causeChaos lets each host's machine, cables and service fail again and again, independently of each other. It returns the last
// faults of the hosts that do not heal.
func (s everydaySetup) causeChaos(w *World, healing []*Host) (lasting []strike) {
	parts := [][]everydayEvent{hostEvents, s.serviceEvents()}
	for _, network := range s.networks() {
		parts = append(parts, s.cableEvents(network))
	}
	ctx, cancel := context.WithTimeout(context.Background(), chaosTime)
	defer cancel()
	var sequences sync.WaitGroup
	var mu sync.Mutex
	for _, h := range w.hosts {
		for _, events := range parts {
			events = slices.DeleteFunc(slices.Clone(events), func(e everydayEvent) bool {
				return e.isCommand || (h.isWitness() && e.hits != anyNode)
			})
			sequences.Go(func() {
				w.attempt(func() {
					if last, isLasting := w.repeatFaults(ctx, h, events, !slices.Contains(healing, h)); isLasting {
						mu.Lock()
						defer mu.Unlock()
						lasting = append(lasting, strike{last, victim(h.Name), thawTime})
					}
				})
			})
		}
	}
	sequences.Wait()
	return lasting
}

// repeatFaults lets random events hit a host, one at a time, until ctx ends. With staysBroken, it does not repair the event
// that is then in progress, and returns it.
func (w *World) repeatFaults(ctx context.Context, h *Host, events []everydayEvent, staysBroken bool) (everydayEvent, bool) {
	for len(events) > 0 && loop.Sleep(ctx, rand.N(pick(time.Second, 8*time.Second))) {
		e := pick(events...)
		end := e.begin(w, h)
		mayLast := e.hits != everyone && e.row != filteredPort // vipd keeps testing such a port, which interrupts clients.
		if !loop.Sleep(ctx, rand.N(pick(time.Second, 8*time.Second))) && staysBroken && mayLast {
			return e, true
		}
		end()
	}
	return everydayEvent{}, false
}
