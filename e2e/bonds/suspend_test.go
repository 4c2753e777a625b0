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

// outlivesSuspension suspends the machine to RAM for less than a lease. On resume, each node must close its gate first,
// no host may serve the address until it has been granted again, and the cluster must recover by itself.
func (s *scenario) outlivesSuspension(c *client) {
	const suspended, serves = "machine was suspended", `added="[`
	diaries := map[*harness.Node]*diary{}
	for _, n := range s.Nodes {
		diaries[n] = &diary{scenario: s, file: filepath.Join(n.Host.Dir, "vipd.log")}
		diaries[n].skip()
	}
	slept := s.suspend(3)
	s.Logf("the machine was suspended for %v", slept.Round(time.Millisecond))
	if slept < 500*time.Millisecond {
		s.Fatal("that is no time")
	}
	resumed := time.Now()
	answers := c.until(func() bool {
		for _, d := range diaries {
			if !d.find(serves).IsZero() {
				return true
			}
		}
		return false
	}, patience)
	s.Logf("%v later the client had an answer", time.Since(resumed).Round(time.Millisecond))
	s.Must(s.AwaitHealthy(s.Wait()))
	var shut, served time.Time // by the last, and by the first
	for n, d := range diaries {
		if first := d.first(suspended, "addresses changed"); first != suspended {
			s.Errorf("the first thing that %s did was: %s\n%s", n, first, d.text())
		}
		if at := d.find(suspended); shut.Before(at) {
			shut = at
		}
		if at := d.find(serves); !at.IsZero() && (served.IsZero() || at.Before(served)) {
			served = at
		}
	}
	s.Logf("nobody served for %v", served.Sub(shut))
	early := served.Add(-served.Sub(shut) / 2) // a host answers a moment before its daemon says so
	for _, a := range answers {
		if a.asked.After(shut.Add(time.Millisecond)) && a.came.Before(early) {
			s.Errorf("somebody answered at %v; nobody served from %v to %v", a.came, shut, served)
		}
	}
}

// suspend suspends the machine until the RTC alarm fires, and returns the suspended time as the machine sees it.
func (s *scenario) suspend(seconds int) time.Duration {
	s.Helper()
	const alarm = "/sys/class/rtc/rtc0/wakealarm"
	before := clock.Suspended()
	s.Must(errors.Join(
		os.WriteFile(alarm, []byte("0"), 0), // a second one is refused
		os.WriteFile(alarm, fmt.Appendf(nil, "+%d", seconds), 0),
		os.WriteFile("/sys/power/state", []byte("mem"), 0))) // returns when it has resumed
	return clock.Suspended() - before
}

// answer is a response that the client received, on the same clock as the logs.
type answer struct{ asked, came time.Time }

// until keeps connecting until so returns true and a further response has arrived.
func (c *client) until(so func() bool, limit time.Duration) (answers []answer) {
	pause := time.NewTicker(10 * time.Millisecond)
	defer pause.Stop()
	for begin := time.Now(); ; <-pause.C {
		was, asked := so(), time.Now()
		if c.ask(c.Context()) == nil {
			answers = append(answers, answer{asked.Round(0), time.Now().Round(0)})
			if was {
				return answers
			}
		}
		if time.Since(begin) > limit {
			c.Fatalf("the client is still waiting after %v", limit)
		}
	}
}

// diary is the part of a daemon's log after some point.
type diary struct {
	*scenario
	file  string
	start int
}

func (d *diary) read() string {
	d.Helper()
	text, err := os.ReadFile(d.file)
	d.Must(err)
	return string(text)
}

// skip discards the log so far.
func (d *diary) skip() { d.start = len(d.read()) }

func (d *diary) text() string { return d.read()[d.start:] }

// find returns the timestamp of the first log line that contains what, or the zero time.
func (d *diary) find(what string) (at time.Time) {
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
func (d *diary) first(things ...string) string {
	for line := range strings.Lines(d.text()) {
		for _, thing := range things {
			if strings.Contains(line, thing) {
				return thing
			}
		}
	}
	return "nothing"
}
