package bonds

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"vipd/e2e/harness"
	"vipd/vip/clock"
)

// checkSuspend suspends the machine to RAM for less than a lease. On resume, each node must close its gate first,
// no host may serve the address until it has been granted again, and the cluster must recover by itself.
func (s *scenario) checkSuspend(c *client) {
	const suspended, serves = "machine was suspended", `added="[`
	logs := map[*harness.Node]*logTail{}
	for _, n := range s.Nodes {
		logs[n] = &logTail{scenario: s, file: filepath.Join(n.Host.Dir, "vipd.log")}
		logs[n].skip()
	}
	slept := s.suspend(3)
	s.Logf("the machine was suspended for %v", slept.Round(time.Millisecond))
	if slept < 500*time.Millisecond {
		s.Fatalf("suspended for only %v, want at least 500ms", slept)
	}
	resumed := time.Now()
	responses := c.until(func() bool {
		for _, d := range logs {
			if !d.find(serves).IsZero() {
				return true
			}
		}
		return false
	}, waitTimeout)
	s.Logf("the client got a response %v after the resume", time.Since(resumed).Round(time.Millisecond))
	s.Must(s.AwaitHealthy(s.Wait()))
	var closed, served time.Time // when the last node closed its gate, and when the first node served again
	for n, d := range logs {
		if first := d.first(suspended, "addresses changed"); first != suspended {
			s.Errorf("after the resume, %s first logged %q, want %q\n%s", n, first, suspended, d.text())
		}
		if at := d.find(suspended); closed.Before(at) {
			closed = at
		}
		if at := d.find(serves); !at.IsZero() && (served.IsZero() || at.Before(served)) {
			served = at
		}
	}
	s.Logf("no node served the VIP for %v", served.Sub(closed))
	early := served.Add(-served.Sub(closed) / 2) // A host starts serving shortly before its daemon logs that.
	for _, r := range responses {
		if r.sent.After(closed.Add(time.Millisecond)) && r.received.Before(early) {
			s.Errorf("got a response at %v, although no node served the VIP from %v to %v", r.received, closed, served)
		}
	}
}

// suspend suspends the machine until the RTC alarm fires, and returns the suspended time as the machine sees it.
func (s *scenario) suspend(seconds int) time.Duration {
	s.Helper()
	const alarm = "/sys/class/rtc/rtc0/wakealarm"
	before := clock.Suspended()
	s.Must(errors.Join(
		os.WriteFile(alarm, []byte("0"), 0), // The kernel refuses a new alarm while one is pending.
		os.WriteFile(alarm, fmt.Appendf(nil, "+%d", seconds), 0),
		os.WriteFile("/sys/power/state", []byte("mem"), 0))) // The write returns after the resume.
	return clock.Suspended() - before
}

// response is a response that the client received, on the same clock as the logs.
type response struct{ sent, received time.Time }

// until keeps connecting until done returns true and a further response has arrived.
func (c *client) until(done func() bool, limit time.Duration) (responses []response) {
	pause := time.NewTicker(10 * time.Millisecond)
	defer pause.Stop()
	for begin := time.Now(); ; <-pause.C {
		finished, sent := done(), time.Now()
		if c.connect(c.Context()) == nil {
			responses = append(responses, response{sent.Round(0), time.Now().Round(0)})
			if finished {
				return responses
			}
		}
		if time.Since(begin) > limit {
			c.Fatalf("the client is still waiting after %v", limit)
		}
	}
}

// logTail is the part of a daemon's log after some point.
type logTail struct {
	*scenario
	file  string
	start int
}

func (d *logTail) read() string {
	d.Helper()
	text, err := os.ReadFile(d.file)
	d.Must(err)
	return string(text)
}

// skip discards the log so far.
func (d *logTail) skip() { d.start = len(d.read()) }

func (d *logTail) text() string { return d.read()[d.start:] }

// find returns the timestamp of the first log line that contains what, or the zero time.
func (d *logTail) find(what string) (at time.Time) {
	for line := range strings.Lines(d.text()) {
		if strings.Contains(line, what) {
			stamp, _, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
			at, err := time.Parse(time.RFC3339Nano, stamp)
			d.Must(err)
			return at
		}
	}
	return at
}

// first returns which of the given messages was logged first.
func (d *logTail) first(messages ...string) string {
	for line := range strings.Lines(d.text()) {
		for _, message := range messages {
			if strings.Contains(line, message) {
				return message
			}
		}
	}
	return "nothing"
}
