package main

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// alwaysServed lists the addresses that should be served at all times. The others are shared with the peers or come and go.
var alwaysServed = []netip.Addr{web4, web6, db4}

// Cost summarises the downtime during one kind of fault. Faults overlap, so another fault may have been the cause.
type Cost struct {
	Kind string
	// Faults counts the successful injections, and WithOutage those during which an outage began.
	Faults, WithOutage int
	Median, Longest    time.Duration
	Worst              Injection // the injection with the longest outage
}

// Downtime returns the longest outage of an address in alwaysServed that began during a fault or just after it.
func (r *Report) Downtime(d Injection) (longest time.Duration) {
	for _, a := range r.Addresses {
		if !slices.Contains(alwaysServed, a.Address) {
			continue
		}
		for _, s := range a.Outages {
			if d.Injected <= s.From && s.From < d.Repaired+gracePeriod {
				longest = max(longest, s.To-s.From)
			}
		}
	}
	return longest
}

// Costs returns the cost of each kind of fault that was injected, highest first.
func (r *Report) Costs() (costs []Cost) {
	for _, k := range kinds {
		c := Cost{Kind: k.name}
		var outages []time.Duration
		for _, d := range r.Faults {
			if d.Kind != k.name || d.Error != "" {
				continue
			}
			c.Faults++
			if s := r.Downtime(d); s > 0 {
				outages = append(outages, s)
				if s > c.Longest {
					c.Longest = s
					c.Worst = d
				}
			}
		}
		c.WithOutage = len(outages)
		if c.WithOutage > 0 {
			slices.Sort(outages)
			c.Median = outages[len(outages)/2]
		}
		if c.Faults > 0 {
			costs = append(costs, c)
		}
	}
	slices.SortStableFunc(costs, func(a, b Cost) int { return cmp.Compare(b.Longest, a.Longest) })
	return costs
}

// addressOutage is an outage of one address.
type addressOutage struct {
	Address netip.Addr
	Span
}

// Duration returns the duration of the outage.
func (q addressOutage) Duration() time.Duration { return q.To - q.From }

// Longest returns the longest outages of the addresses in alwaysServed.
func (r *Report) Longest() (all []addressOutage) {
	for _, a := range r.Addresses {
		if slices.Contains(alwaysServed, a.Address) {
			for _, s := range a.Outages {
				all = append(all, addressOutage{a.Address, s})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b addressOutage) int { return cmp.Compare(b.Duration(), a.Duration()) })
	return all[:min(len(all), 12)]
}
