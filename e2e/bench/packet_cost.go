package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"
)

// packetRounds is how often each setting sends a burst of each workload.
const packetRounds = 300

// packetCost is the CPU time of one packet.
type packetCost struct {
	Setting  string `json:"setting"`
	Workload string `json:"workload"`
	// Added is the median CPU time that the setting adds to the baseline. The baseline's own entry has its total time instead.
	Added time.Duration `json:"added_ns"`
}

// packetSettings returns the setting that the others are compared with, and then those. Only the first has no daemon.
func packetSettings(bin string) []setting {
	const window = 3 * time.Second
	return []setting{
		{id: "packets:nothing", product: fixedAddress{}, window: window},
		{id: "packets:vipd", product: vipd{bin: bin}, window: window},
		{id: "packets:keepalived", product: keepalived{}, window: window},
		{id: "packets:firewall", product: fixedAddress{hasFirewall: true}, window: window},
	}
}

// fixedAddress is no product at all: the first host always has the VIP.
type fixedAddress struct {
	keepalived       // for the methods that are never called
	hasFirewall bool // which tracks connections, and has one rule in input and one in forward
}

func (f fixedAddress) start(ctx context.Context, m *machine) error {
	script := "true"
	if m.number == 1 {
		script = fmt.Sprintf("ip address add %s/24 dev eth0", vip)
	}
	if f.hasFirewall {
		const chain = "chain %[1]s { type filter hook %[1]s priority 0; ct state established accept; }; "
		script += " && nft 'table inet firewall { " + fmt.Sprintf(chain, "input") + fmt.Sprintf(chain, "forward") + "}'"
	}
	return m.run(ctx, script)
}

func (fixedAddress) ready(context.Context, *cluster, *machine) error { return nil }

// packetBatch returns the batch that measures the cost per packet. Its cluster runs the baseline, and its only job opens a cluster
// for each other setting, because all of them must run at once.
func (r *runner) packetBatch(bin string) batch {
	settings := packetSettings(bin)
	run := func(ctx context.Context, c *cluster) error { return r.measurePackets(ctx, c, settings[1:]) }
	return batch{settings[0], []job{{id: packetsID, run: run}}}
}

// measurePackets records what the settings add to the CPU time of each workload. Their bursts alternate, because the speed of a
// virtual machine changes from one second to the next.
func (r *runner) measurePackets(ctx context.Context, baseline *cluster, settings []setting) (err error) {
	clusters := []*cluster{baseline}
	defer func() {
		for _, c := range clusters[1:] {
			err = errors.Join(err, c.close())
		}
	}()
	for _, s := range settings {
		c, err := openCluster(ctx, s, r.results.ProbeInterval)
		if err != nil {
			return err
		}
		clusters = append(clusters, c)
	}
	var costs []packetCost
	for _, w := range workloads {
		added, err := measureWorkload(ctx, w, clusters)
		if err != nil {
			return fmt.Errorf("%s: %w", w.title, err)
		}
		r.log.Printf("%s: %v", w.title, added)
		for i, c := range clusters {
			costs = append(costs, packetCost{Setting: c.id, Workload: w.id, Added: added[i]})
		}
	}
	r.record(func(results *results) { results.Packets = costs })
	return nil
}

// measureWorkload returns packetCost.Added for each cluster.
func measureWorkload(ctx context.Context, w workload, clusters []*cluster) (added []time.Duration, err error) {
	var paths []*packetPath
	for _, c := range clusters {
		p := &packetPath{}
		defer p.close()
		if err := w.open(ctx, c, p); err != nil {
			return nil, err
		}
		paths = append(paths, p)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	samples := make([][]time.Duration, len(paths))
	for round := range packetRounds {
		for _, i := range rand.Perm(len(paths)) {
			took, err := paths[i].burst()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", clusters[i].id, err)
			}
			samples[i] = append(samples[i], took)
		}
		for _, others := range samples[1:] {
			others[round] -= samples[0][round]
		}
	}
	for _, s := range samples {
		slices.Sort(s)
		added = append(added, s[len(s)/2])
	}
	return added, nil
}
