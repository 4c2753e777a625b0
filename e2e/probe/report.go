package probe

import (
	"net/netip"
	"time"
)

// Report is the result of a probe. In JSON, durations are in nanoseconds.
type Report struct {
	Start     time.Time       `json:"start"`
	End       time.Time       `json:"end"`
	Prober    Prober          `json:"prober"`
	Marks     []Mark          `json:"marks,omitempty"`
	Addresses []AddressReport `json:"addresses"`
}

// Prober describes how accurately the prober itself ran.
type Prober struct {
	// Interval and CensusInterval are the effective intervals, after adjustment to [Options.MaxRate].
	Interval       time.Duration `json:"interval_ns"`
	CensusInterval time.Duration `json:"census_interval_ns"`
	Sent           int           `json:"sent"`
	Received       int           `json:"received"`
	// Refused counts frames that the interface rejected, for example while its link was down. They also count as sent.
	Refused int `json:"refused"`
	// Dropped counts received frames that did not fit into the ring buffer.
	Dropped int `json:"dropped"`
	// Gap is the longest time between two rounds of sending.
	Gap time.Duration `json:"gap_ns"`
	// Stalls lists the gaps that lasted several milliseconds.
	Stalls []Stall `json:"stalls,omitempty"`
	// CPU is the CPU time of the probing thread. It includes the kernel's packet processing, much of which is done on
	// behalf of the replying hosts.
	CPU time.Duration `json:"cpu_ns"`
	// Realtime is true if the thread ran under SCHED_FIFO.
	Realtime bool `json:"realtime"`
}

// AddressReport holds the results for one address.
type AddressReport struct {
	Addr netip.Addr `json:"addr"`
	// First is the time of the first reply on any stream. It is zero if there was no reply.
	First time.Time `json:"first"`
	// FirstHost is the host that sent the first reply.
	FirstHost string       `json:"first_host"`
	Echo      StreamReport `json:"echo"`
	Resolve   StreamReport `json:"resolve"`
	// Census counts the replies to both kinds of census request, by host.
	Census        map[string]int `json:"census,omitempty"`
	Changes       []Change       `json:"changes,omitempty"`
	Announcements []Announcement `json:"announcements,omitempty"`
	SplitBrains   []SplitBrain   `json:"split_brains,omitempty"`
}

// StreamReport holds the results for one stream of requests.
type StreamReport struct {
	Sent int `json:"sent"`
	// Answered counts the requests that got a reply within the timeout. Lost counts all others.
	Answered int `json:"answered"`
	Lost     int `json:"lost"`
	// Longest is the longest outage, however short. Outages lists those above the threshold, in order.
	Longest Outage   `json:"longest"`
	Outages []Outage `json:"outages,omitempty"`
}

// Outage is the time between two consecutive replies.
type Outage struct {
	Start    time.Time     `json:"start"`
	End      time.Time     `json:"end"`
	Duration time.Duration `json:"duration_ns"`
	// Before and After are the hosts that sent the last reply before the outage and the first reply after it.
	Before string `json:"before"`
	After  string `json:"after,omitempty"`
	// Open is true if the outage lasted until the end of the recording.
	Open bool `json:"open,omitempty"`
	// Stalled is the part of the outage during which the prober itself stalled.
	Stalled time.Duration `json:"stalled_ns,omitempty"`
}

// Change is the instant at which another host began to serve the address, outside any split brain.
type Change struct {
	At   time.Time `json:"at"`
	From string    `json:"from"`
	To   string    `json:"to"`
	// Gap is the time since From's last reply on any stream.
	Gap time.Duration `json:"gap_ns"`
}

// Announcement is a gratuitous ARP or unsolicited neighbour advertisement.
type Announcement struct {
	At   time.Time `json:"at"`
	Host string    `json:"host"`
}

// SplitBrain is a period in which two hosts served the same address, from the first reply that proves it to the last.
type SplitBrain struct {
	Addr  netip.Addr `json:"addr"`
	At    time.Time  `json:"at"`
	Until time.Time  `json:"until"`
	// BothUntil is the end of the overlap itself: the last reply of the host that stopped first. Until can be up to
	// [Options.Window] later, because the other host's next replies still count as proofs.
	BothUntil time.Time `json:"both_until"`
	// Hosts are the names of the two hosts.
	Hosts [2]string `json:"hosts"`
	// Proofs counts the pairs of replies from one host that enclose a reply from the other.
	Proofs int `json:"proofs"`
}

// Address returns the results for one address, or nil if the address was not watched.
func (r *Report) Address(addr netip.Addr) *AddressReport {
	for i := range r.Addresses {
		if r.Addresses[i].Addr == addr {
			return &r.Addresses[i]
		}
	}
	return nil
}

// SplitBrains returns the split brains of all addresses.
func (r *Report) SplitBrains() []SplitBrain {
	var all []SplitBrain
	for _, a := range r.Addresses {
		all = append(all, a.SplitBrains...)
	}
	return all
}
