package promise

import (
	"errors"
	"slices"
	"testing"
	"time"

	"vipd/cluster/uptime"
)

func TestOnlyTheImmediatePredecessorIsTrusted(t *testing.T) {
	origin := Origin{BootID: "boot", Suspended: time.Second, DataDirID: "directory", Opened: 1}
	for name, tt := range map[string]struct {
		change    func(*Origin)
		left      time.Duration
		precedes  bool
		wantError error
	}{
		"the next process":       {func(*Origin) {}, time.Minute, true, nil},
		"too late":               {func(*Origin) {}, minAdoptedLease - 1, true, ErrTooLate},
		"another boot":           {func(o *Origin) { o.BootID = "later" }, time.Minute, false, ErrRebooted},
		"suspended in between":   {func(o *Origin) { o.Suspended += time.Second }, time.Minute, false, ErrSuspended},
		"another data directory": {func(o *Origin) { o.DataDirID = "other" }, time.Minute, false, nil},
		"a process in between":   {func(o *Origin) { o.Opened++ }, time.Minute, false, nil},
	} {
		next := origin
		next.Opened++
		tt.change(&next)
		if got := origin.PassesGrantsTo(next); got != tt.precedes {
			t.Errorf("%s: the voter is resumed: %t, want %t", name, got, tt.precedes)
		}
		if err := origin.CheckAdoption(next, tt.left); !errors.Is(err, tt.wantError) {
			t.Errorf("%s: the adoption of the lease gives %v, want %v", name, err, tt.wantError)
		}
	}
}

// The searches have one leader whose clock never stops.
func TestChangeDelayStartsOver(t *testing.T) {
	view := logOf(lanLease)[0].view(0)
	delay := uptime.Instant(view.Timing.PromiseDuration(lanLease))
	var d ChangeDelay
	expect := func(when string, now uptime.Instant, term uint64, want bool) {
		t.Helper()
		if got := d.IsOver(now, view, term, view.Voters.Index); got != want {
			t.Errorf("a change may begin %s: %t, want %t", when, got, want)
		}
	}
	d.Follow(0, view)
	expect("before an election", 10*delay, 0, false)
	d.Elected(10*delay, 2)
	expect("while the previous leader's change may be recent", 11*delay-1, 2, false)
	expect("afterwards", 11*delay, 2, true)
	expect("in a later term", 11*delay, 3, false)
	d.Suspended(20 * delay)
	expect("after a suspension", 21*delay-1, 2, false)
	expect("a lease after it", 21*delay, 2, true)
	d.Deposed()
	expect("without the leadership", 30*delay, 2, false)
}

// A voter that has lost track of its grants waits from that moment, even if it learns only later for how long.
func TestStartupWaitBeginsWhenGrantsAreForgotten(t *testing.T) {
	for name, forget := range map[string]MemberVoterEvent{"suspended before it is registered": Suspended{}, "cannot save": SaveFailed{}} {
		view := logOf(lanLease)[0].view(0)
		view.Process = OwnProcess
		now := uptime.Instant(time.Hour)
		m := NewMemberVoter("v0", 1, 1, nil)
		if forget == (SaveFailed{}) {
			m.Step(1, view)
			m.Step(now, Tick{})
		}
		m.Step(now, forget)
		m.Step(now.Add(ms), view)
		if got, want := m.Deadline().Sub(now), view.Timing.PromiseDuration(lanLease); got != want {
			t.Errorf("%s: the voter waits for %v, want %v", name, got, want)
		}
	}
}

func TestOwnClientComesFirstForAWhile(t *testing.T) {
	view := logOf(lanLease)[0].view(0)
	view.Process = OwnProcess
	m := NewMemberVoter("v0", 1, 1, nil)
	m.Step(1, view)
	began := uptime.Instant(time.Hour)
	for passed := time.Duration(0); passed < 2*longLease; passed += fastLease {
		for id, node := range map[LeaseID]string{1: "v0", 2: holderName} {
			renewal := Renewal{node, RenewRequest{LeaseID: id, Number: uint64(passed) + 1, ConfigIndex: 1}}
			actions := m.Step(began.Add(passed), Renewals{List: []Renewal{renewal}, LogConfig: 1, MayPromise: true, HoldsWithoutLease: true})
			responds := slices.ContainsFunc(actions, func(a VoterAction) bool { _, is := a.(RenewResponse); return is })
			if want := node == "v0" || passed > FallbackDelay(lanLease); responds != want {
				t.Errorf("after %v, the voter responds to %s: %t, want %t", passed, node, responds, want)
			}
		}
	}
}

// Only one of three voters reports a challenger. That counts once the report has outlasted the claims of a dead node.
func TestLastingReportOfOneVoterIsAChallenge(t *testing.T) {
	for name, keepsReporting := range map[string]bool{"the voter keeps reporting it": true, "the voter falls silent": false} {
		view := logOf(lanLease)[0].view(0)
		view.Voters.Names = []string{"v0", "v1", "v2"}
		view.IsReplayed = true
		began := uptime.Instant(time.Hour)
		m := NewMemberClient(holderName, NewClient(1, 0, ProvisionalTiming(0)))
		m.Follow(began, view, 0)
		m.Step(began, chosen)
		respond := func(now uptime.Instant, voter string, challengers ...Claim) {
			grants := Changes[Grant]{Upto: 1, List: []Grant{{Address: x1, Number: m.addresses[x1].Number}}}
			r := RenewResponse{
				Voter: voter, LeaseID: 1, Session: 1, Number: m.lastRequest, Expiry: now.Add(lanLease), Grants: grants, Challengers: challengers,
			}
			m.Step(now, Batch[ClientEvent]{r, r}) // The first response only begins the session.
		}
		for passed := time.Duration(0); passed < 2*lanLease; passed += lanLease / 4 {
			now := began.Add(passed)
			respond(now, "v0")
			respond(now, "v1")
			if keepsReporting || passed == 0 {
				respond(now, "v2", Claim{Address: x1, Generation: 2})
			}
			if got, want := m.Challenged()[x1], keepsReporting && passed > lanLease; got != want {
				t.Errorf("%s: challenged after %v: %t, want %t", name, passed, got, want)
			}
		}
	}
}
