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

	"vipd/cluster/core/state"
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
	simulated := slices.Clone(listedExceptions)
	slices.Sort(documented)
	slices.Sort(simulated)
	if diff := cmp.Diff(simulated, documented); diff != "" {
		t.Errorf("exceptions (-simulator +docs/design.md):\n%s", diff)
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

type period struct{ from, to time.Time }

// outagePollInterval is the resolution of recordOutages, which can miss a shorter outage.
const outagePollInterval = time.Millisecond

// recordOutages polls a group, like a client, until end is called. end returns the periods in which no host served the
// group.
func (w *World) recordOutages(group string) (end func() []period) {
	stop := make(chan struct{})
	var outages []period
	stopped := w.inBackground(func() {
		wasDown := false
		for !w.isOver() {
			select {
			case <-stop:
				return
			case <-time.After(outagePollInterval):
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
