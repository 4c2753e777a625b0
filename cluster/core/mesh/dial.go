package mesh

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/link"
	"vipd/cluster/loop"
)

// headStart is how long a connection may take before the next link is tried as well.
const headStart = 100 * time.Millisecond

// Dial connects to a port of a node through the best link that works. The connection is closed if that link fails while another
// one works, which takes well under a second.
func (l *Links) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return loop.FirstConn(ctx, l.choices(to), headStart, l.dial)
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
