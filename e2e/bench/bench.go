package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"vipd/cluster/state"
	"vipd/e2e/lab"
)

// hosts is the number of hosts in a lab.
const hosts = 3

// bench holds the settings and the results of one run.
type bench struct {
	repetitions, perRound int
	quick                 bool
	count                 int // if not 0, the only number of groups or addresses to measure
	hosts                 int // if not 0, the only cluster size to measure in the growth section
	idleFor, loadFor      time.Duration
	filter                filter
	logs                  string // if not empty, where the labs' directories are kept
	labs                  int
	stderr                io.Writer
	report                Report
}

// sections are the names for -only, in the order in which they run.
var sections = []string{"failover", "ipv6", "http", "addresses", "groups", "disk", "idle", "growth", "load"}

// shortestProfile has the shortest lease that is measured. It is safe only on bare metal.
var shortestProfile = state.Profile{
	Name: "22 ms", Renew: 5 * time.Millisecond, Lease: 22 * time.Millisecond, Margin: 5 * time.Millisecond,
}

// The systems, in the order in which they take turns.
var (
	keepalivedSlow   = keepalivedVariant("keepalived 1 s", advert{2, time.Second})
	keepalivedMiddle = keepalivedVariant("keepalived 0.1 s", advert{3, 100 * time.Millisecond})
	keepalivedFast   = keepalivedVariant("keepalived 0.01 s", advert{3, 10 * time.Millisecond})
	vipdLAN          = vipdVariant(state.LAN, "")
	vipdFast         = vipdVariant(state.Fast, "")
	vipdShortest     = vipdVariant(shortestProfile, "")
	vipdWAN          = vipdVariant(state.WAN, "")
)

func (b *bench) run(ctx context.Context, section string) error {
	b.progress("section %s, load %s", section, loadAverage())
	switch section {
	case "failover":
		return b.failover(ctx)
	case "ipv6":
		return b.ipv6(ctx)
	case "http":
		return b.http(ctx)
	case "addresses":
		return b.addresses(ctx)
	case "groups":
		return b.groups(ctx)
	case "disk":
		return b.disk(ctx)
	case "idle":
		return b.idle(ctx)
	case "growth":
		return b.growth(ctx)
	case "load":
		return b.load(ctx)
	}
	return fmt.Errorf("no section is called %q; there are %s", section, strings.Join(sections, ", "))
}

func (b *bench) failover(ctx context.Context) error {
	c := course{
		section: "failover", faults: allFaults, services: []service{newService(first4, 1, 1)},
		variants: []variant{vipdLAN, vipdFast, keepalivedMiddle, vipdShortest, keepalivedFast, keepalivedSlow},
	}
	if b.quick {
		c.variants, c.faults = []variant{vipdLAN, keepalivedMiddle}, []fault{cutFault, stopFault}
	}
	return c.run(ctx, b)
}

// ipv6 repeats the faults for which IPv6 differs in how an address is added, blocked and announced.
func (b *bench) ipv6(ctx context.Context) error {
	c := course{
		section: "ipv6", faults: []fault{cutFault, stopFault, moveFault}, services: []service{newService(first6, 1, 1)},
		variants: []variant{vipdLAN, keepalivedMiddle},
	}
	return c.run(ctx, b)
}

// http compares hosts whose HTTP listeners are under constant load with hosts that have no listener.
func (b *bench) http(ctx context.Context) error {
	c := course{
		section: "http", faults: allFaults, services: []service{newService(first4, 1, 1)},
		variants: []variant{vipdLAN, askedVariant(vipdVariant(state.LAN, "http: {listen: '"+listener+"'}\n"))},
	}
	return c.run(ctx, b)
}

// sizeVariants are measured with many addresses and groups. keepalived uses its default interval, because at 0.1 s and
// with 100 addresses its hosts flapped for minutes after a repair and overloaded the machine.
var sizeVariants = []variant{vipdLAN, keepalivedSlow}

func (b *bench) addresses(ctx context.Context) error {
	c := course{section: "addresses", faults: []fault{cutFault}, variants: sizeVariants, follow: true}
	for _, n := range b.counts(1, 100, 1000) {
		c.services = append(c.services, newService(first4, 1, n))
	}
	return c.run(ctx, b)
}

func (b *bench) groups(ctx context.Context) error {
	c := course{section: "groups", faults: []fault{cutFault}, variants: sizeVariants, follow: true}
	for _, n := range b.counts(1, 50, 250) {
		c.services = append(c.services, newService(first4, n, 1))
	}
	return c.run(ctx, b)
}

// disk measures a cut cable and a planned move while the voters' disks are slow.
func (b *bench) disk(ctx context.Context) error {
	c := course{
		section: "disk", faults: []fault{cutFault, moveFault}, services: []service{newService(first4, 1, 1)},
		variants: []variant{slowDiskVariant(vipdLAN)},
	}
	return c.run(ctx, b)
}

// counts returns the sizes to measure. A quick run uses a single small size.
func (b *bench) counts(full ...int) []int {
	switch {
	case b.count != 0:
		return []int{b.count}
	case b.quick:
		return []int{10}
	}
	return full
}

// series returns the series of an experiment, and creates it if necessary.
func (b *bench) series(section, system string, r role, f fault, s service) *Series {
	for _, old := range b.report.Series {
		if old.Section == section && old.System == system && old.Role == r && old.Fault == f &&
			old.Groups == len(s.groups) && old.Addresses == len(s.all()) {
			return old
		}
	}
	n := &Series{Section: section, System: system, Role: r, Fault: f, Groups: len(s.groups), Addresses: len(s.all())}
	b.report.Series = append(b.report.Series, n)
	return n
}

// labOptions returns the options for the next lab.
func (b *bench) labOptions(v variant) lab.Options {
	o := lab.Options{Hosts: hosts}
	if b.logs != "" {
		b.labs++
		o.Dir = filepath.Join(b.logs, fmt.Sprintf("%03d %s", b.labs, v.name))
	}
	return o
}

func (b *bench) progress(format string, args ...any) {
	fmt.Fprintf(b.stderr, "%s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// loadAverage returns the machine's three load averages.
func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(text))[:3], " ")
}
