package promise

import (
	"time"

	"vipd/cluster/uptime"
)

// Two waits have to outlast the longest lease in use: that of a voter that has forgotten its grants, and that of the leader between
// two changes of the voters. This file decides how long they are, and keeps every lease within them.
//
// Three records say how long a lease can be. Each rises before a longer lease is used, and falls only when none is left:
//
//	record       kept in          rises                      falls
//	Profiles     the log          with a slower profile      when every node has confirmed that its lease is Ordinary
//	Extensions   the log          with a restart-hold        when that node's lease is Ordinary, or RunningExtensions has seen it end
//	Disk         a voter's disk   before a longer grant      when no session of that voter lasts longer
//
// Two commands lower a record of the log without that proof. A node that reports the end of its daemon erases its restart-hold, but
// it serves nothing any more. And a node that has been removed need not confirm a profile: the disks of the voters that granted its
// lease cover it, and so does [ChangeDelay.Follow].
//
// The five parts of this file follow a lease from its request to its end.

// 1. The records give the length of the two waits.

// LongestLease has the records of the longest lease, as one node knows them.
type LongestLease struct {
	// Profiles is the longest lease of any profile that a node may still use. The log lowers it when all nodes have confirmed
	// a shorter profile.
	Profiles time.Duration
	// Extensions has the restart-holds in the log, by node.
	Extensions map[string]Extension
	// Disk is the longest lease that this node's voter grants, according to its disk. Unlike the log, that needs no quorum to
	// be up to date. But a disk can be rolled back.
	Disk time.Duration
}

// Extension is the permission to request a longer lease during a restart-hold.
type Extension struct {
	Lease time.Duration
	Index uint64 // of its log entry, which tells two restart-holds apart
}

// permittedTo returns the longest lease that the log permits a node.
func (l LongestLease) permittedTo(node string) time.Duration {
	return max(l.Profiles, l.Extensions[node].Lease)
}

// inLog returns the longest lease that the log permits any node.
func (l LongestLease) inLog() time.Duration {
	longest := l.Profiles
	for _, extension := range l.Extensions {
		longest = max(longest, extension.Lease)
	}
	return longest
}

// Granted returns the longest lease that this node's voter may have granted, which is its startup wait. Its disk covers every lease
// that it has granted, provisional ones too. The log stands in for a disk that was rolled back.
func (l LongestLease) Granted() time.Duration { return max(l.inLog(), l.Disk) }

// InUse returns the longest lease that any node may rely on, which is the leader's wait. Other voters may have granted a provisional
// lease, of which neither the log nor this node's disk knows.
func (l LongestLease) InUse() time.Duration { return max(l.Granted(), provisional.Lease) }

// 2. A client requests only a lease that the log permits, or else the provisional one.

// provisional is the timing of a client that does not know the profile yet, because its process has not replayed the log. It must
// never grow: a leader of any release assumes that no such client has a longer lease; see [LongestLease.InUse].
var provisional = Timing{Renew: 200 * time.Millisecond, Lease: time.Second, Margin: 10 * time.Millisecond}

// ProvisionalTiming returns the timing of a client until its process has replayed the log. disk is [LongestLease.Disk], or 0 on a
// new node. A shorter lease on the disk takes precedence, so that failovers stay fast.
func ProvisionalTiming(disk time.Duration) Timing {
	timing := provisional
	if disk != 0 {
		timing.Lease = min(timing.Lease, disk)
	}
	return timing
}

// extensionStep is the granularity of an extended lease. Each change of the lease makes the client renew at once.
const extensionStep = 100 * time.Millisecond

// extend returns the timing of a node that wants its lease to last for the given time. The log has to permit that first.
func (l LongestLease) extend(node string, timing Timing, wanted time.Duration) Timing {
	if wanted <= l.Extensions[node].Lease {
		timing.Lease = max(timing.Lease, wanted.Truncate(extensionStep))
	}
	return timing
}

// 3. A voter grants only a lease that the log permits and its disk records.

// limit shortens a request to the lease that the log permits its node. A node whose disk was rolled back may request the lease
// of a profile from long ago.
func (l LongestLease) limit(r Renewal) RenewRequest {
	if excess := r.Request.Lease - l.permittedTo(r.Node); excess > 0 {
		r.Request.Lease -= excess
		r.Request.Expiry = r.Request.Expiry.Add(-excess)
	}
	return r.Request
}

// grantable shortens a requested lease to what a reboot would wait for. A longer one has to wait for the disk.
func (v *Voter) grantable(lease time.Duration) time.Duration { return min(lease, v.maxLease) }

