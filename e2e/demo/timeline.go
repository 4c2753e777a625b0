package main

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"vipd/e2e/probe"
)

// figure is the downtime of the IPv4 and the IPv6 address after one event.
type figure struct {
	event    string
	downtime [2]time.Duration
}

// moment is a line of a timeline.
type moment struct {
	at   time.Time
	text string
}

// printTimeline prints the client's timeline since an event, and saves the downtime for the summary.
func (d *demo) printTimeline(since time.Time, event, cause string) {
	report := d.probe.Report()
	moments := []moment{{since, cause}}
	f := figure{event: event}
	for i, addr := range []netip.Addr{vip4, vip6} {
		seen := report.Address(addr)
		moments = append(moments, momentsOf(seen, since)...)
		f.downtime[i] = downtime(seen, since)
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return a.at.Compare(b.at) })
	for _, m := range moments {
		d.say("  %s  %s", d.paint.faint(fmt.Sprintf("%8.1f ms", float64(m.at.Sub(since).Microseconds())/1000)), m.text)
	}
	downtime := fmt.Sprintf("downtime: %s (IPv4), %s (IPv6)", formatMillis(f.downtime[0]), formatMillis(f.downtime[1]))
	d.say("  %s", d.paint.yellow(downtime))
	d.figures = append(d.figures, f)
}

// momentsOf returns the old holder's last reply, and the new holder's announcement and first reply.
func momentsOf(a *probe.AddressReport, since time.Time) []moment {
	i := slices.IndexFunc(a.Changes, func(c probe.Change) bool { return c.At.After(since) })
	if i < 0 {
		return nil
	}
	c := a.Changes[i]
	moments := []moment{
		{c.At.Add(-c.Gap), fmt.Sprintf("%-9s  last reply from %s", a.Addr, c.From)},
		{c.At, fmt.Sprintf("%-9s  first reply from %s", a.Addr, c.To)},
	}
	kind := "a gratuitous ARP"
	if a.Addr.Is6() {
		kind = "an unsolicited neighbour advertisement"
	}
	i = slices.IndexFunc(a.Announcements, func(n probe.Announcement) bool { return n.At.After(since) && n.Host == c.To })
	if i >= 0 {
		moments = append(moments, moment{a.Announcements[i].At, fmt.Sprintf("%-9s  %s sends %s", a.Addr, c.To, kind)})
	}
	return moments
}

// downtime returns the longest gap between the replies of two successive holders after since.
func downtime(a *probe.AddressReport, since time.Time) time.Duration {
	var longest time.Duration
	for _, c := range a.Changes {
		if c.At.After(since) {
			longest = max(longest, c.Gap)
		}
	}
	return longest
}

// summary prints all measurements.
func (d *demo) summary() {
	report := d.probe.Report()
	d.chapter("What the client saw in %d requests", report.Prober.Sent)
	if splitBrains := report.SplitBrains(); len(splitBrains) > 0 {
		d.say("%s", d.paint.red(fmt.Sprintf("Split brain occurred %d times. That is a bug; please report it.",
			len(splitBrains))))
	} else {
		d.say("%s", d.paint.green("No split brain. Downtime:"))
	}
	for _, f := range d.figures {
		d.say("  %-14s %8s (IPv4)  %8s (IPv6)", f.event, formatMillis(f.downtime[0]), formatMillis(f.downtime[1]))
	}
}

func formatMillis(d time.Duration) string {
	return fmt.Sprintf("%.1f ms", float64(d.Microseconds())/1000)
}
