package promise

import "time"

// Lateness chooses a member's lease by how late its renewals have been: by its own host, the network or the voters. A member that is late
// asks for a longer lease, and half as often. So a busy host keeps its addresses, and an overloaded cluster asks less of itself. No promise
// depends on the choice, since each Ask names its lease. The zero value is that of a member that is on time.
type Lateness struct {
	worst renewal // of the recent ones
	next  renewal // the worst in the second half of the time for which that counts. It counts afterwards
}

type renewal struct {
	late time.Duration
	at   Instant
}

// latenessMemory is for how long a late renewal counts.
const latenessMemory = 10 * time.Second

// Note takes in how long after it was due a renewal has succeeded.
func (l *Lateness) Note(now Instant, late time.Duration) {
	if now.Sub(l.worst.at) > latenessMemory {
		l.worst, l.next = l.next, renewal{}
	}
	switch age := now.Sub(l.worst.at); {
	case late >= l.worst.late || age > latenessMemory:
		*l = Lateness{worst: renewal{late, now}}
	case late >= l.next.late && age > latenessMemory/2:
		l.next = renewal{late, now}
	}
}

// Timing returns the timing to ask by: calm, or one with a multiple of its lease, up to longest. A renewal may be twice as late as
// the latest recent one.
func (l *Lateness) Timing(calm Timing, longest time.Duration) Timing {
	t := calm
	for t.Lease+calm.Lease <= longest && l.worst.late > t.slack()/2 {
		t.Renew, t.Lease = 2*calm.Renew, t.Lease+calm.Lease
	}
	return t
}

// slack returns how late a renewal may be. The fence shuts when an eighth of the lease is left.
func (t Timing) slack() time.Duration { return t.Lease*7/8 - t.Renew }
