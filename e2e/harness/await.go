package harness

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Await polls its condition every pollInterval. Each attempt has a timeout, because a suspended daemon never responds.
// A busy machine may need longer, so the timeout doubles whenever it expires, up to maxAttemptTimeout.
const (
	pollInterval        = 10 * time.Millisecond
	firstAttemptTimeout = time.Second
	maxAttemptTimeout   = 16 * time.Second
)

// permanentError wraps an error that waiting longer cannot resolve.
type permanentError struct{ error }

// Await polls condition until it returns nil. If ctx is done first, the error includes what, which describes the
// condition, and the last error that condition returned.
func Await(ctx context.Context, what string, condition func(context.Context) error) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	last := errors.New("no result")
	timeout := firstAttemptTimeout
	for {
		err := attempt(ctx, timeout, condition)
		if err == nil {
			return nil
		}
		if errors.As(err, new(permanentError)) {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
		// Once ctx is done, err only repeats that fact, and the previous error is more useful.
		if ctx.Err() == nil {
			last = err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			timeout = min(2*timeout, maxAttemptTimeout)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w; last seen: %w", what, context.Cause(ctx), last)
		case <-tick.C:
		}
	}
}

func attempt(ctx context.Context, timeout time.Duration, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return condition(ctx)
}
