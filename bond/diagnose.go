package bond

import (
	"fmt"
	"slices"
	"strings"
)

// Finding is a problem with a bond, and its remedy.
type Finding struct {
	Severity Severity `json:"severity"`
	Member   string   `json:"member,omitempty"` // empty: the bond as a whole
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy"`
}

// Severity is the urgency of a finding.
type Severity string

// The severities.
const (
	SeverityError   Severity = "error"   // traffic is lost now, or will be when a link fails
	SeverityWarning Severity = "warning" // the bond works, but may not survive the next failure
)

func (f Finding) String() string {
	where := ""
	if f.Member != "" {
		where = f.Member + ": "
	}
	return fmt.Sprintf("%s: %s%s; %s", f.Severity, where, f.Text, f.Remedy)
}

// findings accumulates the results of Diagnose.
type findings []Finding

func (f *findings) add(severity Severity, member, remedy, format string, args ...any) {
	*f = append(*f, Finding{severity, member, fmt.Sprintf(format, args...), remedy})
}

// Diagnose returns the problems of a bond or team, followed by those of each member. For a plain interface it checks
// only existence and carrier.
func Diagnose(s Status) []Finding {
	var f findings
	switch {
	case !s.Exists:
		f.add(SeverityError, "", "see ip link, or vipctl bond plan", "%s does not exist", s.Name)
		return f
	case !s.Up:
		f.add(SeverityError, "", "ip link set "+s.Name+" up", "%s is down", s.Name)
	case !hasMembers(s.Kind):
		if !s.Carrier {
			f.add(SeverityError, "", "check the cable and the switch port", "%s has no carrier", s.Name)
		}
		return f
	}
	s.diagnoseLinks(&f)
	s.diagnoseMonitor(&f)
	for _, m := range s.Members {
		s.diagnoseMember(&f, m)
	}
	s.diagnoseSpeeds(&f)
	return f
}

func (s Status) diagnoseLinks(f *findings) {
	usable := s.Usable()
	total := len(s.Members)
	switch {
	case total == 0:
		f.add(SeverityError, "", "add members", "the bond has no members")
	case usable == 0:
		f.add(SeverityError, "", "check the cables and switch ports", "0 of %d links are usable", total)
	case usable < s.MinLinks:
		f.add(SeverityError, "", "repair the other links, or lower min_links",
			"%d of %d links are usable, fewer than min_links (%d)", usable, total, s.MinLinks)
	case total == 1:
		f.add(SeverityWarning, "", "add a second member", "the bond has only one member, so there is no redundancy")
	case usable == 1:
		f.add(SeverityWarning, "", "repair the other links", "1 of %d links is usable, so there is no redundancy", total)
	}
	if s.Kind == "bond" && hasActiveMember(s.Mode) && usable > 0 && s.Active == "" {
		f.add(SeverityError, "", "if this persists, check ip -d link show "+s.Name, "the bond has no active member")
	}
}

func (s Status) diagnoseMonitor(f *findings) {
	if s.Kind == "bond" && s.Monitor == "none" {
		f.add(SeverityError, "", "set miimon to 100", "link monitoring is off, so a failed member stays in use")
	}
	if s.Monitor == "arp_interval" && s.ARPTargets == "" {
		f.add(SeverityError, "", "set arp_ip_targets, for example to the gateway", "ARP monitoring has no targets")
	}
	if s.mayBeFooled() {
		f.add(SeverityError, "", "set arp_validate to all, and give the bond an address in the subnet of a target",
			"ARP monitoring takes any frame for a reply, so the active member stays in use if its switch loses its uplink")
	}
	if s.LACP != nil && s.LACP.PartnerMAC == noMAC && s.Usable() > 0 {
		f.add(SeverityError, "", "configure the switch ports as one LACP group, or use mode active-backup",
			"the switch does not respond to LACP, so at most one link is used")
	}
}

// mayBeFooled reports whether the ARP monitor can take a dead active member for a working one.
func (s Status) mayBeFooled() bool {
	return s.Mode == activeBackup && slices.Contains([]string{"none", "backup", "filter", "filter_backup"}, s.ARPValidate)
}

func (s Status) diagnoseMember(f *findings, m MemberStatus) {
	switch {
	case !m.Up:
		f.add(SeverityWarning, m.Name, "ip link set "+m.Name+" up", "administratively down")
	case !m.Carrier:
		f.add(SeverityWarning, m.Name, "check the cable and the switch port", "no carrier")
	case s.mayBeFooled() && m.Link != "up" && s.Active != "":
		f.add(SeverityWarning, "", "check the uplinks of both switches",
			"%s and the active member %s are not connected to each other, and either may be cut off", m.Name, s.Active)
	case s.Monitor == "arp_interval" && m.Link != "up":
		f.add(SeverityWarning, m.Name, "check the port's VLAN, the switch's uplink and the ARP targets",
			"has a carrier, but gets no ARP replies from %s", s.ARPTargets)
	case m.Link == "down":
		f.add(SeverityWarning, m.Name, "check the driver: ethtool "+m.Name,
			"has a carrier, but the link monitor reports it as down")
	case m.Link == "fail":
		f.add(SeverityWarning, m.Name, "wait", "link lost; still in use until down_delay expires")
	case m.Link == "back":
		f.add(SeverityWarning, m.Name, "wait", "link restored; unused until up_delay expires")
	}
	if m.Duplex == "half" {
		f.add(SeverityWarning, m.Name, "check auto-negotiation on both ends", "running at half duplex")
	}
	s.diagnoseLACPMember(f, m)
}

func (s Status) diagnoseLACPMember(f *findings, m MemberStatus) {
	if s.LACP == nil || m.LACP == nil || !m.Carrier || s.LACP.PartnerMAC == noMAC {
		return
	}
	partner := m.LACP.PartnerMAC
	negotiationFailed := strings.Contains(m.LACP.Actor, "defaulted") || strings.Contains(m.LACP.Actor, "expired")
	switch {
	case negotiationFailed || partner == noMAC:
		f.add(SeverityWarning, m.Name, "add the port to the LACP group",
			"unused, because its switch port does not respond to LACP")
	case partner != "" && partner != s.LACP.PartnerMAC:
		f.add(SeverityWarning, m.Name, "connect it to the same switch, or configure MLAG on the switches",
			"unused, because it is connected to switch %s and the other members to %s", partner, s.LACP.PartnerMAC)
	case m.LACP.Aggregator != s.LACP.Aggregator:
		f.add(SeverityWarning, m.Name, "give its switch port the same group, speed and duplex as the others",
			"unused, because it is in aggregator %d and the bond uses %d", m.LACP.Aggregator, s.LACP.Aggregator)
	}
	if strings.Contains(m.LACP.ActorChurn+m.LACP.PartnerChurn, "churned") {
		f.add(SeverityWarning, m.Name, "compare the LACP settings of both ends",
			"LACP negotiation does not converge (churned)")
	}
}

func (s Status) diagnoseSpeeds(f *findings) {
	var speeds []string
	seen := make(map[int]bool)
	for _, m := range s.Members {
		if s.usable(m) && m.Speed > 0 {
			speeds = append(speeds, fmt.Sprintf("%s %d Mbit/s", m.Name, m.Speed))
			seen[m.Speed] = true
		}
	}
	if len(seen) > 1 && s.Mode != activeBackup {
		f.add(SeverityWarning, "", "use links of the same speed", "the members run at different speeds: %s",
			strings.Join(speeds, ", "))
	}
}
