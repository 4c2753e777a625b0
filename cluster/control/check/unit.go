package check

import (
	"context"
	"errors"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// Units reads the state of systemd's units, like [platform.Systemd].
type Units interface {
	State(ctx context.Context, unit string) (platform.UnitState, error)
}

// unitRunner checks that a systemd unit is active. systemd does not respond while it reloads, which says nothing about the unit, so
// the previous outcome then stands.
func unitRunner(units Units, unit string, timeout time.Duration) runFunc {
	last := outcome{OK: true}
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
		default:
			last = outcome{OK: state.IsActive, Text: script.OneLine(unit + " is " + state.Text)}
		}
		return last
	}
}
