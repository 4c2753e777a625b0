package bond

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDifferences(t *testing.T) {
	for name, tt := range map[string]struct {
		before, after Status
		want          []string
	}{
		"unchanged":     {healthy(), healthy(), nil},
		"still missing": {Status{Name: "bond0"}, Status{Name: "bond0"}, nil},
		"removed":       {healthy(), Status{Name: "bond0"}, []string{"interface removed"}},
		"added":         {Status{Name: "bond0"}, healthy(), []string{"interface added"}},
		"a failover": {healthy(), healthy(down(0), func(s *Status) {
			s.Active = "eth1"
			s.Members[0].Failures = 1
		}), []string{
			"active member: eth1 (was eth0)", "eth0: no carrier"}},
		"last link": {healthy(down(1)), healthy(down(0), down(1), func(s *Status) {
			s.Active = ""
			s.Carrier = false
		}), []string{
			"active member: none (was eth0)", "carrier: false (was true)", "eth0: no carrier"}},
		"within down_delay": {healthy(), healthy(func(s *Status) { s.Members[1].Link = "fail" }), []string{
			"eth1: link lost; still in use until down_delay expires"}},
		"member replaced": {healthy(), healthy(func(s *Status) { s.Members[1].Name = "eth2" }), []string{
			"eth2: no problem", "speed of eth2: 1000 Mbit/s full (was none)", "eth1: left the bond"}},
		"brief link failure": {healthy(), healthy(func(s *Status) { s.Members[0].Failures = 1 }), []string{
			"eth0: no problem (link failures: 1)"}},
		"changed by hand": {healthy(), healthy(func(s *Status) {
			s.Interval = 20
			s.Primary = "eth0"
			s.MinLinks = 2
		}), []string{
			"monitor: miimon 20ms (was miimon 100ms)", "primary: eth0 (was none)", "min_links: 2 (was 0)"}},
		"out of the aggregator": {healthy(lacp),
			healthy(lacp, func(s *Status) { s.Members[1].LACP.Aggregator = 2 }), []string{
				"eth1: unused, because it is in aggregator 2 and the bond uses 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, differences(tt.before, tt.after)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
