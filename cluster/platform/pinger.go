package platform

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// Pinger sends ICMP echo requests to one address (RFC 792, RFC 4443 section 4). Raw sockets receive each other's
// replies, so a random payload identifies those of this Pinger.
type Pinger struct {
	conn  *net.IPConn
	v6    bool
	id    int
	token []byte
}

// NewPinger opens a raw socket for pinging one address. If link is not empty, the socket is bound to that interface.
// size is the payload size, which routers must not fragment; zero means the minimum.
func NewPinger(ctx context.Context, to netip.Addr, link string, size int) (*Pinger, error) {
	network := "ip4:icmp"
	if to.Is6() {
		network = "ip6:ipv6-icmp"
		if to.IsLinkLocalUnicast() {
			to = to.WithZone(link)
		}
	}
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		controlErr := c.Control(func(fd uintptr) {
			if size > 0 {
				err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE)
			}
			if link == "" {
				return
			}
			if bindErr := unix.BindToDevice(int(fd), link); bindErr != nil {
				err = fmt.Errorf("use interface %s: %w", link, bindErr)
			}
		})
		return errors.Join(controlErr, err)
	}}
	conn, err := d.DialContext(ctx, network, to.String())
	if err != nil {
		return nil, err
	}
	token := make([]byte, max(size, 8))
	rand.Read(token)
	return &Pinger{conn: conn.(*net.IPConn), v6: to.Is6(), token: token, id: int(binary.BigEndian.Uint16(token))}, nil
}

// Source returns the address that the kernel has chosen as the source of the requests.
func (p *Pinger) Source() net.IP { return p.conn.LocalAddr().(*net.IPAddr).IP }

// Close closes the socket and aborts a pending request.
func (p *Pinger) Close() { _ = p.conn.Close() }

// Ping sends an echo request with the given sequence number, and waits for the reply. It returns
// os.ErrDeadlineExceeded on a timeout.
func (p *Pinger) Ping(seq int, timeout time.Duration) error {
	m := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: p.id, Seq: seq, Data: p.token}}
	if p.v6 {
		m.Type = ipv6.ICMPTypeEchoRequest // the kernel computes the checksum
	}
	request, err := m.Marshal(nil)
	if err != nil {
		return err
	}
	if err := p.conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := p.conn.Write(request); err != nil {
		return fmt.Errorf("send: %w", err)
	}
	buffer := make([]byte, len(request)+256)
	for late := false; ; {
		n, _, err := p.conn.ReadFrom(buffer)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) && !late:
			// On a busy host, the reply may have arrived while this process was not running. Look once more.
			late = true
			if err := p.conn.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
				return err
			}
		case err != nil:
			return err
		case p.isReply(buffer[:n], seq):
			return nil
		}
	}
}

// isReply reports whether a message is a reply to this Pinger. A late reply to an earlier request also counts.
func (p *Pinger) isReply(message []byte, seq int) bool {
	protocol := ipv4.ICMPTypeEchoReply.Protocol()
	reply := icmp.Type(ipv4.ICMPTypeEchoReply)
	if p.v6 {
		protocol = ipv6.ICMPTypeEchoReply.Protocol()
		reply = ipv6.ICMPTypeEchoReply
	}
	m, err := icmp.ParseMessage(protocol, message)
	if err != nil || m.Type != reply {
		return false
	}
	echo, ok := m.Body.(*icmp.Echo)
	return ok && echo.ID == p.id && echo.Seq <= seq && slices.Equal(echo.Data, p.token)
}

// PingUnfragmented returns an error unless an IPv4 address replies to an unfragmented echo request of the given total
// size.
func PingUnfragmented(ctx context.Context, to netip.Addr, size int, timeout time.Duration) error {
	const icmpHeader = 8
	p, err := NewPinger(ctx, to, "", size-ipv4.HeaderLen-icmpHeader)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.Ping(0, timeout)
}
