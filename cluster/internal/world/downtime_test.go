package world

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/status/overview"
	"vipd/cluster/wiring"
)

const (
	// clientInterval is how often the simulated client tries a group's address.
	clientInterval = 5 * time.Millisecond
	// undetectedTime is how long an address can be held but unreachable before the probes must have noticed.
	undetectedTime = 6 * time.Second
	// downtimeSlack is by how much a recorded downtime may exceed the real one. It allows for the interval between two
	// probes, and for the age of the time that a voter has on its disk.
	downtimeSlack = 4 * time.Second
)

// trueOutage is a period in which a client may not have reached a group.
type trueOutage struct {
	from, to time.Time
	// unheld is the longest uninterrupted time in which no host served the address.
	unheld time.Duration
	// unreachable is the time in which the holder's switch port dropped the address while another host could probe it.
	unreachable time.Duration
	// withoutService is the time in which clients reached a holder whose service was down.
	withoutService time.Duration
	recording      recording
}

// recording follows the daemon that has ended an outage, until it must have written that outage to the log.
type recording struct {
	host   *Host
	member *wiring.Member
	age    time.Duration // since the end of the outage
	// couldCommitFor is how long that daemon has had a working disk and a leader since.
	couldCommitFor time.Duration
	// isLost is set if the daemon stopped too early, or if its disk had failed. The history documents that limit.
	isLost bool
}

// passTo makes a host responsible for an outage that has not ended yet.
func (r *recording) passTo(s *situation, holder *Host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previousCannotRecord := r.host != nil && r.host != holder && r.host.memberStatus().diskFailed
	*r = recording{host: holder, isLost: r.isLost || previousCannotRecord}
}

// follow is called on each sample with the current holder, or nil.
func (r *recording) follow(s *situation, holder *Host) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.host == nil || r.couldCommitFor > placementTime {
		return
	}
	r.age += clientInterval
	if holder != nil && holder != r.host && r.age < state.LAN.Renew { // The first host served only for a moment.
		*r = recording{host: holder, age: r.age}
	}
	hasLeader := slices.ContainsFunc(s.hosts, func(h *Host) bool { return !s.down[h] && !h.memberStatus().leadsSince.IsZero() })
	status := r.host.memberStatus()
	r.member = cmp.Or(r.member, status.member)
	r.isLost = r.isLost || status.member != r.member
	if hasLeader && !status.diskFailed {
		r.couldCommitFor += clientInterval
	}
}

// watchGroup records the outages of a group until the returned function is called.
func (s *situation) watchGroup(group string) (stop func() []trueOutage) {
	done := make(chan struct{})
	result := make(chan []trueOutage, 1)
	s.background.Go(func() {
		var outages []trueOutage
		wasUp := true
		heldAt := time.Now()
		for !s.isOver() {
			select {
			case <-done:
				result <- outages
				return
			case <-time.After(clientInterval):
			}
			truth := s.truthOf(group)
			if truth.holder != "" {
				heldAt = time.Now()
			}
			isUp := truth.served() && !truth.severed
			if wasUp && !isUp {
				outages = append(outages, trueOutage{from: time.Now().Add(-clientInterval)})
			}
			if !wasUp && truth.holder != "" {
				outages[len(outages)-1].recording.passTo(s, s.Host(truth.holder))
			}
			for i := range outages {
				outages[i].recording.follow(s, s.Holder(group))
			}
			wasUp = isUp
			if isUp {
				continue
			}
			outage := &outages[len(outages)-1]
			outage.to = time.Now().Add(clientInterval)
			outage.unheld = max(outage.unheld, time.Since(heldAt))
			if !truth.reachable() && truth.probed {
				outage.unreachable += clientInterval
			}
			if truth.reachable() && truth.serviceOff {
				outage.withoutService += clientInterval
			}
		}
	})
	return func() []trueOutage {
		close(done)
		return <-result
	}
}

func (w *World) isOver() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.over
}

// compareDowntime fails the scenario unless the history has every outage of a group, and neither understates one nor
// overstates it by much.
func (s *situation) compareDowntime(at *Host, group string, since time.Time, actual []trueOutage) {
	var recorded []*state.Event
	for _, e := range eventsAt(at, since) {
		if e.Group == group || e.Group == "" {
			s.note("history: %s %s %s", e.At.Format("04:05.000"), e.Kind, overview.EventText(e))
		}
		if e.Group == group && e.EndsOutage() {
			recorded = append(recorded, e)
		}
	}

	for _, outage := range actual {
		atLeast := outage.unheld - 2*clientInterval
		if outage.unreachable > undetectedTime {
			atLeast += outage.unreachable - undetectedTime
		}
		if outage.withoutService > checkFailoverTime { // A shorter failure can fall between two runs of the check.
			atLeast += outage.withoutService - 2*clientInterval
		}
		var total time.Duration
		unknown := false
		for _, e := range recorded {
			// An event with an unknown downtime has only an end. It also counts for an outage that ended up to one renewal
			// interval earlier, because another host may have served the group briefly in between.
			length := cmp.Or(e.Duration, state.LAN.Renew)
			if end := e.ServedSince(); end.After(outage.from) && end.Add(-length).Before(outage.to) {
				total += e.Duration
				unknown = unknown || e.Duration == 0
			}
		}
		if total < atLeast && !unknown && !outage.recording.isLost {
			s.Fail("%s was down for at least %v between %s and %s, but the history has only %v",
				group, atLeast, outage.from.Format("04:05.000"), outage.to.Format("04:05.000"), total)
		}
	}

	for _, e := range recorded {
		end := e.ServedSince()
		start := end.Add(-e.Duration)
		atMost := downtimeSlack
		for _, outage := range actual {
			if outage.from.Before(end) && outage.to.After(start) {
				atMost += outage.to.Sub(outage.from)
			}
		}
		followsLostRecord := slices.ContainsFunc(actual, func(outage trueOutage) bool {
			return outage.recording.isLost && start.Sub(outage.to).Abs() < placementTime
		})
		if e.Duration > atMost && !followsLostRecord {
			s.Fail("%s was down for at most %v, but the history says %q", group, atMost-downtimeSlack, overview.EventText(e))
		}
	}
}

