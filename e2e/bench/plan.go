package main

import (
	"slices"
	"time"
)

// A cell has the median of usualRuns. The downtime of a cut varies by a whole interval of renewals or adverts, and that of an announced
// fault is close to the resolution, so those need more.
const (
	usualRuns     = 3
	cutRuns       = 15
	announcedRuns = 5
)

// massAddresses is the limit of a specification.
const massAddresses = 4000

// plan has the settings of each section of the page. Where there are two or more, they are the columns or rows of its table.
type plan struct {
	vipd, tuned setting   // vipd with its defaults, and keepalived at its best
	untuned     setting   // keepalived with its defaults
	faster      []setting // shorter failover times
	pacemaker   setting
	twoNetworks []setting
	announced   []setting
	manyGroups  []setting
	mass        []setting
	witness     setting
	large       setting
}

// newPlan returns the plan for vipd's programs in the directory bin.
func newPlan(bin string) plan {
	const window = 3 * time.Second
	ofVipd := func(id, title string, v vipd) setting {
		v.bin = bin
		return setting{id: id, title: title, product: v, window: window, listingInterval: time.Second}
	}
	// This keepalived tolerates the same pause as vipd does by default, which is 0.8 s in theory.
	tuned := func(id, title string, k keepalived) setting {
		k.advert, k.missedAdverts = 100*time.Millisecond, 9
		return setting{id: id, title: title, product: k, window: window}
	}
	return plan{
		vipd:    ofVipd("vipd", "vipd", vipd{}),
		tuned:   tuned("keepalived:tuned", "keepalived, tuned", keepalived{}),
		untuned: setting{id: "keepalived", title: "keepalived, defaults", product: keepalived{}, window: 2 * window},
		faster: []setting{
			ofVipd("vipd:fast", "vipd, profile `fast`", vipd{profile: "fast"}),
			{id: "keepalived:100ms", title: "keepalived, 3 adverts of 100 ms", product: keepalived{advert: 100 * time.Millisecond}, window: window},
		},
		pacemaker: setting{
			id: "pacemaker", title: "Pacemaker",
			product: pacemaker{}, window: 24 * time.Second, listingInterval: 10 * time.Second, cycle: 10 * time.Second,
		},
		twoNetworks: []setting{
			ofVipd("vipd:two-links", "vipd", vipd{hasTwoLinks: true}).withSecondNetwork(),
			tuned("keepalived:first-link", "keepalived, adverts on the clients' network", keepalived{}).withSecondNetwork(),
			tuned("keepalived:second-link", "keepalived, adverts on the second", keepalived{usesSecondLink: true}).withSecondNetwork(),
		},
		announced: []setting{
			ofVipd("vipd:tracking", "vipd", vipd{tracks: true}).withTracked(),
			tuned("keepalived:tracking", "keepalived, tuned", keepalived{tracks: true}).withTracked(),
		},
		manyGroups: []setting{
			ofVipd("vipd:tracking-100", "vipd, 100 groups", vipd{tracks: true, addresses: 400}).withTracked(),
			tuned("keepalived:tracking-100", "keepalived, 100 instances", keepalived{tracks: true, addresses: 400, perInstance: 4}).withTracked(),
		},
		mass: []setting{
			ofVipd("vipd:4000", "vipd", vipd{addresses: massAddresses}),
			tuned("keepalived:4000", "keepalived, tuned", keepalived{addresses: massAddresses, perInstance: 16}),
		},
		witness: ofVipd("vipd:witness", "vipd, a witness", vipd{witness: true}),
		large:   ofVipd("vipd:30-hosts", "vipd, 30 hosts and 100 groups", vipd{extraGroups: 99}).withHosts(30),
	}
}

func (p plan) rivals() []setting { return []setting{p.vipd, p.tuned} }

// timings returns the settings of the table of failover times.
func (p plan) timings() []setting { return append([]setting{p.vipd, p.tuned, p.untuned}, p.faster...) }

// settings returns all settings that have a configuration of their own.
func (p plan) settings() []setting {
	return slices.Concat(p.timings(), []setting{p.pacemaker, p.witness}, p.twoNetworks, p.announced)
}

// batches returns all measurements except those of packets, in the order of the page.
func (p plan) batches(r *runner) (all []batch) {
	add := func(settings []setting, jobs ...[]job) {
		for _, s := range settings {
			all = append(all, batch{s, slices.Concat(jobs...)})
		}
	}
	idle, pause := []job{r.idleJob()}, []job{r.longestPauseJob()}
	cuts := r.trialJobs([]fault{cableCut}, cutRuns)
	add(p.rivals(), idle, pause, cuts, r.trialJobs(comparedFaults, usualRuns))
	add([]setting{p.untuned}, idle, pause, cuts)
	add(p.faster, pause, cuts)
	add([]setting{p.pacemaker}, idle, r.trialJobs([]fault{cableCut, partitionedHolder}, usualRuns))
	add(p.twoNetworks, r.trialJobs(linkFaults, usualRuns))
	add(slices.Concat(p.announced, p.manyGroups), r.trialJobs(announcedFaults, announcedRuns))
	add([]setting{p.vipd}, r.trialJobs([]fault{crowdedMove}, usualRuns))
	for round := range usualRuns { // Each needs a new cluster.
		add(p.mass, []job{r.massFailoverJob(massAddresses, round)})
	}
	add([]setting{p.witness}, idle)
	add([]setting{p.large}, idle, cuts[:usualRuns])
	return all
}
