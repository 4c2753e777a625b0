package bond

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// healthy returns a bond with two working members, changed by the given functions.
func healthy(changes ...func(*Status)) Status {
	s := Status{
		Name: "bond0", Exists: true, Kind: "bond", Up: true, Carrier: true, Mode: "active-backup",
		Monitor: "miimon", Interval: 100,
		Active: "eth0", Members: []MemberStatus{
			{Name: "eth0", Up: true, Carrier: true, Link: "up", Active: true, Speed: 1000, Duplex: "full"},
			{Name: "eth1", Up: true, Carrier: true, Link: "up", Speed: 1000, Duplex: "full"},
		},
	}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func down(i int) func(*Status) {
	return func(s *Status) {
		s.Members[i].Carrier = false
		s.Members[i].Link = "down"
	}
}

func lacp(s *Status) {
	s.Mode = "802.3ad"
	s.Active = ""
	s.LACP = &LACPBond{Aggregator: 1, Ports: 2, PartnerMAC: "02:00:00:00:00:01"}
	for i := range s.Members {
		s.Members[i].LACP = &LACPMember{
			Aggregator: 1, Actor: portState(0x3f), Partner: portState(0x3f), PartnerMAC: "02:00:00:00:00:01",
			ActorChurn: "none", PartnerChurn: "none",
		}
	}
}

func arpMonitored(s *Status) {
	s.Monitor = "arp_interval"
	s.Interval = 200
	s.ARPTargets = "10.0.0.1"
}

func TestDiagnose(t *testing.T) {
	for name, tt := range map[string]struct {
		status Status
		want   []string
	}{
		"healthy":      {healthy(), nil},
		"healthy lacp": {healthy(lacp), nil},
		"missing": {
			Status{Name: "bond0"}, []string{"error: bond0 does not exist; see ip link, or vipctl bond plan"},
		},
		"plain": {
			Status{Name: "eth0", Exists: true, Up: true},
			[]string{"error: eth0 has no carrier; check the cable and the switch port"},
		},
		"no monitoring": {healthy(func(s *Status) {
			s.Monitor = "none"
			s.Interval = 0
		}), []string{
			"error: link monitoring is off, so a failed member stays in use; set miimon to 100"}},
		"one of two": {healthy(down(1)), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"warning: eth1: no carrier; check the cable and the switch port"}},
		"half of four": {healthy(func(s *Status) {
			s.Members = append(s.Members, MemberStatus{Name: "eth2", Up: true}, MemberStatus{Name: "eth3"})
		}), []string{
			"warning: eth2: no carrier; check the cable and the switch port",
			"warning: eth3: administratively down; ip link set eth3 up"}},
		"all down": {healthy(down(0), down(1), func(s *Status) { s.Active = "" }), []string{
			"error: 0 of 2 links are usable; check the cables and switch ports",
			"warning: eth0: no carrier; check the cable and the switch port",
			"warning: eth1: no carrier; check the cable and the switch port"}},
		"min_links": {healthy(lacp, down(1), func(s *Status) { s.MinLinks = 2 }), []string{
			"error: 1 of 2 links are usable, fewer than min_links (2); repair the other links, or lower min_links",
			"warning: eth1: no carrier; check the cable and the switch port"}},
		"one member": {healthy(func(s *Status) { s.Members = s.Members[:1] }), []string{
			"warning: the bond has only one member, so there is no redundancy; add a second member"}},
		"no members": {healthy(func(s *Status) {
			s.Members = nil
			s.Active = ""
		}), []string{"error: the bond has no members; add members"}},
		"delays": {healthy(func(s *Status) {
			s.Members[0].Link = "fail"
			s.Members[0].Carrier = true
		}), []string{
			"warning: eth0: link lost; still in use until down_delay expires; wait"}},
		"dead upstream": {healthy(arpMonitored, func(s *Status) {
			s.Members[0].Link = "down"
			s.Active = "eth1"
		}), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"warning: eth0: has a carrier, but gets no ARP replies from 10.0.0.1; " +
				"check the port's VLAN, the switch's uplink and the ARP targets"}},
		"no ARP targets": {healthy(arpMonitored, func(s *Status) { s.ARPTargets = "" }), []string{
			"error: ARP monitoring has no targets; set arp_ip_targets, for example to the gateway"}},
		"switch without lacp": {healthy(lacp, func(s *Status) {
			s.LACP.PartnerMAC = noMAC
			s.Members[1].LACP.Aggregator = 2
		}), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"error: the switch does not respond to LACP, so at most one link is used; " +
				"configure the switch ports as one LACP group, or use mode active-backup"}},
		"another aggregator": {healthy(lacp, func(s *Status) { s.Members[1].LACP.Aggregator = 2 }), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"warning: eth1: unused, because it is in aggregator 2 and the bond uses 1; " +
				"give its switch port the same group, speed and duplex as the others"}},
		"another switch": {healthy(lacp, func(s *Status) {
			s.Members[1].LACP.Aggregator = 2
			s.Members[1].LACP.PartnerMAC = "02:00:00:00:00:02"
		}), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"warning: eth1: unused, because it is connected to switch 02:00:00:00:00:02 and the other " +
				"members to 02:00:00:00:00:01; " +
				"connect it to the same switch, or configure MLAG on the switches"}},
		"one port without lacp": {healthy(lacp, func(s *Status) {
			s.Members[1].LACP.Aggregator = 2
			s.Members[1].LACP.Actor = portState(0x45)
			s.Members[1].LACP.PartnerChurn = "churned"
		}), []string{
			"warning: 1 of 2 links is usable, so there is no redundancy; repair the other links",
			"warning: eth1: unused, because its switch port does not respond to LACP; add the port to the LACP group",
			"warning: eth1: LACP negotiation does not converge (churned); compare the LACP settings of both ends"}},
		"mixed speeds": {healthy(lacp, func(s *Status) { s.Members[1].Speed = 100 }), []string{
			"warning: the members run at different speeds: eth0 1000 Mbit/s, eth1 100 Mbit/s; use links of the same speed"}},
		"half duplex": {healthy(func(s *Status) { s.Members[1].Duplex = "half" }), []string{
			"warning: eth1: running at half duplex; check auto-negotiation on both ends"}},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, f := range Diagnose(tt.status) {
				got = append(got, f.String())
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
		})
	}
}

