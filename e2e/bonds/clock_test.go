package bonds

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// stepClock steps the wall clock forwards and backwards by an hour on all nodes. No node may lose its lease or its group,
// and failover must still work.
func (s *scenario) stepClock() {
	// The probe uses the wall clock, so this test needs a client with a monotonic one.
	c := s.newClient(webVIP.String())
	before := s.assignment()
	changes := s.addressChanges()
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		set := unix.NsecToTimeval(time.Now().Add(by).UnixNano())
		s.Must(unix.Settimeofday(&set))
		downtime := c.longest(5 * time.Second) // longer than a lease of 3 s
		s.Logf("stepped the clock by %v; downtime %v", by, downtime.Round(time.Millisecond))
		if downtime > time.Second {
			s.Errorf("downtime after a clock step = %v, want at most 1s", downtime)
		}
		if now := s.assignment(); now != before {
			s.Errorf("assignment changed from %s to %s", before, now)
		}
		if now := s.addressChanges(); now != changes {
			s.Errorf("address changes rose from %d to %d", changes, now)
		}
	}
	s.checkSuspend(c)
	holder, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	before = s.assignment()
	s.Must(holder.Kill())
	downtime := c.longest(2 * failoverLimit)
	s.Logf("killed %s; downtime %v", holder, downtime.Round(time.Millisecond))
	if downtime > failoverLimit {
		s.Errorf("failover downtime = %v, want at most %v", downtime, failoverLimit)
	}
	if now := s.assignment(); now == before {
		s.Errorf("assignment is still %s after the holder was killed", now)
	}
}

// client connects to an address repeatedly, and measures with the monotonic clock.
type client struct {
	*scenario
	addr string
	last time.Time // time of the last response
}

func (s *scenario) newClient(addr string) *client {
	s.Helper()
	c := &client{scenario: s, addr: addr}
	s.Await("the client gets a response", func(ctx context.Context) error { return c.connect(ctx) })
	return c
}

// connect returns nil if the host responded. No service listens, so the response is a TCP reset.
func (c *client) connect(ctx context.Context) error {
	return c.Lab.Client.Do(func() error {
		d := net.Dialer{Timeout: 200 * time.Millisecond}
		conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(c.addr, "9"))
		if err == nil {
			return errors.Join(conn.Close(), errors.New("unexpected listener on the discard port"))
		}
		if !errors.Is(err, unix.ECONNREFUSED) {
			return err
		}
		c.last = time.Now()
		return nil
	})
}

// longest keeps connecting for d, and returns the longest time between two responses.
func (c *client) longest(d time.Duration) (downtime time.Duration) {
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for begin := time.Now(); time.Since(begin) < d; <-pause.C {
		last := c.last
		_ = c.connect(c.Context()) // A failed attempt counts as downtime.
		downtime = max(downtime, time.Since(last))
	}
	return downtime
}

// addressChanges counts the address changes in the daemons' logs.
func (s *scenario) addressChanges() int {
	s.Helper()
	n := 0
	for _, node := range s.Nodes {
		text, err := os.ReadFile(filepath.Join(node.Host.Dir, "vipd.log"))
		s.Must(err)
		n += strings.Count(string(text), "addresses changed")
	}
	return n
}
