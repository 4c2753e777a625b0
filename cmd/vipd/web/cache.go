package web

import (
	"context"
	"sync"
	"time"
)

// The status and the metrics are cached, because they cost the daemon more than a health request.
const (
	maxCacheAge  = time.Second
	fetchTimeout = 2 * time.Second
)

// cache shares one response of the daemon among all visitors. It queries the daemon only on demand.
type cache[T any] struct {
	// fetch queries the daemon. It receives its previous result, which is the zero value at first.
	fetch func(ctx context.Context, previous T) T

	mu        sync.Mutex // held during a query, so that concurrent visitors wait for its response
	value     T
	fetchedAt time.Time
}

// get returns a response that is at most maxCacheAge old.
func (c *cache[T]) get(ctx context.Context) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.fetchedAt) >= maxCacheAge {
		// Other visitors wait for the result, so one that disconnects must not cancel the query.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
		defer cancel()
		c.value = c.fetch(ctx, c.value)
		c.fetchedAt = now
	}
	return c.value
}