func TestHealth(t *testing.T) {
	for name, tt := range map[string]struct {
		status   Status
		minLinks int
		eligible bool
		missing  int
		reason   string
	}{
		"healthy":  {healthy(), 0, true, 0, ""},
		"degraded": {healthy(down(0)), 0, true, 1, "bond0 has 1 of 2 links usable"},
		"too few":  {healthy(down(0)), 2, false, 0, "bond0 has 1 of 2 links usable, fewer than min_links (2)"},
		"too few, by the bond": {healthy(down(0), func(s *Status) { s.MinLinks = 2 }), 0, false, 0,
			"bond0 has 1 of 2 links usable, fewer than min_links (2)"},
		"none": {healthy(down(0), down(1)), 0, false, 0, "bond0 has no usable link of 2"},
		"no members": {
			healthy(func(s *Status) { s.Members = nil }), 0, false, 0, "bond0 has no usable link of 0",
		},
		"down":              {healthy(func(s *Status) { s.Up = false }), 0, false, 0, "bond0 is down"},
		"missing":           {Status{Name: "bond0"}, 0, false, 0, "bond0 does not exist"},
		"no carrier":        {healthy(func(s *Status) { s.Carrier = false }), 0, false, 0, "bond0 has no carrier"},
		"within down_delay": {healthy(func(s *Status) { s.Members[0].Link = "fail" }), 0, true, 0, ""},
		"within up_delay": {
			healthy(func(s *Status) { s.Members[0].Link = "back" }), 0, true, 1, "bond0 has 1 of 2 links usable",
		},
		"outside the aggregator": {
			healthy(lacp, func(s *Status) { s.Members[0].LACP.Aggregator = 9 }), 0, true, 1,
			"bond0 has 1 of 2 links usable",
		},
		"unmonitored, by carrier": {
			healthy(func(s *Status) {
				s.Monitor = "none"
				s.Members[0].Carrier = false
			}), 0, true,
			1, "bond0 has 1 of 2 links usable",
		},
		"member taken down by hand": {
			healthy(func(s *Status) { s.Members[0].Up = false }), 0, true, 1, "bond0 has 1 of 2 links usable",
		},
		"team": {healthy(func(s *Status) {
			s.Kind = "team"
			s.Monitor = ""
			s.Members[0].Carrier = false
		}), 0, true, 1, "bond0 has 1 of 2 links usable"},
		"plain":            {Status{Name: "eth0", Exists: true, Up: true, Carrier: true}, 0, true, 0, ""},
		"plain, cable out": {Status{Name: "eth0", Exists: true, Up: true}, 0, false, 0, "eth0 has no carrier"},
	} {
		t.Run(name, func(t *testing.T) {
			h := tt.status.Health(tt.minLinks)
			eligible := !h.Unfit
			missing := h.Missing
			reason := h.Reason
			if eligible != tt.eligible || missing != tt.missing || reason != tt.reason {
				t.Errorf("got %v, %d, %q; want %v, %d, %q", eligible, missing, reason, tt.eligible, tt.missing, tt.reason)
			}
		})
	}
}

