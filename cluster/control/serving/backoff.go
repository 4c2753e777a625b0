package serving

import (
	"time"

	"vipd/cluster/uptime"
)

// minBackoff is the backoff after a first failure. Most causes go away within seconds.
const minBackoff = 2 * time.Second

// backoffs keeps a node from retrying a group at once after it has failed to take it. Without a backoff the group
// would return as soon as another node had it, and fail again.
type backoffs struct {
	limit  time.Duration // the backoff doubles with every failed retry, up to this limit
	groups map[string]backoff
}

type backoff struct {
	reason string
	length time.Duration
	until  uptime.Instant
}

func newBackoffs(limit time.Duration) backoffs {
	return backoffs{limit: limit, groups: map[string]backoff{}}
}

// fail records a failure. It reports whether that starts a backoff or changes its reason.
func (b backoffs) fail(group, reason string, now uptime.Instant) (changed bool) {
	last, failedBefore := b.groups[group]
	running := failedBefore && now.Before(last.until)
	length := minBackoff
	switch {
	case running:
		length = last.length
	case failedBefore && now.Sub(last.until) <= b.limit:
		length = min(2*last.length, b.limit)
	}
	b.groups[group] = backoff{reason: reason, length: length, until: now.Add(length)}
	return !running || reason != last.reason
}

// succeed forgets a group's failures, and reports whether there were any.
func (b backoffs) succeed(group string) (changed bool) {
	_, failedBefore := b.groups[group]
	delete(b.groups, group)
	return failedBefore
}

// running returns the reasons of the backoffs that have not ended, by group.
func (b backoffs) running(now uptime.Instant) map[string]string {
	reasons := map[string]string{}
	for group, entry := range b.groups {
		if now.Before(entry.until) {
			reasons[group] = entry.reason
		}
	}
	return reasons
}

// age returns the time since a group's last failure.
func (b backoffs) age(group string, now uptime.Instant) time.Duration {
	last := b.groups[group]
	return now.Sub(last.until) + last.length
}
