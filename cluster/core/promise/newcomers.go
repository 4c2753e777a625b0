package promise

import (
	"time"

	"vipd/cluster/uptime"
)

// FallbackDelay returns how long a node that was not continuing from a lease must have had neither a lease nor a
// leader before it serves without one. The delay covers a Raft election, and every lease from before it began.
func FallbackDelay(lease time.Duration) time.Duration { return max(3*time.Second, 2*lease) }

// newcomers tells which nodes have only just begun to renew. A voter whose host serves addresses without a lease ignores them, so
// that its own client gets the first chance to acquire those addresses. It cannot ignore them for ever, because two such hosts
// need each other for a quorum.
type newcomers map[string]renewing

// renewing is a period in which a node has renewed without a gap of more than a lease.
type renewing struct{ since, until uptime.Instant }

// note records a renewal, and reports whether its node is a newcomer.
func (n newcomers) note(now uptime.Instant, node string, lease time.Duration) bool {
	period := n[node]
	if now.Sub(period.until) > lease {
		period.since = now
	}
	period.until = now
	n[node] = period
	return now.Sub(period.since) <= FallbackDelay(lease)
}
