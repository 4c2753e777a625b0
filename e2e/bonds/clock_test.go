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

// setsClock steps the wall clock forwards and backwards by an hour on all nodes. No node may lose its lease or its group,
// and failover must still work.
func (s *scenario) setsClock() {
	// The probe uses the wall clock, so this test needs a client with a monotonic one.
	c := s.connects(virtual.String())
	before, changes := s.assignment(), s.addressChanges()
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		set := unix.NsecToTimeval(time.Now().Add(by).UnixNano())
		s.Must(unix.Settimeofday(&set))
		quiet := c.longest(5 * time.Second) // longer than a lease of 3 s
		s.Logf("the clock was set by %v: the client's longest silence was %v", by, quiet.Round(time.Millisecond))
		if quiet > time.Second {
			s.Errorf("that is too long")
		}
		if now := s.assignment(); now != before {
			s.Errorf("the group is with %s, it was with %s", now, before)
		}
		if now := s.addressChanges(); now != changes {
			s.Errorf("the hosts' addresses changed %d times, before it was %d", now, changes)
		}
	}
	s.outlivesSuspension(c)
	holder, err := s.Holder(s.Wait(), "web")
	s.Must(err)
	before = s.assignment()
	s.Must(holder.Kill())
	quiet := c.longest(2 * failoverLimit)
	s.Logf("%s was killed: the client missed %v", holder, quiet.Round(time.Millisecond))
	if quiet > failoverLimit {
		s.Errorf("that is more than %v", failoverLimit)
	}
	if now := s.assignment(); now == before {
		s.Errorf("the group is still with %s", now)
	}
}

// client connects to an address repeatedly, and measures with the monotonic clock.
type client struct {
	*scenario
	addr string
	last time.Time // when the last answer came
}

func (s *scenario) connects(addr string) *client {
	s.Helper()
	c := &client{scenario: s, addr: addr}
	s.Await("the client is answered", func(ctx context.Context) error { return c.ask(ctx) })
	return c
}

// ask returns nil if the host responded. No service listens, so the response is a TCP reset.
func (c *client) ask(ctx context.Context) error {
	return c.Lab.Client.Do(func() error {
		d := net.Dialer{Timeout: 200 * time.Millisecond}
		conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(c.addr, "9"))
		if err == nil {
			return errors.Join(conn.Close(), errors.New("something listens"))
		}
		if !errors.Is(err, unix.ECONNREFUSED) {
			return err
		}
		c.last = time.Now()
		return nil
	})
}

// longest keeps connecting for d, and returns the longest time between two responses.
func (c *client) longest(d time.Duration) (quiet time.Duration) {
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for begin := time.Now(); time.Since(begin) < d; <-pause.C {
		last := c.last
		_ = c.ask(c.Context()) // what is not answered shows as silence
		quiet = max(quiet, time.Since(last))
	}
	return quiet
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
