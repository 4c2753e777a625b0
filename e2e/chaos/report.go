package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"vipd/e2e/probe"
)

// Report is the result of a run.
type Report struct {
	Seed    uint64        `json:"seed"`
	For     time.Duration `json:"for_ns"` // the requested duration of the faults
	Took    time.Duration `json:"took_ns"`
	Began   time.Time     `json:"began"`
	Version string        `json:"version"` // of vipd
	Kernel  string        `json:"kernel"`
	// Replay is the command that plays the same schedule.
	Replay    string           `json:"replay"`
	Verdicts  []Verdict        `json:"verdicts"`
	Notes     []string         `json:"notes,omitempty"`
	Faults    []Injection      `json:"faults"`
	Nodes     []Lane           `json:"nodes"`
	Addresses []Address        `json:"addresses"`
	Overlaps  []Overlap        `json:"overlaps"`
	Exits     []unexpectedExit `json:"unexpected_exits"`
	Commands  []Op             `json:"commands"`
	// Data are the sizes of the nodes' data directories at the end, in bytes.
	Data   []int64        `json:"data_bytes"`
	Prober []probe.Prober `json:"prober"`
}

// Address holds the client's observations of one address.
type Address struct {
	Address netip.Addr `json:"address"`
	Group   string     `json:"group"`
	Holders []Span     `json:"holders"`
	Outages []Span     `json:"outages"`
	// WhileLed is the longest part of an outage during which a leader had a lease. It is informational, because a pause,
	// the wan profile, a restart-hold or a busy machine can legitimately make it long.
	WhileLed time.Duration `json:"longest_while_led_ns"`
}

// Overlap is a period in which two hosts served the same address.
type Overlap struct {
	Address netip.Addr `json:"address"`
	Span
	Hosts  [2]string `json:"hosts"`
	Proofs int       `json:"proofs"`
	// Violation is true if both hosts are vipd nodes.
	Violation bool `json:"violation"`
}

// OK reports whether all checks passed.
func (r *Report) OK() bool {
	return !slices.ContainsFunc(r.Verdicts, func(v Verdict) bool { return !v.OK })
}

// groupOf maps each address to a description of its group.
var groupOf = map[netip.Addr]string{
	web4: "web", web6: "web", db4: "db", shared4: "shared by VRRP", roaming4: "one, other, none",
}

// addProbeReports merges the probes' reports into r.
func (r *Report) addProbeReports(reports []probe.Report) {
	for _, addr := range watched {
		a := Address{Address: addr, Group: groupOf[addr]}
		for _, p := range reports {
			seen := p.Address(addr)
			a.Holders = append(a.Holders, r.holders(p, seen)...)
			for _, s := range seen.Echo.Outages {
				a.Outages = append(a.Outages, Span{From: s.Start.Sub(r.Began), To: s.End.Sub(r.Began)})
			}
			for _, d := range seen.SplitBrains {
				r.Overlaps = append(r.Overlaps, Overlap{
					Address: addr, Span: Span{
						From: d.At.Sub(r.Began), To: d.Until.Sub(r.Began),
					}, Hosts: d.Hosts, Proofs: d.Proofs,
					Violation: isNode(d.Hosts[0]) && isNode(d.Hosts[1]),
				})
			}
		}
		a.WhileLed = whileLed(a.Outages, r.Nodes)
		r.Addresses = append(r.Addresses, a)
	}
	for _, p := range reports {
		r.Prober = append(r.Prober, p.Prober)
	}
}

func isNode(host string) bool { return strings.HasPrefix(host, "node") }

// holders returns the periods in which each host served an address, according to the probe.
func (r *Report) holders(p probe.Report, seen *probe.AddressReport) []Span {
	if seen.First.IsZero() {
		return nil
	}
	spans := []Span{{From: seen.First.Sub(r.Began), To: p.End.Sub(r.Began), Who: seen.FirstHost}}
	for _, c := range seen.Changes {
		spans[len(spans)-1].To = c.At.Add(-c.Gap).Sub(r.Began)
		spans = append(spans, Span{From: c.At.Sub(r.Began), To: p.End.Sub(r.Began), Who: c.To})
	}
	if s := seen.Echo.Outages; len(s) > 0 && s[len(s)-1].Open {
		spans[len(spans)-1].To = max(s[len(s)-1].Start.Sub(r.Began), spans[len(spans)-1].From)
	}
	return spans
}

// checkSingleHolder checks the guarantee of at most one holder.
func (r *Report) checkSingleHolder() Verdict {
	v := Verdict{Guarantee: "no two vipd nodes ever serve the same address", OK: true}
	requests, handovers := 0, 0
	for _, p := range r.Prober {
		requests += p.Sent
	}
	for _, d := range r.Overlaps {
		if !d.Violation {
			handovers++
			continue
		}
		v.Findings = append(v.Findings, Finding{d.From, fmt.Sprintf("%s and %s for %s, from %.3f s for %v, %d proofs",
			d.Hosts[0], d.Hosts[1], d.Address, d.From.Seconds(), (d.To - d.From).Round(10*time.Microsecond), d.Proofs)})
	}
	return v.withSummary("%d requests; %d handovers between vipd and keepalived overlapped", requests, handovers)
}

