package bond

import (
	"fmt"
	"strconv"
	"strings"
)

// differences describes how a link has changed, for example "active member: eth1 (was eth0)" or "eth0: no carrier".
// A member's previous state is omitted, because the history already has it.
func differences(before, after Status) []string {
	switch {
	case !before.Exists && !after.Exists:
		return nil
	case !after.Exists:
		return []string{"interface removed"}
	case !before.Exists:
		return []string{"interface added"}
	}
	var changes []string
	previous := make(map[string]string)
	for _, f := range before.properties() {
		previous[f.name] = f.value
	}
	for _, f := range after.properties() {
		isMember := after.member(f.name) != nil
		switch {
		case f.value == previous[f.name]:
		case isMember:
			changes = append(changes, f.name+": "+f.value)
		default:
			changes = append(changes, fmt.Sprintf("%s: %s (was %s)", f.name, orNone(f.value), orNone(previous[f.name])))
		}
	}
	for _, m := range before.Members {
		if after.member(m.Name) == nil {
			changes = append(changes, m.Name+": left the bond")
		}
	}
	return changes
}

// A property is an attribute of a link whose changes are recorded in the history.
type property struct{ name, value string }

func (s Status) properties() []property {
	properties := []property{
		{"active member", s.Active},
		{"up", strconv.FormatBool(s.Up)},
		{"carrier", strconv.FormatBool(s.Carrier)},
		{"mode", s.Mode},
		{"MAC address", s.MAC},
		{"monitor", MonitorText(s)},
		{"primary", s.Primary},
		{"min_links", strconv.Itoa(s.MinLinks)},
		{"uplinks", strings.Join(s.Uplinks, ", ")},
		{"mtu", strconv.Itoa(s.MTU)},
	}
	if s.LACP != nil {
		properties = append(properties, property{"LACP partner", s.LACP.PartnerMAC})
	}
	for _, m := range s.Members {
		var problems findings
		s.diagnoseMember(&problems, m)
		state := "no problem"
		if len(problems) > 0 {
			state = problems[0].Text
		} else if m.Failures > 0 { // A brief outage shows only in the counter.
			state += fmt.Sprintf(" (link failures: %d)", m.Failures)
		}
		properties = append(properties, property{m.Name, state}, property{"speed of " + m.Name, SpeedText(m)})
	}
	return properties
}

// SpeedText returns the speed and duplex mode of a member.
func SpeedText(m MemberStatus) string {
	if m.Speed <= 0 {
		return "unknown speed"
	}
	return strings.TrimSpace(fmt.Sprintf("%d Mbit/s %s", m.Speed, m.Duplex))
}

// MonitorText returns how a bond monitors its links.
func MonitorText(s Status) string {
	if s.Interval == 0 {
		return "none"
	}
	return strings.TrimSpace(fmt.Sprintf("%s %dms %s", s.Monitor, s.Interval, s.ARPTargets))
}
