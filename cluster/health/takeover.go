package health

import (
	"time"

	"vipd/cluster/lease"
	"vipd/cluster/promise"
)

// Takeover says that this node has begun to serve a group.
type Takeover struct {
	Group      string
	Generation uint64
	At         promise.Instant
	// Gap is the time from the last sign of life of the previous holder until At. It is zero if that is unknown.
	Gap time.Duration
	// After is the loss of quorum that this node had just recovered from, if any.
	After lease.QuorumLoss
}
