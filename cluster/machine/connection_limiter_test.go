package machine

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// conn is a connection that only has a remote address and can be closed.
type conn struct {
	net.Conn
	name   string
	host   string
	closed *[]string
}

func (c conn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.host), 7))
}

func (c conn) Close() error {
	*c.closed = append(*c.closed, c.name)
	return nil
}

func TestWhoGivesWay(t *testing.T) {
	var closed []string
	c := NewConnectionLimiter(4, nil)
	enter := func(host string, n int) func() {
		return c.Add(conn{name: fmt.Sprintf("%s/%d", host[strings.LastIndex(host, ".")+1:], n), host: host, closed: &closed})
	}
	first := enter("10.0.0.1", 1)
	enter("10.0.0.9", 1)
	enter("10.0.0.9", 2)
	enter("10.0.0.1", 2)
	first()
	enter("10.0.0.2", 1)
	if len(closed) != 0 {
		t.Fatalf("closed %v although there was room", closed)
	}
	first() // no effect, now and later
	for i := range 3 {
		enter("10.0.0.9", 3+i)
	}
	if want := []string{"9/1", "9/2", "9/3"}; !slices.Equal(want, closed) {
		t.Fatalf("closed %v, want %v", closed, want)
	}
	enter("10.0.0.3", 1)
	enter("10.0.0.4", 1)
	if want := []string{"9/4", "1/2"}; !slices.Equal(want, closed[3:]) {
		t.Errorf("closed %v, want %v: the oldest of all where nobody has more", closed[3:], want)
	}
}

func TestRate(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	r := NewRateLimiter(5)
	tries := func(host string, n int) (let int) {
		for range n {
			if r.Take(host, now) {
				let++
			}
		}
		return let
	}
	for _, step := range []struct {
		host string
		want int
	}{{"a", 10}, {"a", 0}, {"b", 10}} {
		if got := tries(step.host, 50); got != step.want {
			t.Errorf("%s may try %d times at once, want %d", step.host, got, step.want)
		}
	}
	now = now.Add(time.Second)
	if got := tries("a", 50); got != 5 {
		t.Errorf("a second later a may try %d times", got)
	}
	let := 0
	for i := range 1000 {
		let += tries(fmt.Sprint("host ", i), 1)
	}
	if let > 100 {
		t.Errorf("a thousand hosts may try %d times at once", let)
	}
	if len(r.sources) > maxSources {
		t.Errorf("%d hosts are remembered", len(r.sources))
	}
}
