package loop

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// target is a peer that responds after a delay, even if the dialer has given up.
type target struct {
	net.Conn
	delay   time.Duration
	err     error
	isOpen  bool
	wasUsed bool
}

func (t *target) Close() error {
	t.isOpen = false
	return nil
}

func dialTarget(_ context.Context, t *target) (net.Conn, error) {
	t.wasUsed = true
	time.Sleep(t.delay)
	if t.err != nil {
		return nil, t.err
	}
	t.isOpen = true
	return t, nil
}

func TestFirstConn(t *testing.T) {
	const headStart, quick, slow = 100 * time.Millisecond, time.Millisecond, time.Second
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		first  target
		winner int
		takes  time.Duration
	}{
		"the first works":   {target{delay: quick}, 0, quick},
		"the first is slow": {target{delay: slow}, 1, headStart + quick},
		"the first refuses": {target{delay: quick, err: refused}, 1, 2 * quick},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				targets := []*target{&c.first, {delay: quick}}
				start := time.Now()
				conn, err := FirstConn(t.Context(), targets, headStart, dialTarget)
				if took := time.Since(start); err != nil || conn != targets[c.winner] || took != c.takes {
					t.Errorf("got %+v, %v after %v; want target %d after %v", conn, err, took, c.winner, c.takes)
				}
				synctest.Sleep(2 * slow)
				for i, target := range targets {
					if target.isOpen != (i == c.winner) || target.wasUsed != (i <= c.winner) {
						t.Errorf("target %d is %+v", i, target)
					}
				}
			})
		})
	}
}

func TestFirstConnReturnsEveryError(t *testing.T) {
	refused, unreachable := errors.New("refused"), errors.New("unreachable")
	_, err := FirstConn(t.Context(), []*target{{err: refused}, {err: unreachable}}, 0, dialTarget)
	if !errors.Is(err, refused) || !errors.Is(err, unreachable) {
		t.Errorf("got %v, want both errors", err)
	}
}
