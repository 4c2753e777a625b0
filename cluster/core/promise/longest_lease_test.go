package promise

import (
	"testing"
	"time"

	"vipd/cluster/uptime"
)

func TestClassOfALease(t *testing.T) {
	longest := LongestLease{Profiles: lan.Lease, Extensions: map[string]Extension{"extended": {Lease: time.Minute}}}
	for _, tt := range []struct {
		node        string
		granted     time.Duration
		isExtending bool
		want        LeaseClass
	}{
		{"ordinary", fast.Lease, false, Ordinary},
		{"ordinary", fast.Lease, true, Recorded},
		{"ordinary", fast.Lease + 1, false, Recorded},
		{"ordinary", lan.Lease + 1, false, Unrecorded},
		{"extended", time.Minute, false, Recorded},
		{"extended", time.Minute + 1, true, Unrecorded},
	} {
		if got := longest.Classify(tt.node, fast, tt.granted, tt.isExtending); got != tt.want {
			t.Errorf("%+v: the class is %d", tt, got)
		}
	}
}

func TestProvisionalLeaseIsNoLongerThanASecond(t *testing.T) {
	for disk, want := range map[time.Duration]time.Duration{0: time.Second, fast.Lease: fast.Lease, wan.Lease: time.Second} {
		if got := ProvisionalTiming(disk).Lease; got != want {
			t.Errorf("with %v on the disk, the lease is %v, want %v", disk, got, want)
		}
	}
}

// The searches have one restart-hold, and a leader whose clock never stops.
func TestRunningExtensionStartsOver(t *testing.T) {
	view := logOf(lanLease, extend)[1].view(0)
	length := uptime.Instant(view.Timing.PromiseDuration(longLease))
	var e RunningExtensions
	expect := func(when string, now uptime.Instant, want bool) {
		t.Helper()
		e.Follow(now, view)
		if got := e.Has(now, view, holderName); got != want {
			t.Errorf("the lease may be running %s: %t, want %t", when, got, want)
		}
	}
	expect("at first", length, true)
	expect("just before its end", 2*length-1, true)
	expect("at its end", 2*length, false)
	view.Longest.Extensions[holderName] = Extension{Lease: longLease, Index: 2}
	expect("after another restart-hold of the same length", 3*length, true)
	expect("at the end of that", 4*length, false)
	e.Suspended()
	expect("after a suspension", 5*length, true)
}

// A shorter lease does not take back what the client may still rely on, because the response may get lost.
func TestShorterRenewalKeepsTheEarlierExpiry(t *testing.T) {
	v := &crashingVoter{Voter: NewVoter("n1", 1, 1, wan, wan.Lease), now: 1}
	v.wait(wan.PromiseDuration(wan.Lease))
	v.claim(7, wan.Lease)
	v.claim(7, fast.Lease)
	v.wait(wan.Lease)
	if v.Owner(x1) != 7 {
		t.Error("the grant has ended before the longer lease")
	}
}

// A resumed voter assumes that unsaved renewals had the lease of its saved timing, which a view from long ago must not replace.
func TestVoterTakesItsTimingOnlyFromACurrentView(t *testing.T) {
	for _, tt := range []struct {
		isReplayed bool
		entry      Entry
		want       time.Duration
	}{
		{false, OwnEntry, wan.Lease},
		{true, NoEntry, wan.Lease},
		{true, OtherDirectory, wan.Lease},
		{true, OtherAddress, fastLease},
		{true, OwnEntry, fastLease},
	} {
		view := logOf(fastLease)[0].view(0)
		view.IsReplayed = tt.isReplayed
		view.Entry = tt.entry
		m := NewMemberVoter("v0", 1, 1, &VoterState{Timing: wan, MaxLease: wan.Lease})
		m.Step(1, view)
		if got := m.Voter().State().Timing.Lease; got != tt.want {
			t.Errorf("%+v: the voter's lease is %v", tt, got)
		}
	}
}

// The searches have no node that is removed before it has confirmed a profile.
func TestFasterProfileDoesNotShortenTheChangeDelay(t *testing.T) {
	view := View{Voters: VotersCommitted{Index: 1}, Timing: lan, Longest: LongestLease{Profiles: wan.Lease}}
	var d ChangeDelay
	d.Elected(0, 1)
	d.Follow(0, view)
	view.Longest.Profiles = lan.Lease
	d.Follow(1, view)

	end := uptime.Instant(lan.PromiseDuration(wan.Lease))
	if d.IsOver(end-1, view, 1, 1) || !d.IsOver(end, view, 1, 1) {
		t.Errorf("the delay does not end at %v", end)
	}
}
