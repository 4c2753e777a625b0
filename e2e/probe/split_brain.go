package probe

import (
	"slices"
	"time"
)

// slowLinkMemory is how long a host's link counts as slow before and after a late echo reply. It exceeds every delay that
// the lab can cause.
const slowLinkMemory = time.Second

// proof is a reply from host Y between two replies from host X.
type proof struct{ before, between, after Event }

// doubles returns the periods in which two hosts served the same address. events must be in order of receipt. Proofs
// for the same two hosts are merged if they are at most one window apart.
func (rec *Recording) doubles(events []Event) []SplitBrain {
	var found []SplitBrain
	var recent []Event
	late := rec.lateEchoes(events)
	for _, e := range events {
		if !rec.witness(e, late[e.Host]) {
			continue
		}
		// A proof that ends with e must begin after this time.
		oldest := e.Sent - int64(rec.Window)
		for len(recent) > 0 && recent[0].Received < oldest {
			recent = recent[1:]
		}
		if p, ok := findProof(recent, e, oldest); ok && !rec.handedOver(recent, p) {
			found = rec.join(found, p)
		}
		recent = append(recent, e)
	}
	return found
}

// lateEchoes returns, for each host, the times at which its late echo replies arrived. A reply is late if the census has
// used half of its sender addresses since the request.
func (rec *Recording) lateEchoes(events []Event) map[uint16][]int64 {
	late := map[uint16][]int64{}
	for _, e := range events {
		isEcho := !e.Announcement && (e.Stream == Echo || e.Stream == CensusEcho)
		if isEcho && time.Duration(e.Received-e.Sent) > rec.Prober.CensusInterval*censusSpares/2 {
			late[e.Host] = append(late[e.Host], e.Received)
		}
	}
	return late
}

// witness reports whether a reply proves that its host served the address at some instant between the sending of the
// request and the receipt of the reply. late lists the late echo replies of that host.
func (rec *Recording) witness(e Event, late []int64) bool {
	if e.Announcement || e.Stream == Resolve || rec.Hosts[e.Host].virtual() {
		return false
	}
	// The reply to a resolve request is matched with the latest request from the same sender address. On a slow link it
	// may belong to an earlier one, so only echo replies count there.
	next, _ := slices.BinarySearch(late, e.Received-int64(slowLinkMemory))
	isLinkSlow := next < len(late) && late[next] <= e.Received+int64(slowLinkMemory)
	return e.Stream != CensusResolve || !isLinkSlow
}

// findProof searches recent for a reply from another host that follows a reply from after's host. Each request must
// have been sent after the previous reply arrived, which establishes the order in which the hosts served the address.
func findProof(recent []Event, after Event, oldest int64) (proof, bool) {
	for i := len(recent) - 1; i > 0; i-- {
		between := recent[i]
		if between.Host == after.Host || between.Received > after.Sent {
			continue
		}
		for j := i - 1; j >= 0; j-- {
			before := recent[j]
			if before.Host == after.Host && before.Received <= between.Sent && before.Received >= oldest {
				return proof{before, between, after}, true
			}
		}
	}
	return proof{}, false
}

// handedOver reports whether an apparent proof is really a handover from X to Y and back. That is the case if X missed
// a census round in between to which another host replied.
func (rec *Recording) handedOver(recent []Event, p proof) bool {
	x := p.after.Host
	repliesToEcho := slices.ContainsFunc(recent, func(e Event) bool { return e.Host == x && e.Stream != CensusResolve })
	if int(x) >= rec.Known || !repliesToEcho {
		return false // X would have missed the round even while it served the address.
	}
	missed := func(round uint32) bool {
		replied := slices.ContainsFunc(recent, func(e Event) bool { return e.Host == x && e.Round == round })
		return !replied && p.after.Round != round
	}
	return slices.ContainsFunc(recent, func(e Event) bool {
		return e.Round != 0 && e.Host != x && e.Sent >= p.before.Received && missed(e.Round)
	})
}

// join extends the last split brain with a proof, or starts a new one.
func (rec *Recording) join(found []SplitBrain, p proof) []SplitBrain {
	hosts := [2]string{rec.Hosts[p.before.Host].Name, rec.Hosts[p.between.Host].Name}
	if hosts[0] > hosts[1] {
		hosts[0], hosts[1] = hosts[1], hosts[0]
	}
	from := time.Unix(0, p.before.Received)
	bothUntil := time.Unix(0, p.between.Received)
	until := time.Unix(0, p.after.Received)
	for i := len(found) - 1; i >= 0; i-- {
		d := &found[i]
		if d.Hosts == hosts && !from.After(d.Until.Add(rec.Window)) {
			d.Until = until
			if bothUntil.After(d.BothUntil) {
				d.BothUntil = bothUntil
			}
			d.Proofs++
			return found
		}
	}
	return append(found, SplitBrain{At: from, Until: until, BothUntil: bothUntil, Hosts: hosts, Proofs: 1})
}