// storeInitialMaxLease lets the disk catch up with a new voter that has taken its limit from the log, or with one whose predecessor
// ended before that write. The log covers its grants in the meantime, so a slow or full disk delays none.
func (v *Voter) storeInitialMaxLease(disk time.Duration) []VoterAction {
	if disk >= v.maxLease {
		return nil
	}
	v.storing = true
	return []VoterAction{StoreMaxLease{Lease: v.maxLease}}
}

// adjustMaxLease keeps the longest lease on the disk up to date, because the voter waits that long after a reboot. The
// value rises before a longer lease is granted, and falls when no grant outlasts one of the new length.
func (v *Voter) adjustMaxLease(now uptime.Instant) []VoterAction {
	needed := v.timing.Lease
	for _, s := range v.sessions {
		needed = max(needed, s.lease)
	}
	if v.timing.Lease == 0 || v.storing || needed == v.maxLease {
		return nil
	}
	if needed < v.maxLease {
		if !v.mayLowerMaxLease(now, needed) {
			return nil
		}
		// The disk may have the new value at any moment, so it applies from now on.
		v.maxLease = needed
		v.unsaved = true
	}
	v.storing = true
	return []VoterAction{StoreMaxLease{Lease: needed}}
}

// mayLowerMaxLease reports whether a startup wait for lease would outlast all grants, and the write is worthwhile.
func (v *Voter) mayLowerMaxLease(now uptime.Instant, lease time.Duration) bool {
	if lease > v.timing.Lease {
		return false // an extended lease shrinks with every renewal, which is not worth a write each time
	}
	if v.InStartupWait() {
		return false // forgotten grants may last longer
	}
	covered := now.Add(v.timing.PromiseDuration(lease))
	for _, s := range v.sessions {
		if s.expiry.After(covered) {
			return false
		}
	}
	return true
}

// confirmMaxLease lets the voter grant a lease that its disk now records.
func (v *Voter) confirmMaxLease(lease time.Duration) {
	v.unsaved = v.unsaved || lease > v.maxLease
	v.maxLease = max(v.maxLease, lease)
	v.storing = false
}

// 4. A node lets the log forget its longer lease only when that has ended.

// LeaseClass says how a node's lease compares with the log's records.
type LeaseClass int

// The values of LeaseClass.
const (
	// Ordinary means that nothing granted to the node outlasts the profile's lease. Only then may the node end its restart-hold
	// in the log, or confirm a shorter profile.
	Ordinary LeaseClass = iota
	// Recorded means that the lease is longer or about to be, and the log knows that.
	Recorded
	// Unrecorded means that the node has to correct the log. That happens if the end of one restart-hold was committed after the
	// start of the next, or if the provisional lease is longer than the profile's.
	Unrecorded
)

// Classify returns the class of a node's lease. granted is how much longer any voter's grant to it lasts, and isExtending is true
// while it wants a restart-hold.
func (l LongestLease) Classify(node string, profile Timing, granted time.Duration, isExtending bool) LeaseClass {
	switch {
	case granted > l.permittedTo(node):
		return Unrecorded
	case granted > profile.Lease || isExtending:
		return Recorded
	}
	return Ordinary
}

// 5. Without the word of its node, the log forgets a restart-hold only when its whole length has passed.

// RunningExtensions tells the leader whether an extended lease may still be running. Declaring a node failed erases its
// restart-hold from the log, so that has to wait. The zero value is ready to use.
type RunningExtensions struct{ byNode map[string]runningExtension }

type runningExtension struct {
	Extension
	seenAt uptime.Instant // The lease ends at most its length after this.
}

// Follow notes when this process first saw each restart-hold.
func (e *RunningExtensions) Follow(now uptime.Instant, view View) {
	known := e.byNode
	e.byNode = map[string]runningExtension{}
	for node, extension := range view.Longest.Extensions {
		e.byNode[node] = runningExtension{Extension: extension, seenAt: now}
		if known[node].Extension == extension {
			e.byNode[node] = known[node]
		}
	}
}

// Suspended makes the next call of Follow start over, because the clock no longer tells how much time has passed.
func (e *RunningExtensions) Suspended() { e.byNode = nil }

// Has reports whether a node's extended lease may still be running. view is the last argument of Follow.
func (e *RunningExtensions) Has(now uptime.Instant, view View, node string) bool {
	extension, found := e.byNode[node]
	return found && now.Sub(extension.seenAt) < view.Timing.PromiseDuration(extension.Lease)
}
