package mesh

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/link"
	"vipd/cluster/loop"
)

// headStart is how long a connection may take before the next link is tried as well, as in RFC 8305.
const headStart = 100 * time.Millisecond

// Dial connects to a port of a node through the best link that works. The connection is closed if that link fails while another
// one works, which takes well under a second.
func (l *Links) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	choices := l.choices(to)
	if len(choices) == 1 {
		return l.dial(ctx, choices[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected := make(chan net.Conn)
	failed := make(chan error, len(choices))
	attempt := func(choice link.Choice) {
		conn, err := l.dial(ctx, choice)
		if err != nil {
			failed <- err
			return
		}
		select {
		case connected <- conn:
		case <-ctx.Done():
			failed <- errors.Join(ctx.Err(), conn.Close())
		}
	}

	var errs []error
	for started := 0; len(errs) < len(choices); {
		var next <-chan time.Time
		if started < len(choices) {
			go attempt(choices[started])
			started++
			next = time.After(headStart)
		}
		select {
		case conn := <-connected:
			return conn, nil
		case err := <-failed:
			errs = append(errs, err)
		case <-next:
		}
	}
	return nil, errors.Join(errs...)
}

func (l *Links) dial(ctx context.Context, choice link.Choice) (net.Conn, error) {
	conn, err := l.network.Dial(ctx, choice.Local, choice.Remote.String())
	if err != nil || choice.Link == 0 {
		return conn, err
	}
	s := &stream{Conn: conn, links: l, link: choice.Link}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams[s.link] = append(l.streams[s.link], s)
	if len(l.status) > 0 && len(l.streams[s.link]) == 1 {
		loop.Wake(l.wake) // The link may need quicker probes now.
	}
	return s, nil
}

// stream is a connection that this node has dialed through a link.
type stream struct {
	net.Conn
	links *Links
	link  link.ID
}

func (s *stream) Close() error {
	l := s.links
	l.mu.Lock()
	l.streams[s.link] = slices.DeleteFunc(l.streams[s.link], func(other *stream) bool { return other == s })
	if len(l.streams[s.link]) == 0 {
		delete(l.streams, s.link)
	}
	l.mu.Unlock()
	return s.Conn.Close()
}
