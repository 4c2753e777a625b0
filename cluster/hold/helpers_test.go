package hold

import (
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/promise"
)

// manualClock is a machine whose time passes only when the test says so.
type manualClock struct {
	now   promise.Instant
	slept time.Duration
}

func newClock() *manualClock { return &manualClock{now: promise.Instant(time.Hour)} }

func (c *manualClock) Now() promise.Instant                   { return c.now }
func (c *manualClock) Suspended() time.Duration               { return c.slept }
func (c *manualClock) NewTimer() (machine.Timer, error)       { return newTimer(), nil }
func (c *manualClock) NewResumeTimer() (machine.Timer, error) { return newTimer(), nil }
func (c *manualClock) in(d time.Duration) promise.Instant     { return c.now.Add(d) }

// manualTimer never fires: the test does what is due.
type manualTimer struct{ closed chan struct{} }

func newTimer() manualTimer { return manualTimer{make(chan struct{})} }

func (manualTimer) Set(int64) error { return nil }
func (t manualTimer) Wait(func())   { <-t.closed }
func (t manualTimer) Close() error  { close(t.closed); return nil }
