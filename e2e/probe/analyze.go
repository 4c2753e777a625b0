package probe

import (
	"cmp"
	"slices"
	"time"
)

// Analyze computes the report for a recording. It is a pure function.
func Analyze(rec Recording) Report {
	r := Report{Start: rec.Start, End: rec.End, Prober: rec.Prober, Marks: rec.Marks}
	byAddr := make([][]Event, len(rec.Addrs))
	for _, e := range rec.Events {
		byAddr[e.Addr] = append(byAddr[e.Addr], e)
	}
	for i, addr := range rec.Addrs {
		events := byAddr[i]
		slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.Received, b.Received) })
		a := AddressReport{Addr: addr}
		a.Echo = rec.stream(events, Echo, rec.Sent[i][Echo])
		a.Resolve = rec.stream(events, Resolve, rec.Sent[i][Resolve])
		a.SplitBrains = rec.doubles(events)
		for j := range a.SplitBrains {
			a.SplitBrains[j].Addr = addr
		}
		rec.who(events, &a)
		r.Addresses = append(r.Addresses, a)
	}
	return r
}

// stream counts the replies and outages of one stream. events must be in order of receipt.
func (rec *Recording) stream(events []Event, s Stream, sent int) StreamReport {
	r := StreamReport{Sent: sent}
	var last *Event
	for i := range events {
		e := &events[i]
		if !rec.counts(e, s) {
			continue
		}
		if last == nil || e.Sent != last.Sent {
			r.Answered++
		}
		if last != nil {
			r.add(rec, rec.outage(last, e))
		}
		last = e
	}
	if last != nil {
		// A short open outage may only mean that the next request has not been sent yet.
		if open := rec.outage(last, nil); open.Duration > rec.Threshold {
			r.add(rec, open)
		}
	}
	r.Lost = max(r.Sent-r.Answered, 0)
	return r
}

// counts reports whether e is a timely reply to a request of stream s.
func (rec *Recording) counts(e *Event, s Stream) bool {
	return !e.Announcement && e.Stream == s && e.Received-e.Sent <= int64(rec.Timeout)
}

func (r *StreamReport) add(rec *Recording, s Outage) {
	longest, listed := s.Duration > r.Longest.Duration, s.Duration > rec.Threshold
	if !longest && !listed {
		return // This is the common case among millions of events.
	}
	s.Stalled = rec.stalled(s)
	if longest {
		r.Longest = s
	}
	if listed {
		r.Outages = append(r.Outages, s)
	}
}

// outage returns the outage between two replies. If next is nil, the outage lasts until the end of the recording.
func (rec *Recording) outage(last, next *Event) Outage {
	s := Outage{Start: time.Unix(0, last.Received), End: rec.End, Before: rec.Hosts[last.Host].Name, Open: next == nil}
	if next != nil {
		s.End, s.After = time.Unix(0, next.Received), rec.Hosts[next.Host].Name
	}
	s.Duration = s.End.Sub(s.Start)
	return s
}

// stalled returns how much of an outage overlaps with stalls of the prober itself.
func (rec *Recording) stalled(s Outage) (d time.Duration) {
	for _, stall := range rec.Prober.Stalls {
		from, to := stall.Start, stall.Start.Add(stall.Duration)
		if from.Before(s.Start) {
			from = s.Start
		}
		if to.After(s.End) {
			to = s.End
		}
		d += max(to.Sub(from), 0)
	}
	return d
}

// who records in a which hosts replied and which sent announcements.
func (rec *Recording) who(events []Event, a *AddressReport) {
	// Broadcast requests detect a second holder slightly before the census proves it.
	lead := 2 * rec.Prober.Interval
	var last *Event
	for i := range events {
		e := &events[i]
		host := rec.Hosts[e.Host]
		at := time.Unix(0, e.Received)
		if e.Announcement {
			a.Announcements = append(a.Announcements, Announcement{At: at, Host: host.Name})
			continue
		}
		if a.First.IsZero() {
			a.First, a.FirstHost = at, host.Name
		}
		if e.Stream == CensusEcho || e.Stream == CensusResolve {
			if a.Census == nil {
				a.Census = map[string]int{}
			}
			a.Census[host.Name]++
		}
		if host.virtual() {
			continue
		}
		if last != nil && last.Host != e.Host && !a.doubleAt(at, lead) {
			a.Changes = append(a.Changes, Change{
				At: at, From: rec.Hosts[last.Host].Name, To: host.Name, Gap: time.Duration(e.Received - last.Received),
			})
		}
		last = e
	}
}

// doubleAt reports whether a split brain is in progress at the given time, or begins within lead.
func (a *AddressReport) doubleAt(at time.Time, lead time.Duration) bool {
	return slices.ContainsFunc(a.SplitBrains, func(d SplitBrain) bool {
		return !at.Before(d.At.Add(-lead)) && !at.After(d.Until)
	})
}
