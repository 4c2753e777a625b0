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

// notifier sends notifications to the service manager (sd_notify(3)). Without one, it does nothing.
type notifier struct {
	log *slog.Logger

	mu           sync.Mutex
	note         string // appended to the status, unless it is empty
	shuttingDown bool   // The node's status is no longer sent, because a stopping node appears to have no cluster.
}

// ready reports that the daemon has started or has finished a reload.
func (n *notifier) ready(status string) { n.sendStatus(systemd.SdNotifyReady, status) }

// reloading reports that the daemon is reading the node file. Call ready afterwards.
func (n *notifier) reloading() {
	n.send(systemd.SdNotifyReloading + "\n" + systemd.SdNotifyMonotonicUsec())
}

// stopping reports that the daemon has begun to shut down.
func (n *notifier) stopping() {
	n.mu.Lock()
	n.shuttingDown = true
	n.mu.Unlock()
	n.sendStatus(systemd.SdNotifyStopping, "handing over addresses")
}

// stopped reports the daemon's result. `systemctl status` shows it until the next start.
func (n *notifier) stopped(err error) {
	if err != nil {
		n.sendStatus("", "failed: "+err.Error())
		return
	}
	n.sendStatus("", "stopped")
}

// setNote sets a text that follows every later status.
func (n *notifier) setNote(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.note = text
}

// update sends the node's status. If alive is set, it also notifies the watchdog.
func (n *notifier) update(status string, alive bool) {
	if alive {
		n.send(systemd.SdNotifyWatchdog)
	}
	n.mu.Lock()
	shuttingDown := n.shuttingDown
	n.mu.Unlock()
	if !shuttingDown {
		n.sendStatus("", status)
	}
}

// sendStatus sends a status text, preceded by a change of state unless state is empty.
func (n *notifier) sendStatus(state, status string) {
	n.mu.Lock()
	if n.note != "" {
		status += "; " + n.note
	}
	n.mu.Unlock()
	n.send(state + "\nSTATUS=" + strings.ReplaceAll(status, "\n", "; "))
}

func (n *notifier) send(message string) {
	if _, err := systemd.SdNotify(false, strings.TrimPrefix(message, "\n")); err != nil {
		n.log.Warn("cannot notify the service manager", "error", err)
	}
}

// watchedNode is the part of a node that the watchdog depends on.
type watchedNode interface {
	SinceLastTick() time.Duration // the time since the lease loop last ran
	Describe() string
}

// run sends the status periodically until ctx is done. It notifies the watchdog only while the lease loop makes
// progress, so that systemd restarts a daemon that hangs.
func (n *notifier) run(ctx context.Context, node watchedNode) {
	timeout, err := systemd.SdWatchdogEnabled(false)
	if err != nil {
		n.log.Warn("cannot read the service manager's watchdog settings", "error", err)
	}
	hasWatchdog := timeout > 0
	interval := statusInterval
	if hasWatchdog {
		interval = max(timeout/4, 10*time.Millisecond)
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		idle := node.SinceLastTick()
		stalled := hasWatchdog && idle > max(timeout/2, 2*time.Second)
		if stalled {
			n.log.Error("the lease loop is stalled; not notifying the watchdog", "for", idle)
		}
		n.update(node.Describe(), hasWatchdog && !stalled)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
