package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// view is the data of the templates.
type view struct {
	Results *results
	plan    plan
}

// byFault returns a table with a row for each fault and a column for each setting.
func byFault(settings []setting, faults []fault, value func(setting, fault) string) table {
	t := table{{""}}
	for _, s := range settings {
		t[0] = append(t[0], s.title)
	}
	for _, f := range faults {
		row := []string{fmt.Sprintf("%s (`%s`)", f.title, f.id)}
		for _, s := range settings {
			row = append(row, value(s, f))
		}
		t = append(t, row)
	}
	return t
}

func (v view) downtime(s setting, f fault) string { return v.Results.cell(s.id, f.id).summary(f) }

// withConnection returns the downtime of a cell. If the fault also measures an idle TCP connection, it adds whether that was reset,
// hung or survived.
func (v view) withConnection(s setting, f fault) string {
	if !f.timesClients {
		return v.downtime(s, f)
	}
	return v.downtime(s, f) + "; connection " + v.Results.cell(s.id, f.id).connections()
}

// Losses returns the table of the faults in which vipd does worse.
func (v view) Losses() table { return byFault(v.plan.rivals(), vipdWeaknesses, v.withConnection) }

// Failures returns the table of the other failures, and of maintenance.
func (v view) Failures() table { return byFault(v.plan.rivals(), holderFailures, v.withConnection) }

// TwoNetworks returns the table of the hosts with a second network.
func (v view) TwoNetworks() table { return byFault(v.plan.twoNetworks, linkFaults, v.downtime) }

// Announced returns the table of the faults that announce themselves.
func (v view) Announced() table {
	return byFault(slices.Concat(v.plan.announced, v.plan.manyGroups), announcedFaults, v.downtime)
}

// Timing returns the failover time of each setting beside the pause that it tolerates.
func (v view) Timing() table {
	t := table{{"", "Downtime after a silent cut: median (best to worst)", "Longest pause without a failover", "An idle TCP connection"}}
	for _, s := range v.plan.timings() {
		cuts := v.Results.cell(s.id, cableCut.id)
		t = append(t, []string{fmt.Sprintf("%s (`%s`)", s.title, s.id), cuts.medianAndRange(), v.pause(s.id), cuts.connections()})
	}
	return t
}

func (v view) pause(setting string) string {
	pause, measured := v.Results.LongestPause[setting]
	switch {
	case !measured:
		return notMeasured
	case pause == 0:
		return "under " + formatDuration(slices.Min(pauseSteps()))
	default:
		return formatDuration(pause)
	}
}

// Idle returns the table of idle costs.
func (v view) Idle() table {
	t := table{{"", "CPU (of one core)", "CPU, busiest host", "Memory", "Packets per second", "Traffic", "Disk writes"}}
	for _, s := range []setting{v.plan.vipd, v.plan.tuned, v.plan.untuned, v.plan.witness, v.plan.large, v.plan.pacemaker} {
		costs := v.Results.idleCosts(s.id)
		if s.id == v.plan.witness.id {
			costs = slices.DeleteFunc(costs, func(cost idleCost) bool { return cost.Host != 3 })
		}
		cost := meanCost(costs)
		t = append(t, []string{
			s.title, formatCPU(cost), formatCPU(busiest(costs)), formatMemory(cost), cost.format("%.0f", cost.Packets),
			cost.format("%.1f kB/s", cost.Bytes/1000), cost.format("%.0f MB a day", cost.Written*(24*time.Hour).Seconds()/1e6),
		})
	}
	return t
}

// IdleCost returns the CPU time and the memory that a setting uses on an idle host.
func (v view) IdleCost(setting string) string {
	cost := meanCost(v.Results.idleCosts(setting))
	return formatCPU(cost) + ", " + formatMemory(cost)
}

// Packets returns the table of the cost per packet.
func (v view) Packets() table {
	t := table{{"", "Without anything", "vipd", "keepalived", "A firewall with conntrack"}}
	for _, w := range workloads {
		row := []string{w.title}
		var base time.Duration
		for i, s := range packetSettings("") {
			at := slices.IndexFunc(v.Results.Packets, func(c packetCost) bool { return c.Setting == s.id && c.Workload == w.id })
			switch {
			case at < 0:
				row = append(row, notMeasured)
			case i == 0:
				base = v.Results.Packets[at].Added
				row = append(row, fmt.Sprintf("%.1f µs", base.Seconds()*1e6))
			default:
				added := v.Results.Packets[at].Added
				row = append(row, fmt.Sprintf("%+.2f µs (%+.0f %%)", added.Seconds()*1e6, 100*added.Seconds()/base.Seconds()))
			}
		}
		t = append(t, row)
	}
	return t
}

// busiest returns the cost of the host that used the most CPU time.
func busiest(costs []idleCost) (most idleCost) {
	for _, cost := range costs {
		if cost.CPU > most.CPU {
			most = cost
		}
	}
	return most
}

// Configurations returns the files of each setting's first host. Files that an earlier setting has too are omitted.
func (v view) Configurations() string {
	var text strings.Builder
	shown := map[string]bool{}
	for _, s := range v.plan.settings() {
		var listing string
		host := 1
		if s.id == v.plan.witness.id {
			host = 3
		}
		files := s.product.files(host)
		for _, path := range slices.Sorted(maps.Keys(files)) {
			if file := fmt.Sprintf("==> %s <==\n%s", path, files[path]); !shown[file] {
				listing += file
				shown[file] = true
			}
		}
		if p, ok := s.product.(vipd); ok && p.profile != "" {
			listing += "vipctl profile " + p.profile + "\n"
		}
		if listing != "" {
			fmt.Fprintf(&text, "\n## %s\n\n```\n%s```\n", s.id, listing)
		}
	}
	return text.String()
}
