package probe

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// Options configures a probe. Durations and rates that are zero take the documented defaults.
type Options struct {
	// Do runs a function in the client's network namespace. If it is nil, the probe uses the current namespace.
	Do func(func() error) error
	// Separate runs the probe in its own process, so that this process's Go runtime cannot delay it. The program must
	// call [Main].
	Separate bool
	// Interface is the client's interface.
	Interface string
	// Source4 and Source6 are the client's addresses on that interface. The twelve addresses after each are used as
	// senders of resolve requests, so they must be in the subnet and unused.
	Source4, Source6 netip.Addr
	// Hosts lists the hosts that the census queries.
	Hosts []Station
	// Addrs are the addresses to watch.
	Addrs []netip.Addr
	// Interval is the time between two echo requests, and between two resolve
	// requests, for each address. Default 1 ms.
	Interval time.Duration
	// CensusInterval is the time between two rounds of the census for each address. The default is 10 ms. A negative
	// value disables the census.
	CensusInterval time.Duration
	// MaxRate limits the packets sent per second, by lengthening the intervals. The default is 20000.
	MaxRate int
	// Relearn is how long echo requests must fail before the probe takes a new MAC address from a resolve reply. Until
	// then it follows only announcements, like a host with a valid neighbour entry. The default is 20 s, the least
	// that Linux takes to replace a reachable entry. With 1 ns, the probe always follows the latest reply.
	Relearn time.Duration
	// Timeout is the round-trip time above which a reply counts as lost. The default is 200 ms.
	Timeout time.Duration
	// Window is the longest time between two replies from one host within which a reply from another host proves a
	// split brain. The default is 50 ms or two intervals, whichever is longer.
	Window time.Duration
	// Threshold is the duration above which an outage is listed. The default is 10 ms or three intervals, whichever is
	// longer.
	Threshold time.Duration
	// EvidenceDir, if set, makes the probe capture its traffic in memory. If it has seen a split brain, [Probe.Stop]
	// creates this directory and saves the capture, the timeline and the logs there.
	EvidenceDir string
	// LogDir is searched recursively for the *.log files that belong to the evidence.
	LogDir string
}

func (o *Options) complete() error {
	if o.Do == nil {
		o.Do = func(fn func() error) error { return fn() }
	}
	if len(o.Addrs) == 0 || len(o.Addrs) >= noTarget {
		return fmt.Errorf("%d addresses to watch", len(o.Addrs))
	}
	for _, a := range o.Addrs {
		if a.Is4() && !o.Source4.Is4() || a.Is6() && (!o.Source6.Is6() || a.Is4In6()) {
			return fmt.Errorf("watch %s: no source address for it", a)
		}
	}
	for _, h := range o.Hosts {
		if len(h.MAC) != 6 {
			return errors.New("host " + h.Name + " has no MAC")
		}
	}
	def(&o.Interval, time.Millisecond)
	def(&o.CensusInterval, 10*time.Millisecond)
	def(&o.Relearn, 20*time.Second)
	def(&o.Timeout, 200*time.Millisecond)
	if o.MaxRate <= 0 {
		o.MaxRate = 20000
	}
	o.stretch()
	def(&o.Window, max(50*time.Millisecond, 2*o.Interval))
	def(&o.Threshold, max(10*time.Millisecond, 3*o.Interval))
	return nil
}

func def(d *time.Duration, value time.Duration) {
	if *d == 0 {
		*d = value
	}
}

// stretch lengthens the intervals to fit MaxRate. The echo and resolve streams get at most two thirds of the rate, and
// the census gets the rest.
func (o *Options) stretch() {
	n := time.Duration(len(o.Addrs))
	second := time.Second / time.Duration(o.MaxRate)
	census := 2 * n * time.Duration(len(o.Hosts)) * second
	if census == 0 || o.CensusInterval < 0 {
		o.Interval = max(o.Interval, 2*n*second)
		o.CensusInterval = 0
		return
	}
	o.Interval = max(o.Interval, 2*n*second*3/2)
	o.CensusInterval = max(o.CensusInterval, census*3)
}
