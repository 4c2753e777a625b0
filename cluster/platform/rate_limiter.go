package platform

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxSources bounds the memory of a RateLimiter. With more sources, all per-source budgets start afresh.
const maxSources = 256

// RateLimiter limits the attempts of unauthenticated peers, both per source and in total. It is safe for concurrent
// use.
type RateLimiter struct {
	perSecond float64

	mu      sync.Mutex
	sources map[string]*rate.Limiter
	total   *rate.Limiter
}

// NewRateLimiter returns a limiter that allows each source perSecond attempts per second, in bursts of twice as many.
// All sources together may make ten times as many.
func NewRateLimiter(perSecond float64) *RateLimiter {
	return &RateLimiter{perSecond: perSecond, sources: map[string]*rate.Limiter{}, total: newBucket(10 * perSecond)}
}

func newBucket(perSecond float64) *rate.Limiter {
	return rate.NewLimiter(rate.Limit(perSecond), int(2*perSecond))
}

// Take counts an attempt and reports whether it is within the limits.
func (r *RateLimiter) Take(source string, now time.Time) bool {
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
	return bucket.AllowN(now, 1) && r.total.AllowN(now, 1)
}

// Exhausted reports whether a source has used up its own budget. It counts no attempt and ignores the total, so a
// caller that calls Take only for failed attempts never locks out a source because others fail.
func (r *RateLimiter) Exhausted(source string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	bucket := r.sources[source]
	return bucket != nil && bucket.TokensAt(now) < 1
}
