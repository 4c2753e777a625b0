package vip

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/vip/internal/nstest"
)

// tcpLab is a server with a wildcard listener, and a client in another namespace. The test runs in the server's.
type tcpLab struct {
	*testing.T
	host           *Host
	server, client netns.NsHandle
	listener       *net.TCPListener
}

func newTCPLab(t *testing.T) *tcpLab {
	l := &tcpLab{T: t, client: nstest.Enter(t)}
	l.server = nstest.Enter(t)
	l.host = openAnother(t)
	l.must(netlink.LinkAdd(&netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(l.client),
	}))
	configure := func(suffix string) {
		nstest.IP(t, "link set lo up")
		nstest.IP(t, "link set eth0 up")
		nstest.IP(t, "address add 10.0.0."+suffix+"/24 dev eth0")
		nstest.IP(t, "address add fd00::"+suffix+"/64 dev eth0 nodad")
	}
	configure("1")
	l.onClient(func() {
		configure("2")
		nstest.AwaitCarrier(t, "eth0")
	})
	nstest.AwaitCarrier(t, "eth0")
	return l
}

func (l *tcpLab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *tcpLab) onClient(do func()) {
	l.must(netns.Set(l.client))
	defer func() { l.must(netns.Set(l.server)) }()
	do()
}

func (l *tcpLab) listen(network string) {
	var err error
	l.listener, err = net.ListenTCP(network, &net.TCPAddr{Port: 80})
	l.must(err)
	l.Cleanup(func() { l.listener.Close() })
}

// connect opens a connection from the current namespace, and returns both of its ends.
func (l *tcpLab) connect(ip netip.Addr) (dialed, accepted net.Conn) {
	l.Helper()
	dialed, err := net.DialTimeout("tcp", netip.AddrPortFrom(ip, 80).String(), 10*time.Second)
	l.must(err)
	accepted, err = l.listener.Accept()
	l.must(err)
	l.Cleanup(func() {
		dialed.Close()
		accepted.Close()
	})
	return dialed, accepted
}

func (l *tcpLab) read(conn net.Conn) error {
	l.must(conn.SetReadDeadline(time.Now().Add(10 * time.Second)))
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

func TestResetConnections(t *testing.T) {
	for _, tt := range []struct{ name, listen, virtual, own string }{
		{"IPv4", "tcp4", "10.0.0.100/24", "10.0.0.1"},
		{"IPv4 without a subnet", "tcp4", "10.0.0.100/32", "10.0.0.1"},
		{"IPv4 on a dual-stack listener", "tcp", "10.0.0.100/24", "10.0.0.1"},
		{"IPv6", "tcp6", "fd00::100/128", "fd00::1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newTCPLab(t)
			virtual := addrOn(tt.virtual, "eth0")
			ip := virtual.Prefix.Addr()
			set(t, l.host, virtual)
			l.listen(tt.listen)
			var remote, served, unrelated, unrelatedPeer net.Conn
			l.onClient(func() {
				remote, served = l.connect(ip)
				unrelated, unrelatedPeer = l.connect(netip.MustParseAddr(tt.own))
			})
			local, _ := l.connect(ip)

			if count, err := ResetConnections([]Address{virtual}); err != nil || count < 2 {
				t.Fatalf("ResetConnections() = %d, %v; want at least 2", count, err)
			}
			if err := l.read(remote); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("the remote client got %v, want a reset", err)
			}
			for name, conn := range map[string]net.Conn{"the server": served, "the local client": local} {
				if err := l.read(conn); !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("%s got %v, want an aborted connection", name, err)
				}
			}
			_, err := unrelatedPeer.Write([]byte{1})
			if err := errors.Join(err, l.read(unrelated)); err != nil {
				t.Errorf("the connection to the host's own address failed: %v", err)
			}
			l.onClient(func() {
				if conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(ip, 80).String(),
					100*time.Millisecond); err == nil {
					conn.Close()
					t.Error("the client reconnected to the host that is releasing the address")
				}
			})

			// The address works again when it returns, and the listener has survived.
			wantOutcome(t, set(t, l.host), Outcome{Removed: []Address{virtual}})
			set(t, l.host, virtual)
			l.onClient(func() { l.connect(ip) })
		})
	}
}

// An address that another program added stays on the host after a move, and has to work when the group returns.
func TestResetConnectionsKeepsForeignAddressUsable(t *testing.T) {
	for _, tt := range []struct{ name, foreign, virtual string }{
		{"IPv4", "10.0.0.100/24 dev eth0", "10.0.0.100/24"},
		{"IPv4 with another prefix length", "10.0.0.100/24 dev eth0", "10.0.0.100/32"},
		{"IPv6", "fd00::100/64 dev eth0 nodad", "fd00::100/64"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newTCPLab(t)
			virtual := addrOn(tt.virtual, "eth0")
			nstest.IP(t, "address add "+tt.foreign)
			set(t, l.host, virtual)
			l.listen("tcp")
			var remote net.Conn
			l.onClient(func() { remote, _ = l.connect(virtual.Prefix.Addr()) })

			_, err := ResetConnections([]Address{virtual})
			l.must(err)
			if err := l.read(remote); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("the client got %v, want a reset", err)
			}
			set(t, l.host)
			set(t, l.host, virtual)
			l.onClient(func() { l.connect(virtual.Prefix.Addr()) })
		})
	}
}
