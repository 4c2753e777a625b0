package platform

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxSources bounds the memory of a RateLimiter. With more sources, it forgets them all; the total still applies.
const maxSources = 256

// RateLimiter limits the attempts of unauthenticated peers, both per source and in total. An attempt is charged before
// it causes any work, and refunded once the peer has authenticated. It is safe for concurrent use.
type RateLimiter struct {
	perSecond float64

	mu            sync.Mutex
	sources       map[string]*rate.Limiter
	authenticated map[string]bool // the sources that have had a refund
	total         *rate.Limiter   // of all other sources
}

// NewRateLimiter returns a limiter that allows each source perSecond attempts per second, in bursts of twice as many.
// All sources that have never authenticated may together make ten times as many, so they cannot lock out a member.
func NewRateLimiter(perSecond float64) *RateLimiter {
	return &RateLimiter{
		perSecond:     perSecond,
		sources:       map[string]*rate.Limiter{},
		authenticated: map[string]bool{},
		total:         newBucket(10 * perSecond),
	}
}

func newBucket(perSecond float64) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(perSecond), int(2*perSecond))
}

// Admit charges an attempt, and reports whether it is within the limits.
func (r *RateLimiter) Admit(source string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	bucket := r.sources[source]
	if bucket == nil {
		if len(r.sources) >= maxSources {
			clear(r.sources)
		}
		bucket = newBucket(r.perSecond)
		r.sources[source] = bucket
	}
	return bucket.AllowN(now, 1) && (r.authenticated[source] || r.total.AllowN(now, 1))
}

// Refund takes back the charge for an admitted attempt whose peer has authenticated.
func (r *RateLimiter) Refund(source string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if bucket := r.sources[source]; bucket != nil {
		bucket.AllowN(now, -1)
	}
	if r.authenticated[source] {
		return
	}
	r.total.AllowN(now, -1)
	if len(r.authenticated) >= maxSources {
		clear(r.authenticated)
	}
	r.authenticated[source] = true
}
