package probe

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// The methods in this file read only recent events, so their cost does not grow with the length of the recording.

// Since is like [Probe.Recording], but omits the marks and all events received before from.
func (p *Probe) Since(from time.Time) Recording {
	rec, blocks := p.rec.parts()
	first := len(blocks)
	for first > 0 && (first == len(blocks) || blocks[first][0].Received >= from.UnixNano()) {
		first--
	}
	rec.Events = slices.DeleteFunc(slices.Concat(blocks[first:]...), func(e Event) bool { return e.Received < from.UnixNano() })
	return rec
}

// Outages returns the outages of the echo stream that ended after beyond or are still open, however early they began.
func (p *Probe) Outages(addr netip.Addr, beyond time.Time) []Outage {
	rec, blocks := p.rec.parts()
	i := slices.Index(rec.Addrs, addr)
	var events []Event
	for _, block := range slices.Backward(blocks) {
		begun := false
		for _, e := range block {
			if int(e.Addr) == i && rec.counts(&e, Echo) {
				events = append(events, e)
				begun = begun || e.Received < beyond.UnixNano()
			}
		}
		if begun {
			break
		}
	}
	slices.SortFunc(events, func(a, b Event) int { return cmp.Compare(a.Received, b.Received) })
	silences := rec.stream(events, Echo, 0).Outages
	return slices.DeleteFunc(silences, func(s Outage) bool { return !s.End.After(beyond) })
}

// Lost returns how many requests of the echo stream got no reply, between the first and the last reply after from. Unlike
// an outage, a loss cannot be caused by a machine that is merely busy.
func (p *Probe) Lost(addr netip.Addr, from time.Time) int {
	rec := p.Since(from)
	var replies []uint32
	for _, e := range rec.Events {
		if rec.Addrs[e.Addr] == addr && e.Sequence != 0 {
			replies = append(replies, e.Sequence)
		}
	}
	slices.Sort(replies)
	replies = slices.Compact(replies)
	if len(replies) == 0 {
		return 0
	}
	return int(replies[len(replies)-1]-replies[0]) + 1 - len(replies)
}
