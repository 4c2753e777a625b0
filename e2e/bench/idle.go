package main

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// After a warm-up, an idle cluster is measured for idleDuration.
const (
	idleWarmUp   = 5 * time.Second
	idleDuration = 30 * time.Second
)

// idleCost is the resource usage of one host while nothing happens.
type idleCost struct {
	Setting string `json:"setting"`
	Host    int    `json:"host"`
	// CPU is in percent of one core.
	CPU       float64 `json:"cpu_percent"`
	MemoryKiB int     `json:"memory_kib"`
	// Packets and Bytes are per second, and add up both directions. Bytes includes the Ethernet headers.
	Packets float64 `json:"packets"`
	Bytes   float64 `json:"bytes"`
	// Written is the bytes per second that the product sends to the disk, without the file system's journal.
	Written float64 `json:"written"`
}

// format formats a figure that is derived from the cost. The zero value stands for a measurement that has failed.
func (c idleCost) format(format string, figure float64) string {
	if c == (idleCost{}) {
		return notMeasured
	}
	return fmt.Sprintf(format, figure)
}

// usage is a snapshot of a machine's counters.
type usage struct {
	at             time.Time
	cpu            time.Duration
	memoryKiB      int
	packets, bytes int
	written        int
}

// measureIdle returns the cost of each host. No probe runs meanwhile.
func (c *cluster) measureIdle(ctx context.Context) ([]idleCost, error) {
	if _, err := c.settle(ctx); err != nil {
		return nil, err
	}
	before, err := c.usageAfter(ctx, idleWarmUp)
	if err != nil {
		return nil, err
	}
	after, err := c.usageAfter(ctx, idleDuration)
	if err != nil {
		return nil, err
	}
	var costs []idleCost
	for i, m := range c.machines {
		seconds := after[i].at.Sub(before[i].at).Seconds()
		costs = append(costs, idleCost{
			Setting:   c.id,
			Host:      m.number,
			CPU:       100 * (after[i].cpu - before[i].cpu).Seconds() / seconds,
			MemoryKiB: after[i].memoryKiB,
			Packets:   float64(after[i].packets-before[i].packets) / seconds,
			Bytes:     float64(after[i].bytes-before[i].bytes) / seconds,
			Written:   float64(after[i].written-before[i].written) / seconds,
		})
	}
	return costs, nil
}

// usageAfter waits, and then reads the counters of all machines.
func (c *cluster) usageAfter(ctx context.Context, d time.Duration) ([]usage, error) {
	if err := sleep(ctx, d); err != nil {
		return nil, err
	}
	var all []usage
	for _, m := range c.machines {
		u, err := readUsage(m)
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return all, nil
}

func readUsage(m *machine) (usage, error) {
	all, err := m.processes()
	if err != nil {
		return usage{}, err
	}
	if len(all) == 0 {
		return usage{}, fmt.Errorf("nothing runs on %s", m)
	}
	u := usage{at: time.Now(), memoryKiB: all.memory()}
	for _, p := range all {
		u.cpu += p.cpuTime()
		u.written += leadingNumber(valueOf(p.read("io"), "write_bytes:"))
	}
	// A line of /proc/net/dev has eight receive counters and eight transmit counters. Both begin with bytes and packets.
	counters := strings.Fields(valueOf(all[0].read("net/dev"), m.Interface+":"))
	if len(counters) != 16 {
		return usage{}, fmt.Errorf("no traffic counters for %s on %s", m.Interface, m)
	}
	u.bytes = leadingNumber(counters[0]) + leadingNumber(counters[8])
	u.packets = leadingNumber(counters[1]) + leadingNumber(counters[9])
	return u, nil
}
