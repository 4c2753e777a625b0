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
	// daemon returns the name of the process that speaks the cluster protocol, or of its parent.
	daemon() string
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

// setting is a product with a particular configuration. It is one column of a table.
type setting struct {
	// id names the setting in flags, results and tables. It is "PRODUCT" for the defaults, or "PRODUCT:VARIANT".
	id      string
	title   string
	product product
	// window is how long a fault is observed at most. It exceeds the product's failover time by a safe margin.
	window time.Duration
	// listingInterval is how long the product may take to note a connection that it will reset after a failover.
	listingInterval time.Duration
	// cycle is a common multiple of the intervals at which the product sends heartbeats and runs checks. 0 means defaultCycle.
	cycle time.Duration
	// hosts is the cluster size. 0 means three.
	hosts            int
	hasSecondNetwork bool
}

func (s setting) withHosts(hosts int) setting {
	s.hosts = hosts
	return s
}

func (s setting) withSecondNetwork() setting {
	s.hasSecondNetwork = true
	return s
}

// defaultCycle is a multiple of the intervals of vipd and keepalived.
const defaultCycle = time.Second

// randomPhase returns a delay after which a fault is equally likely to hit any point between two heartbeats or checks.
func (s setting) randomPhase() time.Duration { return rand.N(cmp.Or(s.cycle, defaultCycle)) }

// hostAddress returns the address that the lab assigns to a host.
func hostAddress(host int) string { return fmt.Sprintf("10.9.0.%d", host) }

// clientAddress is the address that the lab assigns to its client.
var clientAddress = hostAddress(254)

// secondAddress returns a host's address on the second network.
func secondAddress(host int) string { return fmt.Sprintf("10.10.0.%d", host) }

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
