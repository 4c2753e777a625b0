package main

import (
	"net/netip"
	"testing"
	"time"

	"vipd/e2e/probe"
)

// timeline maps a host's index to the periods in which the host serves the VIP, in milliseconds.
type timeline map[uint16][][2]int

// record returns the report of a probe that queries every host each 10 ms for five seconds.
func (hosts timeline) record() probe.Report {
	const interval, length = 10, 5000
	start := time.Unix(1e9, 0)
	recording := probe.Recording{
		Start:     start,
		End:       start.Add(length * time.Millisecond),
		Addrs:     []netip.Addr{vip},
		Hosts:     []probe.Station{{Name: "node1"}, {Name: "node2"}, {Name: "node3"}},
		Known:     3,
		Sent:      make([][4]int, 1),
		Prober:    probe.Prober{Interval: interval * time.Millisecond},
		Timeout:   200 * time.Millisecond,
		Window:    50 * time.Millisecond,
		Threshold: 15 * time.Millisecond,
	}
	for ms := 0; ms < length; ms += interval {
		sent := start.Add(time.Duration(ms) * time.Millisecond).UnixNano()
		for host := range uint16(3) {
			for _, period := range hosts[host] {
				if period[0] <= ms && ms < period[1] {
					reply := probe.Event{Stream: probe.Echo, Host: host, Sent: sent, Received: sent + 1000}
					recording.Events = append(recording.Events, reply)
				}
			}
		}
	}
	return probe.Analyze(recording)
}

func TestEvaluate(t *testing.T) {
	tests := []struct {
		name  string
		hosts timeline
		want  string
	}{
		{"undisturbed", timeline{0: {{0, 5000}}}, "0"},
		{"brief outage", timeline{0: {{0, 1000}, {1300, 5000}}}, "300 ms"},
		{"failover", timeline{0: {{0, 1000}}, 1: {{2000, 5000}}}, "1.0 s, moved"},
		{"seamless handover", timeline{0: {{0, 1000}}, 1: {{1000, 5000}}}, "0, moved"},
		{"no failover", timeline{0: {{0, 1000}}}, "**down**"},
		{"never served", timeline{}, "**down**"},
		{"overlap", timeline{0: {{0, 3000}}, 1: {{1000, 5000}}}, "0, **two holders** for 2.0 s"},
		{"brief overlap", timeline{0: {{0, 1040}}, 1: {{1000, 5000}}}, "0, **two holders** for 40 ms"},
		{
			"three holders count once",
			timeline{0: {{0, 3000}}, 1: {{1000, 5000}}, 2: {{1000, 3000}}},
			"0, **two holders** for 2.0 s",
		},
		{"lasting overlap", timeline{0: {{0, 5000}}, 1: {{1000, 5000}}}, "**split brain**"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := cell{evaluate(test.hosts.record())}.summary(fault{transient: true})
			if got != test.want {
				t.Errorf("summary = %q, want %q", got, test.want)
			}
		})
	}
}