// The text is from the driver of Linux 6.1, for a bond with two members. One of them is connected to a switch with
// LACP.
func TestProcText(t *testing.T) {
	text, err := os.ReadFile("testdata/802.3ad")
	if err != nil {
		t.Fatal(err)
	}
	s := Status{Members: []MemberStatus{{Name: "eth0", LACP: &LACPMember{}}, {Name: "eth1", LACP: &LACPMember{}}}}
	addProc(&s, string(text))
	want := []MemberStatus{
		{
			Name: "eth0", Speed: 10000, Duplex: "full",
			LACP: &LACPMember{PartnerMAC: "9a:99:6c:19:0d:00", ActorChurn: "monitoring", PartnerChurn: "monitoring"},
		},
		{
			Name: "eth1", Speed: 10000, Duplex: "full",
			LACP: &LACPMember{PartnerMAC: noMAC, ActorChurn: "monitoring", PartnerChurn: "monitoring"},
		},
	}
	if diff := cmp.Diff(want, s.Members); diff != "" {
		t.Errorf("members (-want +got):\n%s", diff)
	}
}

func TestStatusJSON(t *testing.T) {
	text, err := json.Marshal(healthy(lacp).Members[0])
	if err != nil {
		t.Fatal(err)
	}
	want := `{"name":"eth0","up":true,"carrier":true,"link":"up","active":true,"failures":0,"speed_mbit":1000,"duplex":"full",` +
		`"lacp":{"aggregator":1,"actor_state":"active, short timeout, aggregating, in sync, collecting, distributing",` +
		`"partner_state":"active, short timeout, aggregating, in sync, collecting, distributing",` +
		`"partner_mac":"02:00:00:00:00:01","actor_churn":"none","partner_churn":"none"}}`
	if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("JSON (-want +got):\n%s", diff)
	}
}

// With ARP monitoring, the state fail does not mean that a member is within down_delay (bond_ab_arp_inspect).
func TestMembersThatTheKernelProbesInVainAreUnusable(t *testing.T) {
	s := healthy(func(s *Status) {
		s.Monitor = "arp_interval"
		s.Members[0].Link = "fail"
		s.Members[1].Link = "back"
	})
	if usable := s.Usable(); usable != 0 {
		t.Errorf("Usable() = %d, want 0", usable)
	}
}

// Without validation, the member that the driver marks as down may be the only one that works.
func TestDiagnoseBlamesNoLinkWithoutValidation(t *testing.T) {
	s := Status{
		Name: "bond0", Exists: true, Kind: "bond", Up: true, Carrier: true, Mode: activeBackup, Active: "eth0",
		Monitor: "arp_interval", ARPTargets: "10.0.0.1", ARPValidate: "none",
		Members: []MemberStatus{
			{Name: "eth0", Up: true, Carrier: true, Link: "up", Active: true}, {Name: "eth1", Up: true, Carrier: true, Link: "down"},
		},
	}
	findings := Diagnose(s)
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Member != "" }) {
		t.Errorf("the findings blame a member: %v", findings)
	}
	if !slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Remedy, "arp_validate") }) {
		t.Errorf("the findings do not ask for arp_validate: %v", findings)
	}
}