// The old holder's port drops the address, and the only host that could probe it is down. The outage lasts until that
// host is back, and nobody could see it before.
func TestHistoryIncludesTimeWithoutProber(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		enableProbes(w)
		holder := w.Holder("g1")
		standby := w.Hosts(holder, w.Host("c"))[0]
		standby.PowerOff()
		w.Sleep(5 * time.Second)
		began := time.Now()
		w.FilterVIPs(holder)
		w.Sleep(20 * time.Second)
		standby.Start()
		w.Within(settleTimeout, "the standby takes over", func() bool { return standby.Holds("g1") })
		w.expectDowntime(standby, time.Since(began))
	})
}

// A group fails over to a host on which it was unreachable, and stays there until the other host is back to probe it.
func TestHistoryIncludesFailoverIntoBlackhole(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		filtered, other := w.Host("a"), w.Host("b")
		enableProbes(w)
		w.Move("g1", filtered)
		w.FilterVIPs(filtered)
		w.awaitTakeover("g1", filtered, 10*time.Second)
		w.Sleep(5 * time.Second)
		other.PowerOff()
		w.awaitTakeover("g1", other, failover)
		began := time.Now()
		w.Sleep(12 * time.Second)
		other.Start()
		w.awaitHolder("g1", other, settleTimeout)
		w.expectDowntime(other, time.Since(began))
	})
}

// A new holder waits for more probes before it believes that its group is unreachable. That wait counts as downtime.
func TestHistoryIncludesMoveIntoBlackhole(t *testing.T) {
	for _, setup := range []Setup{pairWithWitness, {Hosts: 3, Groups: 1}} {
		Play(t, setup, func(w *World) {
			filtered, other := w.Host("a"), w.Host("b")
			enableProbes(w)
			w.Move("g1", other)
			w.FilterVIPs(filtered)
			w.Move("g1", filtered)
			began := time.Now()
			next := w.awaitTakeover("g1", filtered, 10*time.Second)
			w.expectDowntime(next, time.Since(began))
		})
	}
}

// A firewall that drops all input of the preferred host lets its renewals and reports out, so the leader does not
// declare it failed. It has no lease, though, and must not be given the group again and again.
func TestHolderThatReceivesNothingFailsOverOnce(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		holder, standby := w.Host("a"), w.Host("b")
		preferHost(w, holder)
		w.Sleep(5 * time.Second)
		began := time.Now()
		repair := w.CutDirection(w.Hosts(holder), []*Host{holder})
		w.awaitTakeover("g1", holder, 2*failover)
		w.expectDowntime(standby, time.Since(began)-state.LAN.Renew)
		w.Sleep(15 * time.Second)
		repair()
		w.awaitHolder("g1", holder, settleTimeout)
		w.Sleep(3 * time.Second)
		var moves []string
		for _, e := range eventsAt(standby, began) {
			if e.Kind == state.EventHolder {
				moves = append(moves, overview.EventText(e))
			}
		}
		if len(moves) != 2 {
			w.Fail("the history has the moves %q, want a failover and a move back", moves)
		}
	})
}

// expectDowntime waits until the outage of g1 that has just ended is recorded, and fails if the history understates it.
func (w *World) expectDowntime(at *Host, actual time.Duration) {
	const pollError = 20 * time.Millisecond // the scenario notices a takeover that much later
	endedAt := time.Now()
	var last *state.Event
	w.Within(settleTimeout, "the outage is recorded", func() bool {
		last = w.why(at, "g1").LastOutage
		return last != nil && endedAt.Sub(last.ServedSince()) < time.Second
	})
	if last.Duration < actual-pollError {
		w.Fail("clients were cut off for %v, but the history says %q", actual, overview.EventText(last))
	}
}

func (w *World) why(at *Host, group string) api.GroupStatus {
	status, err := call(at, api.WhyRequest{Group: group})
	if err != nil {
		w.Fail("why: %v", err)
	}
	return status
}
