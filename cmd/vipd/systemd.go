package main

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
)

// statusInterval is how often the text in `systemctl status` is updated if there is no watchdog.
const statusInterval = 5 * time.Second

// service sends notifications to the service manager (sd_notify(3)). Without one, it does nothing.
type service struct {
	log *slog.Logger

	mu   sync.Mutex
	note string // appended to the status, unless it is empty
	ends bool   // the daemon is stopping, so the node's status is no longer sent
}

func (s *service) ready(status string) { s.tell(systemd.SdNotifyReady, status) }

// reloading reports that the node file is being read. ready ends that state.
func (s *service) reloading() {
	s.send(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
}

// stopping reports that the daemon is stopping, which may take some time.
func (s *service) stopping() {
	s.mu.Lock()
	s.ends = true
	s.mu.Unlock()
	s.tell(systemd.SdNotifyStopping, "handing over addresses")
}

// ended reports how the daemon ended. `systemctl status` shows that until the next start.
func (s *service) ended(err error) {
	if err != nil {
		s.tell("", "failed: "+err.Error())
		return
	}
	s.tell("", "stopped")
}

func (s *service) remark(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.note = text
}

func (s *service) tell(state, status string) {
	s.mu.Lock()
	if s.note != "" {
		status += "; " + s.note
	}
	s.mu.Unlock()
	s.send(state + "\nSTATUS=" + strings.ReplaceAll(status, "\n", "; "))
}

// update sends the node's status, and notifies the watchdog if alive.
func (s *service) update(status string, alive bool) {
	if alive {
		s.send(systemd.SdNotifyWatchdog)
	}
	s.mu.Lock()
	ends := s.ends
	s.mu.Unlock()
	if !ends {
		s.tell("", status)
	}
}

func (s *service) send(text string) {
	if _, err := systemd.SdNotify(false, strings.TrimPrefix(text, "\n")); err != nil {
		s.log.Warn("cannot notify the service manager", "error", err)
	}
}

// alive is the part of a node that the watchdog depends on.
type alive interface {
	Idle() time.Duration // time since the last run of the lease loop
	Describe() string
}

// feed sends the status until ctx is done. It notifies the watchdog only while the lease loop makes progress, so that
// systemd restarts a daemon that hangs.
func (s *service) feed(ctx context.Context, node alive) {
	limit, err := systemd.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("the service manager's watchdog is not notified", "error", err)
	}
	each := statusInterval
	if limit > 0 {
		each = max(limit/4, 10*time.Millisecond)
	}
	tick := time.NewTicker(each)
	defer tick.Stop()
	for {
		idle := node.Idle()
		hangs := limit > 0 && idle > max(limit/2, 2*time.Second)
		if hangs {
			s.log.Error("the lease loop hangs; the watchdog is not notified", "for", idle)
		}
		s.update(node.Describe(), limit > 0 && !hangs)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
