package lease

import (
	"log/slog"

	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// alarm makes the helper process act before a deadline, even if the daemon hangs; see [platform.Alarms].
type alarm struct {
	helper platform.Alarm
	log    *slog.Logger
}

func (a alarm) set(deadline uptime.Instant) {
	if err := a.helper.Set(int64(deadline)); err != nil {
		a.log.Warn("cannot tell the helper process when the lease ends", "error", err)
	}
}
