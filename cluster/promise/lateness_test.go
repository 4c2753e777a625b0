package promise

import (
	"testing"
	"time"
)

func TestLeaseFollowsLateness(t *testing.T) {
	const ms = time.Millisecond
	calm := Timing{Renew: 100 * ms, Lease: 260 * ms}
	for _, tt := range []struct{ late, longest, renew, lease time.Duration }{
		{0, 1040 * ms, 100 * ms, 260 * ms},
		{60 * ms, 1040 * ms, 100 * ms, 260 * ms},
		{70 * ms, 1040 * ms, 200 * ms, 520 * ms},
		{150 * ms, 1040 * ms, 200 * ms, 780 * ms},
		{time.Minute, 1040 * ms, 200 * ms, 1040 * ms},
		{time.Minute, 260 * ms, 100 * ms, 260 * ms},
	} {
		var l Lateness
		now := Instant(time.Hour)
		l.Note(now, tt.late)
		l.Note(now.Add(latenessMemory), 0)
		if got := l.Timing(calm, tt.longest); got.Renew != tt.renew || got.Lease != tt.lease {
			t.Errorf("%v late, up to %v: %+v", tt.late, tt.longest, got)
		}
		if l.Note(now.Add(latenessMemory+ms), 0); l.Timing(calm, tt.longest) != calm {
			t.Errorf("%v late is not forgotten", tt.late)
		}
	}
}

// When the worst renewal is forgotten, those of the last seconds count, and not just the one that comes then.
func TestOneTimelyRenewalShortensNoLease(t *testing.T) {
	var l Lateness
	start := Instant(1)
	l.Note(start, 110*ms)
	l.Note(start.Add(latenessMemory-time.Second), 100*ms)
	if l.Note(start.Add(latenessMemory+ms), 0); l.Timing(lan, 4*lan.Lease) == lan {
		t.Error("it is calm a second after a late renewal")
	}
	if l.Note(start.Add(2*latenessMemory), 0); l.Timing(lan, 4*lan.Lease) != lan {
		t.Error("it is not calm again")
	}
}
