package world

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"vipd/cluster/state"
	"vipd/e2e/need"
)

// The simulator excuses exactly the downtime that the documentation announces.
func TestExceptionsAreDocumented(t *testing.T) {
	design, err := os.ReadFile("../../../docs/design.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(design), "## When a failover takes longer")
	section, _, _ = strings.Cut(section, "\n## ")
	var documented []exception
	for _, match := range regexp.MustCompile(`(?m)^- \*\*(.+?)\.?\*\*`).FindAllStringSubmatch(section, -1) {
		documented = append(documented, exception(match[1]))
	}
	simulated := []exception{
		lostQuorum, noEligibleNode, paused, diedDuringHold, startupWait, notInLine, membershipChange, newAddress,
		noLeader, missedPromotions, lostData, runningHooks, firewallReload,
	}
	slices.Sort(documented)
	slices.Sort(simulated)
	if diff := cmp.Diff(simulated, documented); diff != "" {
		t.Errorf("exceptions (-simulator +docs/design.md):\n%s", diff)
	}
}

// Each rule of the availability check detects a defect. The defects are simulated by faults that the check is not told
// about.
func TestAvailabilityCheckDetectsDefects(t *testing.T) {
	blink := func(w *World, h *Host) {
		w.mu.Lock()
		defer w.mu.Unlock()
		addresses := h.addresses
		w.change(h, func() { h.addresses = nil })
		w.change(h, func() { h.addresses = addresses })
	}
	hang := func(w *World, hosts ...*Host) { // only the lease timers stop, so the daemons still look healthy
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, h := range hosts {
			for timer := range h.timers {
				timer.at += int64(time.Hour)
			}
		}
	}
	tests := map[string]func(w *World, holder *Host){
		"although it is healthy": blink,
		"has been down for": func(w *World, holder *Host) {
			holder.PowerOff()
			w.Sleep(750 * time.Millisecond) // The last renewal was sent up to 200 ms before the failure.
			for range 450 {
				hang(w, w.hosts...)
				w.Sleep(time.Millisecond)
			}
		},
		"after its service has failed": func(w *World, holder *Host) {
			g := groupsOf(w.setup)[0]
			g.Checks = []state.CheckUse{{Name: "service"}}
			rarely := ServiceCheck()
			rarely.Interval = time.Minute
			w.applyWithCheck(holder, g, rarely)
			w.Sleep(recoveryTime)
			holder.SetService(false)
		},
	}
	for want, defect := range tests {
		t.Run(want, func(t *testing.T) {
			w := run(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				defect(w, w.Holder("g1"))
				w.Sleep(2 * time.Second)
			})
			if len(w.failures) == 0 || !strings.Contains(w.failures[0], want) {
				t.Errorf("got failures %q, want one that contains %q", w.failures, want)
			}
		})
	}
}

// singleFault is a fault of one host, with the downtime that it may cause for that host's groups.
type singleFault struct {
	name     string
	downtime time.Duration
	inject   func(*World, *Host) (repair func())
}

var singleFaults = []singleFault{
	{"kill -9", failover, kill},
	{"power loss", failover, powerOff},
	{"SIGSTOP", failover, halt},
	{"pause", failover, pauseMachine},
	{"suspend", failover, func(_ *World, h *Host) func() { return h.Suspend() }},
	{"partition", failover, (*World).Isolate},
	{"clean stop", plannedDowntime, stop},
	{"full disk", plannedDowntime, func(_ *World, h *Host) func() {
		h.FullDisk(true)
		return func() {
			h.FullDisk(false)
			h.Stop()
			h.Start()
		}
	}},
	{"slow disk", plannedDowntime, func(_ *World, h *Host) func() {
		h.SlowDisk(time.Second)
		return func() { h.SlowDisk(0) }
	}},
}

// A fault of one host and its repair never interrupt the groups of other hosts, and interrupt that host's groups for
// one lease at most. No exception applies. The order of the faults, their victims and their timing are random.
func TestSingleFaults(t *testing.T) {
	need.Time(t)
	for _, witness := range []bool{false, true} {
		t.Run(fmt.Sprintf("witness %t", witness), func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 3, Witness: witness}, func(w *World) {
				random := rand.New(rand.NewPCG(0, 0))
				for _, i := range random.Perm(len(singleFaults)) {
					w.Sleep(3*time.Second + time.Duration(random.Int64N(int64(time.Second))))
					w.checkFault(singleFaults[i], w.hosts[random.IntN(len(w.hosts))])
				}
			})
		})
	}
}

func (w *World) checkFault(fault singleFault, victim *Host) {
	limits := map[string]time.Duration{}
	recordings := map[string]func() []period{}
	for _, g := range groupsOf(w.setup) {
		if victim.Holds(g.Name) {
			limits[g.Name] = fault.downtime
		}
		recordings[g.Name] = w.recordOutages(g.Name)
	}
	w.failFor(4*time.Second, fault.inject, victim)
	w.Rejoined()
	for group, outages := range recordings {
		for _, outage := range outages() {
			if downtime := outage.to.Sub(outage.from); downtime > limits[group] {
				w.Fail("%s of %s: %s was down for %v, want at most %v", fault.name, victim.Name, group, downtime, limits[group])
			}
		}
	}
}

// recordOutages polls a group every millisecond, like a client, until end is called. end returns the periods in which
// no host served the group.
func (w *World) recordOutages(group string) (end func() []period) {
	stop := make(chan struct{})
	var outages []period
	stopped := w.inBackground(func() {
		wasDown := false
		for !w.hasEnded() {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			isDown := w.Holder(group) == nil
			if isDown && !wasDown {
				outages = append(outages, period{from: time.Now()})
			}
			if isDown || wasDown {
				outages[len(outages)-1].to = time.Now()
			}
			wasDown = isDown
		}
	})
	return func() []period {
		close(stop)
		<-stopped
		return outages
	}
}

func (w *World) hasEnded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.over
}

// A long lease that was tried once must not slow down every later boot.
func TestEarlierLongLeaseIsForgotten(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		long := state.Profile{Name: "custom", Renew: time.Second, Lease: 15 * time.Second, Margin: state.LAN.Margin}
		for _, profile := range []state.Profile{long, state.LAN} {
			setProfile(w, w.Leader(), profile)
			w.Sleep(time.Second)
		}
		w.Sleep(long.Lease + 3*time.Second)
		w.rebootAll()
		w.HeldWithin(8 * time.Second)
	})
}
