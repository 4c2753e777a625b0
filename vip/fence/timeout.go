package fence

import (
	"slices"
	"time"

	"vipd/vip/clock"
)

const (
	// minTimeout is one jiffy of the slowest kernel (HZ=100). Kernels older than about 2024 treat a timeout that rounds
	// to zero jiffies as "never expires", so no shorter timeout is ever written.
	minTimeout = 10 * time.Millisecond
	// maxTimeout limits how long a wrong deadline could keep the fence open.
	maxTimeout = time.Minute
	// writeAllowance is the time that the first attempt to write a timeout may take. It usually takes under 0.2 ms.
	writeAllowance = 2 * time.Millisecond
)

// timeoutSteps lists the timeouts that a timer can be set to, in ascending order. A rule cannot take a timeout from a
// packet, so each step has a rule of its own. Steps are a sixteenth apart, but at least one jiffy at HZ=250.
var timeoutSteps = func() []time.Duration {
	const jiffy = 4 * time.Millisecond
	steps := []time.Duration{minTimeout}
	for step := 3 * jiffy; step < maxTimeout; step += max(jiffy, (step / 16).Truncate(jiffy)) {
		steps = append(steps, step)
	}
	return append(steps, maxTimeout)
}()

// roundDown returns the longest step that does not exceed d. It returns 0 if d is shorter than minTimeout.
func roundDown(d time.Duration) time.Duration {
	i, exact := slices.BinarySearch(timeoutSteps, d)
	switch {
	case exact:
		return d
	case i == 0:
		return 0
	}
	return timeoutSteps[i-1]
}

// Timeout returns for how long the kernel keeps the fence open when the lease has the given time left: between 80 % and
// 87.5 % of a lease of 100 ms or more. It returns 0 if too little is left to open the fence, which is less than 14 ms.
func Timeout(left time.Duration) time.Duration {
	return roundDown(clock.TimeoutWithin(left - writeAllowance))
}
