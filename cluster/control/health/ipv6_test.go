package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
)

// A network manager turns IPv6 off for a moment, which must move nothing. A switch that stays off has to count.
func TestIPv6CountsAsOffAfterAGraceTime(t *testing.T) {
	var switches ipv6Switches
	now := clustertest.At
	for _, step := range []struct {
		name         string
		after        time.Duration
		isOn, counts bool
	}{
		{"it has never been on", 0, false, true},
		{"it is turned on", time.Minute, true, false},
		{"it is turned off", time.Minute, false, false},
		{"it is back in time", ipv6Grace / 2, true, false},
		{"it is turned off again", time.Minute, false, false},
		{"it is still off", ipv6Grace / 2, false, false},
		{"it has been off for the grace time", ipv6Grace / 2, false, true},
		{"it is repaired", time.Minute, true, false},
	} {
		now = now.Add(step.after)
		clustertest.Diff(t, "off when "+step.name, step.counts, switches.isOff("eth0", step.isOn, now))
	}
}
