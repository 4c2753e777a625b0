package bond

import (
	"fmt"
	"strings"
)

// Finding is a problem of a bond, with a remedy.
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

// findings collects the results of the rules.
type findings []Finding

func (f *findings) add(severity Severity, member, remedy, format string, args ...any) {
	*f = append(*f, Finding{severity, member, fmt.Sprintf(format, args...), remedy})
}

// Diagnose returns the problems of a bond or team, followed by those of each member. For a plain interface it checks only
// existence and carrier.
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
		f.add(SeverityError, "", "add members", "it has no members")
	case usable == 0:
		f.add(SeverityError, "", "check the cables and switch ports", "none of its %d links can be used", total)
	case usable < s.MinLinks:
		f.add(SeverityError, "", "repair the other links, or lower min_links",
			"%d of %d links can be used, fewer than min_links (%d)", usable, total, s.MinLinks)
	case total == 1:
		f.add(SeverityWarning, "", "add a second member", "its only link is the only one it has: nothing takes over when it fails")
	case usable == 1:
		f.add(SeverityWarning, "", "repair the other links", "1 of %d links can be used: nothing takes over when it fails", total)
	}
	if s.Kind == "bond" && hasActiveMember(s.Mode) && usable > 0 && s.Active == "" {
		f.add(SeverityError, "", "wait a moment, then see ip -d link show "+s.Name, "no member is the active one")
	}
}

func (s Status) diagnoseMonitor(f *findings) {
	if s.Kind == "bond" && s.Monitor == "none" {
		f.add(SeverityError, "", "set miimon to 100", "no link monitoring: a dead member goes on being used")
	}
	if s.Monitor == "arp_interval" && s.ARPTargets == "" {
		f.add(SeverityError, "", "set arp_ip_targets, such as the gateway", "ARP monitoring has nobody to ask")
	}
	if s.LACP != nil && s.LACP.PartnerMAC == noMAC && s.Usable() > 0 {
		f.add(SeverityError, "", "configure the switch ports as one LACP group, or use mode active-backup",
			"nobody answers LACP: the switch is not configured for it, and one link at most is used")
	}
}

func (s Status) diagnoseMember(f *findings, m MemberStatus) {
	switch {
	case !m.Up:
		f.add(SeverityWarning, m.Name, "ip link set "+m.Name+" up", "it is administratively down")
	case !m.Carrier:
		f.add(SeverityWarning, m.Name, "check the cable and the switch port", "it has no carrier")
	case s.Monitor == "arp_interval" && m.Link == "down":
		f.add(SeverityWarning, m.Name, "check the switch beyond the port, its VLAN, and that the targets are alive",
			"it has a carrier, but none of %s answers: the network behind it is dead", s.ARPTargets)
	case m.Link == "down":
		f.add(SeverityWarning, m.Name, "check the driver: ethtool "+m.Name, "it has a carrier, but the link monitor reports it as down")
	case m.Link == "fail":
		f.add(SeverityWarning, m.Name, "wait", "it lost its link and is still used until down_delay is over")
	case m.Link == "back":
		f.add(SeverityWarning, m.Name, "wait", "its link is back and is not used until up_delay is over")
	}
	if m.Duplex == "half" {
		f.add(SeverityWarning, m.Name, "check auto-negotiation on both ends", "it runs half duplex")
	}
	s.diagnoseLACPMember(f, m)
}

func (s Status) diagnoseLACPMember(f *findings, m MemberStatus) {
	if s.LACP == nil || m.LACP == nil || !m.Carrier || s.LACP.PartnerMAC == noMAC {
		return
	}
	partner := m.LACP.PartnerMAC
	switch {
	case strings.Contains(m.LACP.Actor, "defaulted") || strings.Contains(m.LACP.Actor, "expired") || partner == noMAC:
		f.add(SeverityWarning, m.Name, "configure its switch port for LACP like the others", "nobody answers LACP on it: it is not used")
	case partner != "" && partner != s.LACP.PartnerMAC:
		f.add(SeverityWarning, m.Name, "connect it to the same switch, or join the switches (MLAG)",
			"it is connected to another switch (%s) than the others (%s): it is not used", partner, s.LACP.PartnerMAC)
	case m.LACP.Aggregator != s.LACP.Aggregator:
		f.add(SeverityWarning, m.Name, "give its switch port the same group, speed and duplex as the others",
			"it is in aggregator %d, the bond uses %d: it is not used", m.LACP.Aggregator, s.LACP.Aggregator)
	}
	if strings.Contains(m.LACP.ActorChurn+m.LACP.PartnerChurn, "churned") {
		f.add(SeverityWarning, m.Name, "compare the LACP settings of both ends", "it cannot agree with the switch (churned)")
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
		f.add(SeverityWarning, "", "use links of one speed", "its links differ in speed: %s", strings.Join(speeds, ", "))
	}
}
