package vrrp

import "time"

// timer is the purpose of the running timer.
type timer uint8

const (
	noTimer    timer = iota
	advertDue        // MASTER: Adver_Timer
	masterDown       // BACKUP: Active_Down_Timer
	masterGone       // BACKUP: the same timer after an advert of priority 0, when only the skew remains
)

// startTimer starts a timer at t.
func (m *Machine) startTimer(kind timer, t time.Time) {
	m.timer = kind
	m.timerStart = t
}

// Deadline returns the time when Step needs a Tick. It is zero if no timer is running.
func (m *Machine) Deadline() time.Time {
	switch m.timer {
	case advertDue:
		return m.timerStart.Add(m.cfg.Interval)
	case masterDown:
		return m.timerStart.Add(m.downInterval())
	case masterGone:
		return m.timerStart.Add(m.skew())
	}
	return time.Time{}
}

// skew delays takeovers by priority: the higher the priority, the shorter the delay. Version 2 always uses seconds (RFC
// 3768 section 6.1), version 3 the master's interval (RFC 9568 section 6.1).
func (m *Machine) skew() time.Duration {
	unit := time.Second
	if m.cfg.Version == V3 {
		unit = m.masterInterval
	}
	return time.Duration(256-int(m.priority)) * unit / 256
}

// downInterval is how long a BACKUP waits for an advert (RFC 9568's Active_Down_Interval).
func (m *Machine) downInterval() time.Duration {
	return 3*m.masterInterval + m.skew()
}

// follow waits for the next advert of a master. In version 3 the master's interval applies; in version 2 it equals our
// own. A single packet can specify 40 s, which would keep this router from taking over for two minutes. So the
// adopted interval is limited to three times our own, or 3 s if that is more. Some difference must be tolerated,
// because administrators reconfigure one router at a time.
func (m *Machine) follow(now time.Time, interval time.Duration) {
	m.startTimer(masterDown, now)
	m.masterInterval = min(interval, max(3*m.cfg.Interval, 3*time.Second))
}

// Wait is the state of a BACKUP's master down timer. The zero value means that no timer is running.
type Wait struct {
	Until time.Time // when it becomes MASTER, unless an advert prevents that
	// Missing means that no advert is expected: the master has sent priority 0, or an advert is overdue.
	Missing bool
}

// maxLateness is how late an advert may be before it counts as missing.
const maxLateness = 250 * time.Millisecond

// Wait returns the state of the master down timer. It is the zero value unless the router is BACKUP.
func (m *Machine) Wait(now time.Time) Wait {
	if m.state != Backup {
		return Wait{}
	}
	late := !now.Before(m.timerStart.Add(m.masterInterval + maxLateness))
	return Wait{Until: m.Deadline(), Missing: m.timer == masterGone || late}
}

// resume continues the timer of another node's router. If that router still expected adverts, the master may have sent
// some while no node was listening, so this router listens for at least two intervals.
func (m *Machine) resume(now time.Time, w Wait) {
	if w.Until.IsZero() {
		return
	}
	if earliest := now.Add(2 * m.masterInterval); !w.Missing && w.Until.Before(earliest) {
		w.Until = earliest
	}
	m.startTimer(masterDown, w.Until.Add(-m.downInterval()))
}
