package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"
)

// vip is the address that every product serves and that the probe watches.
var vip = netip.MustParseAddr("10.9.0.100")

// product is a program that keeps a VIP available.
type product interface {
	// programs returns the paths of the product's daemons. The first one speaks the cluster protocol.
	programs() []string
	// files returns the configuration of one host, by path. Hosts are numbered from 1.
	files(host int) map[string]string
	// start starts the product on a machine that has just booted.
	start(ctx context.Context, m *machine) error
	// stop begins a clean shutdown, as the product's systemd unit would.
	stop(ctx context.Context, m *machine) error
	// move hands the VIP over as an operator would. undoMove removes any preference that move left behind.
	move(ctx context.Context, from, to *machine) error
	undoMove(ctx context.Context, from *machine) error
	// ready returns nil if the cluster is stable with this holder and can survive a failure.
	ready(ctx context.Context, c *cluster, holder *machine) error
}

// bootstrapper is a product that needs commands to form a cluster after its first start.
type bootstrapper interface {
	bootstrap(ctx context.Context, c *cluster) error
}

// switchConfigurer is a product that needs special switch settings to be measured. Repairing a cable resets them, so
// configureSwitch is called before every trial.
type switchConfigurer interface {
	configureSwitch(ctx context.Context, c *cluster) error
}

// serviceChecker is a product that can move the VIP away from a dead service.
type serviceChecker interface {
	// withServiceCheck returns the product with a check that connects to the echo server every second.
	withServiceCheck() product
}

// checkScript fails unless the host's echo server accepts a connection.
var checkScript = fmt.Sprintf("#!/bin/bash\nexec 3</dev/tcp/127.0.0.1/%d\n", echoPort)

// setting is a product with a particular configuration. It is one column of a table.
type setting struct {
	// id names the setting in flags, results and tables. It is "PRODUCT" for the defaults, or "PRODUCT:VARIANT".
	id      string
	product product
	// window is how long a fault is observed at most. It exceeds the product's failover time by a safe margin.
	window time.Duration
	// listingInterval is how long the product may take to note a connection that it will reset after a failover.
	listingInterval time.Duration
	// cycle is a common multiple of the intervals at which the product sends heartbeats and runs checks. 0 means defaultCycle.
	cycle time.Duration
	// labs is the number of clusters that share the trials of a slow product in a quick run. 0 means one.
	labs int
	// hosts is the cluster size. 0 means three.
	hosts int
	// isSpecial puts the setting in a table of its own, because it differs from the default in more than speed.
	isSpecial bool
	// isUntuned leaves the setting out where failover times are compared, because it shows something other than speed.
	isUntuned bool
}

// defaultCycle is a multiple of intervals such as 400 ms, 500 ms and 1 s.
const defaultCycle = 2 * time.Second

// randomPhase returns a delay after which a fault is equally likely to hit any point between two heartbeats or checks.
func (s setting) randomPhase() time.Duration { return rand.N(cmp.Or(s.cycle, defaultCycle)) }

// withServiceCheck returns the setting with a health check, if its product has such a thing.
func (s setting) withServiceCheck() setting {
	if checker, ok := s.product.(serviceChecker); ok {
		s.product = checker.withServiceCheck()
	}
	s.window += serviceWindow
	return s
}

// serviceWindow is the time that a check may take to notice a dead service, besides the setting's window.
const serviceWindow = 2 * time.Second

// comparedSettings returns the columns of the comparison. bin is the directory of vipd's programs.
func comparedSettings(bin string) []setting {
	return []setting{
		{id: "vipd", product: vipd{bin: bin}, window: 3 * time.Second, listingInterval: time.Second},
		{id: "keepalived", product: keepalived{}, window: 6 * time.Second},
		{id: "ucarp", product: ucarp{}, window: 6 * time.Second},
		{id: "frr", product: frr{}, window: 10 * time.Second},
		{
			id: "pacemaker", product: pacemaker{}, labs: 2,
			window: 24 * time.Second, listingInterval: 10 * time.Second, cycle: 10 * time.Second,
		},
		{id: "ctdb", product: ctdb{}, window: 45 * time.Second, cycle: 15 * time.Second, labs: 3},

		{id: "vipd:fast", product: vipd{bin: bin, profile: "fast"}, window: 2 * time.Second, listingInterval: time.Second},
		{id: "keepalived:100ms", product: keepalived{advert: 100 * time.Millisecond}, window: 2 * time.Second},
		{id: "ucarp:tuned", product: ucarp{tuned: true}, window: 6 * time.Second},
		{id: "frr:100ms", product: frr{advert: 100 * time.Millisecond}, window: 8 * time.Second},
		{id: "pacemaker:tuned", product: pacemaker{tuned: true}, window: 12 * time.Second, listingInterval: time.Second},
		{id: "ctdb:tuned", product: ctdb{tuned: true}, window: 21 * time.Second, cycle: 15 * time.Second, labs: 2},

		{
			id: "vipd:wan", product: vipd{bin: bin, profile: "wan"}, isSpecial: true,
			window: 6 * time.Second, listingInterval: time.Second,
		},
		{
			id: "vipd:vrrp", product: vipd{bin: bin, fallback: true}, isSpecial: true,
			window: 9 * time.Second, listingInterval: time.Second,
		},
		{id: "keepalived:400ms", product: keepalived{advert: 400 * time.Millisecond}, isSpecial: true, window: 3 * time.Second},
		{id: "keepalived:bfd", product: keepalived{bfd: true}, isSpecial: true, isUntuned: true, window: 6 * time.Second},
	}
}

// hostAddress returns the address that the lab assigns to a host.
func hostAddress(host int) string { return fmt.Sprintf("10.9.0.%d", host) }

// clientAddress is the address that the lab assigns to its client.
var clientAddress = hostAddress(254)

// vrrpPriority returns the priority of one of the three hosts. A backup with a lower priority waits longer before it takes
// over (RFC 9568, section 6.1). Host 2 therefore has a high one, and host 3 a low one so that the two do not take over at once.
func vrrpPriority(host int) int { return [...]int{1: 254, 2: 253, 3: 200}[host] }

// manyAddresses returns the watched VIP and further addresses, count in total, each with its prefix length.
func manyAddresses(count int) []string {
	addresses := []string{vip.String() + "/24"}
	for next := firstExtraAddress; len(addresses) < count; next = next.Next() {
		addresses = append(addresses, next.String()+"/16")
	}
	return addresses
}

var firstExtraAddress = netip.MustParseAddr("10.20.0.1")

// requireFirstHost is the readiness check of products that preempt: they are stable only once the host with the highest
// priority holds the VIP.
func requireFirstHost(holder *machine) error {
	if holder.number != 1 {
		return fmt.Errorf("%s has not been preempted yet", holder)
	}
	return nil
}
