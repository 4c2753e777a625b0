package explain

import (
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
)

// QuorumLoss describes a period in which this node had no lease, including the time that its daemon was not running.
// The zero value means that there was none.
type QuorumLoss struct {
	// Why is the probable cause.
	Why state.Reason
	// Since is when the last acknowledged renewal was sent. It is 0 if that is unknown.
	Since uptime.Instant
	// Until is when the node acquired a lease again. It is 0 while the loss lasts.
	Until uptime.Instant
}

// Duration returns an upper bound for how long the loss lasted. It returns 0 if that is unknown or the loss goes on.
func (l QuorumLoss) Duration() time.Duration {
	if l.Since == 0 || l.Until == 0 {
		return 0
	}
	return l.Until.Sub(l.Since)
}

// EndedWithin reports whether there was a loss that ended less than d before now.
func (l QuorumLoss) EndedWithin(now uptime.Instant, d time.Duration) bool {
	return l.Why.Cause != "" && l.Until != 0 && now.Sub(l.Until) < d
}