// checkExits checks that no daemon exited unexpectedly, except with a clear message about a full disk.
func (r *Report) checkExits(logs map[string]string) Verdict {
	v := Verdict{Guarantee: "no daemon crashes or exits without a reason", OK: true}
	for _, name := range sortedKeys(logs) {
		for _, word := range []string{"panic:", "fatal error:", "DATA RACE"} {
			if at := strings.Index(logs[name], word); at >= 0 {
				v.Findings = append(v.Findings, Finding{Text: fmt.Sprintf("%s: %.200s", name, logs[name][at:])})
			}
		}
	}
	unexcused := slices.DeleteFunc(slices.Clone(r.Exits), r.excused)
	for _, e := range mergeExits(unexcused) {
		v.Findings = append(v.Findings,
			Finding{e.At, fmt.Sprintf("%s exited at %.1f s: %s", e.Node, e.At.Seconds(), e.LastLine)})
	}
	return v.withSummary("%d exits, all because of a full disk or a downgrade", len(r.Exits))
}

// withSummary sets the verdict's text to its findings or, if there are none, to the given text.
func (v Verdict) withSummary(format string, args ...any) Verdict {
	v.OK = len(v.Findings) == 0
	v.Text = fmt.Sprintf(format, args...)
	var found []string
	for _, f := range v.Findings {
		found = append(found, f.Text)
	}
	if !v.OK {
		v.Text = strings.Join(found, "; ")
	}
	return v
}

// maxCommandRate is the rate in commands per second above which the daemons must be generating commands in a loop.
const maxCommandRate = 100

// checkCommandRate checks that the daemons do not flood the Raft log with commands of their own.
func (r *Report) checkCommandRate() Verdict {
	v := Verdict{Guarantee: "the daemons do not flood the Raft log", OK: true}
	var busiest Lane
	for _, lane := range r.Nodes {
		if lane.Busiest >= busiest.Busiest {
			busiest = lane
		}
	}
	v.OK = busiest.Busiest <= maxCommandRate
	v.Text = fmt.Sprintf("at most %.0f commands per second for %v, until %.0f s on %s",
		busiest.Busiest, busyFor, busiest.BusiestAt.Seconds(), busiest.Node)
	return v
}

// excused reports whether an exit is legitimate: either the disk was full, possibly until shortly before the exit, or an
// older vipd refused to start and said why.
func (r *Report) excused(e unexpectedExit) bool {
	return slices.ContainsFunc(r.Faults, func(d Injection) bool {
		switch {
		case d.On != e.Node || e.At < d.Injected:
			return false
		case d.Kind == "downgrade" && e.At <= d.Repaired:
			return strings.Contains(e.LastLine, tooOldMessage)
		default:
			return d.Kind == "full disk" && e.At < d.Repaired+stopTimeout &&
				strings.Contains(e.LastLine, "no space left on device")
		}
	})
}

// write saves the report in a directory.
func (r *Report) write(dir string) error {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	page, err := r.html()
	return errors.Join(err,
		os.WriteFile(filepath.Join(dir, "report.json"), append(text, '\n'), 0o644),
		os.WriteFile(filepath.Join(dir, "report.html"), page, 0o644))
}

// summary prints the main results.
func (r *Report) summary(out io.Writer, dir string) {
	fmt.Fprintf(out, "\n%d faults in %v, %d commands, %d overlaps with keepalived\n",
		len(r.Faults), r.Took.Round(time.Second), len(r.Commands), len(r.Overlaps))
	for _, v := range r.Verdicts {
		mark := "yes"
		if !v.OK {
			mark = "NO "
		}
		fmt.Fprintf(out, "%s  %s\n       %s\n", mark, v.Guarantee, v.Text)
	}
	for _, a := range r.Addresses {
		fmt.Fprintf(out, "     %-12s %d outages above 100 ms, longest %v, and %v while there was a leader\n",
			a.Address, len(a.Outages), a.Longest().Round(time.Millisecond), a.WhileLed.Round(time.Millisecond))
	}
	fmt.Fprintf(out, "     the largest data directory has %d KiB\n", slices.Max(append(r.Data, 0))>>10)
	fmt.Fprintf(out, "report: %s\n", filepath.Join(dir, "report.html"))
	if !r.OK() {
		for _, f := range r.Findings() {
			fmt.Fprintf(out, "     at %.3f s, %s in the logs; active faults: %s\n",
				f.At.Seconds(), r.Clock(f.At), r.During(f.At))
		}
		fmt.Fprintf(out, "VIOLATED; to replay the schedule: %s\n", r.Replay)
	}
}

// Longest returns the duration of the longest outage.
func (a Address) Longest() time.Duration {
	var longest time.Duration
	for _, s := range a.Outages {
		longest = max(longest, s.To-s.From)
	}
	return longest
}

// whileLed returns the longest overlap between an outage and a period in which some node was the leader.
func whileLed(outages []Span, lanes []Lane) time.Duration {
	var longest time.Duration
	for _, s := range outages {
		for _, lane := range lanes {
			for _, led := range lane.Led {
				longest = max(longest, min(s.To, led.To)-max(s.From, led.From))
			}
		}
	}
	return longest
}
