package main

import (
	"fmt"
	"slices"
	"time"
)

var benchmarkPage = page{
	name:  "benchmarks",
	view:  func(r *results) any { return benchmarkView{r, newBenchmarkSettings("")} },
	chart: benchmarkChart,
}

// benchmarkLabels describes the settings of the benchmark, by ID.
var benchmarkLabels = map[string]string{
	"vipd":             "vipd, 1 s lease (default)",
	"vipd:fast":        "vipd, 260 ms lease",
	"vipd:22ms":        "vipd, 22 ms lease",
	"keepalived":       "keepalived, 1 s adverts (default)",
	"keepalived:100ms": "keepalived, 100 ms adverts",
	"keepalived:10ms":  "keepalived, 10 ms adverts",
}

// benchmarkView is the data of benchmarks.md.tmpl.
type benchmarkView struct {
	Results  *results
	settings benchmarkSettings
}

// Downtime returns the table of the failover section.
func (v benchmarkView) Downtime() table {
	t := table{{"", "Cable cut", "Clean stop", "Planned move", "Runs per cell", "Runs with two holders"}}
	for _, s := range v.settings.failover {
		row := []string{benchmarkLabels[s.id]}
		var all cell
		for _, f := range benchmarkedFaults {
			c := v.Results.cell(s.id, f.id)
			row = append(row, c.medianAndWorst())
			all = append(all, c...)
		}
		t = append(t, append(row, runsPerCell(v.Results, s, benchmarkedFaults), runsWithTwoHolders(all)))
	}
	return t
}

// Announced returns the table of the faults that announce themselves.
func (v benchmarkView) Announced() table {
	t := table{{"", "vipd", "vipd, 100 groups", "keepalived, 100 ms adverts"}}
	for _, f := range announcedFaults {
		row := []string{f.title}
		for _, s := range v.settings.announced {
			row = append(row, v.Results.cell(s.id, f.id).summary(f))
		}
		t = append(t, row)
	}
	return t
}

// Crowd returns the table of the section with 10,000 connections.
func (v benchmarkView) Crowd() table {
	t := table{{"", "Planned move: downtime", "Planned move: connections", "Cable cut: downtime", "Cable cut: connections"}}
	for _, s := range v.settings.crowd {
		row := []string{benchmarkLabels[s.id]}
		for _, f := range crowdedFaults {
			c := v.Results.cell(s.id, f.id)
			row = append(row, c.medianAndWorst(), c.connections())
		}
		t = append(t, row)
	}
	return t
}

// MassFailover returns the table of the section with many addresses.
func (v benchmarkView) MassFailover() table {
	t := table{{"Addresses", "vipd", "keepalived", "keepalived, 400 ms adverts"}}
	for _, addresses := range addressCounts {
		row := []string{fmt.Sprint(addresses)}
		for _, s := range massFailoverSettings("", addresses) {
			row = append(row, v.Results.cell(s.id, massFailoverID).medianAndWorst())
		}
		t = append(t, row)
	}
	return t
}

// Idle returns the table of idle costs. Its last row is the witness.
func (v benchmarkView) Idle() table {
	t := table{{"", "CPU (of one core)", "CPU, busiest host", "Memory", "Packets per second", "Traffic", "Disk writes"}}
	addRow := func(label string, costs []idleCost) {
		cost := meanCost(costs)
		traffic := cost.format("%.1f kB/s", cost.Bytes/1000)
		packets := cost.format("%.0f", cost.Packets)
		written := cost.format("%.0f MB a day", cost.Written*(24*time.Hour).Seconds()/1e6)
		t = append(t, []string{label, formatCPU(cost), formatCPU(busiest(costs)), formatMemory(cost), packets, traffic, written})
	}
	for _, s := range v.settings.failover {
		addRow(benchmarkLabels[s.id], v.Results.idleCosts(s.id))
	}
	addRow("vipd witness, 1 s lease", v.witness())
	return t
}

// Packets returns the table of the cost per packet.
func (v benchmarkView) Packets() table {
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

// DefaultCost returns the idle cost of a host with the default lease, as part of a sentence.
func (v benchmarkView) DefaultCost() string {
	cost := meanCost(v.Results.idleCosts("vipd"))
	return fmt.Sprintf("%s of a core and %s", formatCPU(cost), formatMemory(cost))
}

// WitnessMonthly returns the witness's traffic in 30 days.
func (v benchmarkView) WitnessMonthly() string {
	const month = 30 * 24 * time.Hour
	cost := meanCost(v.witness())
	return cost.format("%.0f GB", cost.Bytes*month.Seconds()/1e9)
}

func (v benchmarkView) witness() []idleCost {
	costs := v.Results.idleCosts(v.settings.witness.id)
	return slices.DeleteFunc(costs, func(cost idleCost) bool { return cost.Host != 3 })
}

// Scale returns the table of the large clusters.
func (v benchmarkView) Scale() table {
	t := table{{
		"Hosts", "Cable cut", "Runs with two holders", "Idle CPU, mean", "Idle CPU, busiest host", "Memory, mean",
	}}
	for _, s := range v.settings.scale {
		costs := v.Results.idleCosts(s.id)
		cuts := v.Results.cell(s.id, cableCut.id)
		t = append(t, []string{
			fmt.Sprint(s.hosts), cuts.medianAndWorst(), runsWithTwoHolders(cuts),
			formatCPU(meanCost(costs)), formatCPU(busiest(costs)), formatMemory(meanCost(costs)),
		})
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

func runsWithTwoHolders(c cell) string {
	return fmt.Sprintf("%d of %d", len(c.where(func(t trial) bool { return t.TwoHolders > 0 })), len(c))
}
