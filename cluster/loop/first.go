package loop

import (
	"context"
	"errors"
	"net"
	"time"
)

// FirstConn dials the targets in their order, and returns the first connection that succeeds. It closes the others. Each attempt has a
// head start over the next one, which ends early if an attempt fails, as in RFC 8305.
func FirstConn[T any](
	ctx context.Context, targets []T, headStart time.Duration, dial func(context.Context, T) (net.Conn, error),
) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected := make(chan net.Conn)
	failed := make(chan error, len(targets))
	attempt := func(target T) {
		conn, err := dial(ctx, target)
		if err != nil {
			failed <- err
			return
		}
		select {
		case connected <- conn:
		case <-ctx.Done():
			failed <- errors.Join(ctx.Err(), conn.Close())
		}
	}

	var errs []error
	for started := 0; len(errs) < len(targets); {
		var next <-chan time.Time
		if started < len(targets) {
			go attempt(targets[started])
			if started++; headStart == 0 {
				continue
			}
			next = time.After(headStart)
		}
		select {
		case conn := <-connected:
			return conn, nil
		case err := <-failed:
			errs = append(errs, err)
		case <-next:
		}
	}
	return nil, errors.Join(errs...)
}
