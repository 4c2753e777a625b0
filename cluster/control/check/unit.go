package check

import (
	"cmp"
	"context"
	"errors"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// Units reads the state of systemd's units, like [platform.Systemd].
type Units interface {
	State(ctx context.Context, unit string) (platform.UnitState, error)
	Watch(ctx context.Context, unit string, changed func()) error
}

// maxRestart is how long a unit that was active may take to restart.
const maxRestart = 10 * time.Second

// unitRunner checks that a systemd unit is active. systemd does not respond while it reloads, which says nothing about the unit, so
// the previous outcome then stands.
func unitRunner(units Units, unit string, timeout time.Duration) runFunc {
	last := outcome{OK: true}
	var wasActive bool
	var restartedAt time.Time
	return func(ctx context.Context) outcome {
		ctx, cancel := context.WithTimeout(ctx, timeout*4/5)
		defer cancel()
		switch state, err := units.State(ctx, unit); {
		case errors.Is(err, platform.ErrNoSystemd):
			return failed(err)
		case errors.Is(err, context.DeadlineExceeded):
			return last
		case err != nil:
			return outcome{OK: last.OK, IsBroken: last.OK, Text: script.OneLine(err.Error())}
		case state.IsRestarting && wasActive:
			restartedAt = cmp.Or(restartedAt, time.Now())
			last = outcome{OK: true, Text: script.OneLine(unit + " is restarting")}
			if time.Since(restartedAt) > maxRestart {
				last = outcome{Text: script.OneLine(unit + " has not restarted within " + maxRestart.String())}
			}
		default:
			wasActive, restartedAt = state.IsActive, time.Time{}
			last = outcome{OK: state.IsActive, Text: script.OneLine(unit + " is " + state.Text)}
		}
		return last
	}
}
