package fence

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"vipd/e2e/poll"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// leaves sends a datagram to a port of the peer, and reports whether the packet filter let it pass.
func leaves(t *testing.T, port int) bool {
	t.Helper()
	conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: peerV4.AsSlice(), Port: port})
	check(t, err)
	defer conn.Close()
	if _, err = conn.Write([]byte("x")); errors.Is(err, unix.EPERM) {
		return false
	}
	check(t, err)
	return true
}

// BGP and BFD pass while the lease is valid, and again once a dead daemon's addresses have expired. Other packets
// always pass.
func TestRouting(t *testing.T) {
	l := newLab(t)
	udp := map[int]net.PacketConn{}
	tcp := map[int]net.Listener{}
	for _, port := range []int{3784, 4784, 5000} {
		in(t, l.peer, func() (err error) {
			udp[port], err = net.ListenUDP("udp4", &net.UDPAddr{IP: peerV4.AsSlice(), Port: port})
			return err
		})
		defer udp[port].Close()
	}
	for _, port := range []int{179, 5000} {
		in(t, l.peer, func() (err error) {
			tcp[port], err = net.ListenTCP("tcp4", &net.TCPAddr{IP: peerV4.AsSlice(), Port: port})
			return err
		})
		defer tcp[port].Close()
	}
	arrives := func(port int) bool {
		t.Helper()
		if !leaves(t, port) {
			return false
		}
		check(t, udp[port].SetReadDeadline(time.Now().Add(waitTimeout)))
		_, _, err := udp[port].ReadFrom(make([]byte, 9))
		check(t, err)
		return true
	}
	expect := func(when string, want bool) {
		t.Helper()
		for port := range udp {
			if got := arrives(port); got != (want || port == 5000) {
				t.Errorf("%s: packets to UDP port %d arrive: %t", when, port, got)
			}
		}
		for port, at := range tcp {
			pass := want || port == 5000
			wait := waitTimeout
			if !pass {
				wait = 100 * time.Millisecond
			}
			conn, err := net.DialTimeout("tcp4", at.Addr().String(), wait)
			if (err == nil) != pass {
				t.Errorf("%s: connect to TCP port %d: %v", when, port, err)
			}
			if err == nil {
				conn.Close()
			}
		}
	}
	r := NewRouting(slog.New(slog.DiscardHandler))
	check(t, r.Pass(time.Minute, time.Minute))
	expect("with a lease", true)
	before := generation(t)
	check(t, r.Pass(time.Minute, time.Minute))
	if generation(t) != before {
		t.Error("a renewal changed the ruleset's generation")
	}
	check(t, r.Pass(time.Millisecond, time.Minute))
	poll.Until(t, "the lease expires", func() bool { return !arrives(3784) })
	expect("without a lease", false)
	check(t, r.Pass(time.Minute, time.Minute))
	expect("with a new lease", true)
	check(t, r.Pass(time.Millisecond, time.Second))
	poll.Until(t, "the limit expires", func() bool {
		return !strings.Contains(nft(t, l.host, "list set inet vipd-routing lease"), "elements")
	})
	expect("after the limit", true)

	nft(t, l.host, "flush ruleset")
	check(t, r.Pass(time.Minute, time.Minute))
	if got := nft(t, l.host, "list ruleset"); !strings.Contains(got, "tcp sport 179 ") {
		t.Errorf("the table was not restored after another program removed it:\n%s", got)
	}
	check(t, r.Remove())
	check(t, r.Remove())
	if got := nft(t, l.host, "list ruleset"); got != "" {
		t.Errorf("Remove left:\n%s", got)
	}
}

// A slowSocket runs a function when it is closed. It supports nothing else.
type slowSocket struct {
	netlink.Socket
	whileClosing func()
}

func (s slowSocket) Close() error {
	s.whileClosing()
	return nil
}

// On an overloaded host, closing a socket can take longer than a lease. A host that hands its last routed group over must
// keep its BGP sessions meanwhile, because it may be the next holder.
func TestSlowRemovalKeepsRoutingSessions(t *testing.T) {
	const lease = 300 * time.Millisecond
	newLab(t)
	r := NewRouting(slog.New(slog.DiscardHandler))
	check(t, r.Pass(lease, time.Minute))
	leaseEnd := after(lease)

	r.renewer.writer.close()
	keptSessions := false
	r.renewer.writer.conn = netlink.NewConn(slowSocket{whileClosing: func() {
		until(leaseEnd + int64(50*time.Millisecond))()
		keptSessions = leaves(t, 3784)
	}}, 0)
	check(t, r.Remove())
	if !keptSessions {
		t.Error("BFD packets were dropped while the limit was being removed")
	}
}
