package platform

import (
	"log/slog"
	"sync"
	"time"
)

// A RejectionLog logs each source once per rejectionWindow, and at most maxLoggedSources of them.
const (
	rejectionWindow  = time.Minute
	maxLoggedSources = 10
)

// RejectionLog logs the addresses of the peers that a listener rejects, at a rate that they cannot raise. It is safe
// for concurrent use. A nil *RejectionLog logs nothing.
type RejectionLog struct {
	log      *slog.Logger
	listener string

	mu          sync.Mutex
	windowStart time.Time
	logged      map[string]bool // sources logged in this window
	suppressed  int             // rejections since the last log line
}

// NewRejectionLog returns a log for the named listener.
func NewRejectionLog(log *slog.Logger, listener string) *RejectionLog {
	return &RejectionLog{log: log, listener: listener, logged: map[string]bool{}}
}

// Add records that the listener rejected a connection or a packet from source.
func (r *RejectionLog) Add(source string, reason error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); now.Sub(r.windowStart) >= rejectionWindow {
		r.windowStart = now
		clear(r.logged)
	}
	if r.logged[source] || len(r.logged) >= maxLoggedSources {
		r.suppressed++
		return
	}
	r.logged[source] = true
	// The level is Info, because any port that faces the Internet is scanned all day.
	r.log.Info("rejected a peer", "listener", r.listener, "from", source, "reason", reason, "suppressed", r.suppressed)
	r.suppressed = 0
}
