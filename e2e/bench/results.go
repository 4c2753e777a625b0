package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// results holds everything that one run measured. The pages are rendered from it alone.
type results struct {
	Started time.Time     `json:"started"`
	Took    time.Duration `json:"took_ns"`
	// Resumed counts how often the run was interrupted and continued. Took leaves out the time in between.
	Resumed       int           `json:"resumed,omitempty"`
	ProbeInterval time.Duration `json:"probe_interval_ns"`
	Machine       string        `json:"machine"`
	// Utilization is the share of all CPUs that was busy during the run, in percent.
	Utilization float64 `json:"cpu_utilization_percent"`
	// Versions lists the measured programs, each as "NAME VERSION".
	Versions []string `json:"versions"`

	Trials       []trial                  `json:"trials"`
	LongestPause map[string]time.Duration `json:"longest_pause_ns,omitempty"`
	Idle         []idleCost               `json:"idle"`
	Packets      []packetCost             `json:"packets,omitempty"`
	// Failed lists the jobs that did not produce a result, each as "SETTING JOB".
	Failed []string `json:"failed,omitempty"`
	// Repeated lists the jobs that had failed before the run was resumed, in the same form.
	Repeated []string `json:"repeated,omitempty"`

	countedTicks cpuTicks
	countedTo    time.Time // Took includes the time until then
}

// newResults describes this machine, the vipd in the directory bin, and the given Debian packages.
func newResults(ctx context.Context, bin string, packages ...string) (*results, error) {
	vipdVersion, err := exec.CommandContext(ctx, filepath.Join(bin, "vipd"), "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("vipd --version: %w", err)
	}
	query := append([]string{"--show", "--showformat=${Package} ${source:Upstream-Version}\n"}, packages...)
	packageVersions, err := exec.CommandContext(ctx, "dpkg-query", query...).Output()
	if err != nil {
		return nil, fmt.Errorf("look up the versions of %v (run .ci/setup bench to install them): %w", packages, err)
	}
	versions := strings.Replace(string(vipdVersion), " version ", " ", 1) + string(packageVersions)
	return &results{
		Started:      time.Now().UTC().Truncate(time.Second),
		Machine:      describeMachine(),
		Versions:     strings.Split(strings.TrimSpace(versions), "\n"),
		LongestPause: map[string]time.Duration{},
		countedTicks: readCPUTicks(),
		countedTo:    time.Now(),
	}, nil
}

// resume adopts the measurements of an interrupted run. It returns an error unless that run had the same machine and
// versions. The jobs that failed have no result, so they count as not yet run.
func (r *results) resume(earlier *results) error {
	setup := func(r *results) string {
		return strings.Join(append([]string{r.Machine}, r.Versions...), ", ")
	}
	if setup(earlier) != setup(r) {
		return fmt.Errorf("cannot resume: the interrupted run was %q, but this one is %q", setup(earlier), setup(r))
	}
	r.Started = earlier.Started
	r.Took = earlier.Took
	r.Utilization = earlier.Utilization
	r.Resumed = earlier.Resumed + 1
	r.Repeated = slices.Concat(earlier.Repeated, earlier.Failed)
	r.Trials = earlier.Trials
	r.Idle = earlier.Idle
	r.Packets = earlier.Packets
	maps.Copy(r.LongestPause, earlier.LongestPause)
	return nil
}

// has reports whether a job of a setting has produced its result.
func (r *results) has(setting string, j job) bool {
	switch j.id {
	case idleID:
		return len(r.idleCosts(setting)) > 0
	case packetsID:
		return len(r.Packets) > 0
	case longestPauseID:
		_, isMeasured := r.LongestPause[setting]
		return isMeasured
	}
	return len(r.cell(setting, j.id)) > j.round
}

// failure returns an error that names the failed jobs, or nil if there are none.
func (r *results) failure() error {
	if len(r.Failed) > 0 {
		return fmt.Errorf("no result for %s", strings.Join(r.Failed, ", "))
	}
	return nil
}

// updateTotals records the duration and the CPU utilization of the run so far.
func (r *results) updateTotals() {
	period := time.Since(r.countedTo)
	now := readCPUTicks()
	if now == r.countedTicks {
		return // The counters have not advanced, so the next call accounts for this period.
	}
	busyPercent := now.busyPercentSince(r.countedTicks)
	r.Took += period
	r.Utilization += (busyPercent - r.Utilization) * float64(period) / float64(r.Took)
	r.countedTo = r.countedTo.Add(period)
	r.countedTicks = now
}

// cpuTicks counts the clock ticks of all CPUs since boot.
type cpuTicks struct{ idle, total int }

// busyPercentSince returns the share of all CPUs that has been busy since an earlier reading.
func (t cpuTicks) busyPercentSince(earlier cpuTicks) float64 {
	total := t.total - earlier.total
	busy := total - (t.idle - earlier.idle)
	return 100 * float64(busy) / float64(max(total, 1))
}

func readCPUTicks() cpuTicks {
	// The fields are user, nice, system, idle, iowait, irq, softirq and steal. Later ones are included in the first two.
	var ticks cpuTicks
	fields := strings.Fields(valueOf(readText("/proc/stat"), "cpu "))
	for i, field := range fields[:min(len(fields), 8)] {
		ticks.total += leadingNumber(field)
		if i == 3 || i == 4 {
			ticks.idle += leadingNumber(field)
		}
	}
	return ticks
}

func describeMachine() string {
	cpuInfo := readText("/proc/cpuinfo")
	kind := "a physical machine"
	if strings.Contains(cpuInfo, " hypervisor") {
		kind = "a virtual machine"
	}
	model := strings.TrimLeft(valueOf(cpuInfo, "model name"), ": ")
	system := strings.Trim(valueOf(readText("/etc/os-release"), "PRETTY_NAME="), `"`)
	kernel, _, _ := strings.Cut(strings.TrimSpace(readText("/proc/sys/kernel/osrelease")), "-")
	return fmt.Sprintf("%s with %d cores (%s), %s, Linux %s", kind, runtime.NumCPU(), model, system, kernel)
}

func loadResults(path string) (*results, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var r results
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("parse %s: %w", path, err)
	}
	return &r, nil
}

// save writes the results as JSON with one trial per line. An interruption leaves the previous file intact.
func (r *results) save(path string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	text = bytes.ReplaceAll(text, []byte(`{"setting"`), []byte("\n"+`{"setting"`))
	if err := writeFile(path+".new", append(text, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// cell returns the trials of one setting and fault.
func (r *results) cell(setting, fault string) cell {
	var c cell
	for _, t := range r.Trials {
		if t.Setting == setting && t.Fault == fault {
			c = append(c, t)
		}
	}
	return c
}

// idleCosts returns the costs of one setting, in the order of its hosts.
func (r *results) idleCosts(setting string) []idleCost {
	var costs []idleCost
	for _, cost := range r.Idle {
		if cost.Setting == setting {
			costs = append(costs, cost)
		}
	}
	return costs
}

// meanCost averages the costs of several hosts.
func meanCost(costs []idleCost) idleCost {
	var mean idleCost
	for _, cost := range costs {
		n := float64(len(costs))
		mean.CPU += cost.CPU / n
		mean.MemoryKiB += cost.MemoryKiB / len(costs)
		mean.Packets += cost.Packets / n
		mean.Bytes += cost.Bytes / n
		mean.Written += cost.Written / n
	}
	return mean
}
