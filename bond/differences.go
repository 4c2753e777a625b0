package bond

import (
	"fmt"
	"strconv"
	"strings"
)

// differences describes how a link has changed, such as "active member: eth1; before: eth0" or "eth0: it has no carrier".
// A member's former state is omitted, because the history already has it.
func differences(before, after Status) []string {
	switch {
	case !before.Exists && !after.Exists:
		return nil
	case !after.Exists:
		return []string{"it is gone"}
	case !before.Exists:
		return []string{"it is there"}
	}
	var changes []string
	was := make(map[string]string)
	for _, f := range before.facts() {
		was[f.name] = f.value
	}
	for _, f := range after.facts() {
		switch isMember := after.find(f.name) != nil; {
		case f.value == was[f.name]:
		case isMember:
			changes = append(changes, f.name+": "+f.value)
		default:
			changes = append(changes, fmt.Sprintf("%s: %s; before: %s", f.name, orNone(f.value), orNone(was[f.name])))
		}
	}
	for _, m := range before.Members {
		if after.find(m.Name) == nil {
			changes = append(changes, m.Name+": no member any more")
		}
	}
	return changes
}

// A fact is a property of a link whose changes are recorded in the history.
type fact struct{ name, value string }

func (s Status) facts() []fact {
	facts := []fact{
		{"active member", s.Active},
		{"up", strconv.FormatBool(s.Up)},
		{"carrier", strconv.FormatBool(s.Carrier)},
		{"mode", s.Mode},
		{"MAC address", s.MAC},
		{"monitor", MonitorText(s)},
		{"primary", s.Primary},
		{"min_links", strconv.Itoa(s.MinLinks)},
		{"mtu", strconv.Itoa(s.MTU)},
	}
	if s.LACP != nil {
		facts = append(facts, fact{"LACP partner", s.LACP.PartnerMAC})
	}
	for _, m := range s.Members {
		var problems findings
		s.diagnoseMember(&problems, m)
		state := "no problem"
		if len(problems) > 0 {
			state = problems[0].Text
		} else if m.Failures > 0 { // the link may have failed for too short a time to be seen
			state += fmt.Sprintf(" (link failures: %d)", m.Failures)
		}
		facts = append(facts, fact{m.Name, state}, fact{"speed of " + m.Name, SpeedText(m)})
	}
	return facts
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
