package machine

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

// Echoes sends echo requests to one address (RFC 792, RFC 4443 section 4). Raw sockets receive each other's replies, so
// the token identifies those of this run.
type Echoes struct {
	conn  *net.IPConn
	v6    bool
	id    int
	token []byte
}

// NewEchoes opens a raw socket for pinging one address. size is the payload size, which routers must not fragment;
// zero means the minimum.
func NewEchoes(ctx context.Context, to netip.Addr, link string, size int) (*Echoes, error) {
	network := "ip4:icmp"
	if to.Is6() {
		network = "ip6:ipv6-icmp"
		if to.IsLinkLocalUnicast() {
			to = to.WithZone(link)
		}
	}
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) {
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
		return errors.Join(failed, err)
	}}
	conn, err := d.DialContext(ctx, network, to.String())
	if err != nil {
		return nil, err
	}
	token := make([]byte, max(size, 8))
	rand.Read(token)
	return &Echoes{conn: conn.(*net.IPConn), v6: to.Is6(), token: token, id: int(binary.BigEndian.Uint16(token))}, nil
}

// Close closes the socket and aborts a pending request.
func (e *Echoes) Close() { _ = e.conn.Close() }

// Ask sends an echo request and waits for the reply. It returns os.ErrDeadlineExceeded on a timeout.
func (e *Echoes) Ask(turn int, wait time.Duration) error {
	m := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: e.id, Seq: turn, Data: e.token}}
	if e.v6 {
		m.Type = ipv6.ICMPTypeEchoRequest // the kernel computes the checksum
	}
	request, err := m.Marshal(nil)
	if err != nil {
		return err
	}
	if err := e.conn.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	if _, err := e.conn.Write(request); err != nil {
		return fmt.Errorf("send: %w", err)
	}
	buffer := make([]byte, len(request)+256)
	for late := false; ; {
		n, _, err := e.conn.ReadFrom(buffer)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) && !late: // on a busy host, the answer may have come while this process had to wait
			late = true
			if err := e.conn.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
				return err
			}
		case err != nil:
			return err
		case e.answers(buffer[:n], turn):
			return nil
		}
	}
}

// answers reports whether a message is the reply to a request of this run. A late reply counts for the current request.
func (e *Echoes) answers(message []byte, turn int) bool {
	protocol, reply := ipv4.ICMPTypeEchoReply.Protocol(), icmp.Type(ipv4.ICMPTypeEchoReply)
	if e.v6 {
		protocol = ipv6.ICMPTypeEchoReply.Protocol()
		reply = ipv6.ICMPTypeEchoReply
	}
	m, err := icmp.ParseMessage(protocol, message)
	if err != nil || m.Type != reply {
		return false
	}
	echo, ok := m.Body.(*icmp.Echo)
	return ok && echo.ID == e.id && echo.Seq <= turn && slices.Equal(echo.Data, e.token)
}

// EchoesWhole returns an error unless an IPv4 address replies to an unfragmented echo request of the given total size.
func EchoesWhole(ctx context.Context, to netip.Addr, size int, wait time.Duration) error {
	const icmpHeader = 8
	e, err := NewEchoes(ctx, to, "", size-ipv4.HeaderLen-icmpHeader)
	if err != nil {
		return err
	}
	defer e.Close()
	return e.Ask(0, wait)
}
