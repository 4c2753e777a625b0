package world

import (
	"fmt"
	"strings"
	"time"
)

// rules is the number of rules that the availability check enforces.
const rules = 3

// availabilityStats says how much of a run the availability check has really judged.
type availabilityStats struct {
	samples  int
	applied  [rules]int                  // the samples at which a violation of each rule would have been reported
	downtime map[exception]time.Duration // the key "" has the downtime that needed no exception
}

func (s *availabilityStats) addDowntime(e exception, d time.Duration) {
	if s.downtime == nil {
		s.downtime = map[exception]time.Duration{}
	}
	s.downtime[e] += d
}

func (s *availabilityStats) add(other availabilityStats) {
	s.samples += other.samples
	for rule, n := range other.applied {
		s.applied[rule] += n
	}
	for e, d := range other.downtime {
		s.addDowntime(e, d)
	}
}

func (s availabilityStats) String() string {
	var b strings.Builder
	b.WriteString("share of the time in which each rule applied:\n")
	for rule, name := range [rules]string{"a healthy holder stays", "a failover takes a lease", "a failing holder is left"} {
		fmt.Fprintf(&b, "%6.1f %%  %d: %s\n", 100*float64(s.applied[rule])/float64(s.samples), rule+1, name)
	}
	var total time.Duration
	for _, d := range s.downtime {
		total += d
	}
	fmt.Fprintf(&b, "share of %v of downtime that each exception covered:\n", total.Round(time.Second))
	fmt.Fprintf(&b, "%6.1f %%  none\n", 100*s.downtime[""].Seconds()/total.Seconds())
	for _, e := range allExceptions {
		fmt.Fprintf(&b, "%6.1f %%  %s\n", 100*s.downtime[e].Seconds()/total.Seconds(), e)
	}
	return b.String()
}
