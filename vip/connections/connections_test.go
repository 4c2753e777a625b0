package connections

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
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
	server, client netns.NsHandle
	virtual, own   netip.Addr
	listener       *net.TCPListener
}

// forEachFamily runs a test for each way in which a connection can reach a virtual IP.
func forEachFamily(t *testing.T, test func(*tcpLab)) {
	for _, tt := range []struct{ name, listen, virtual, own string }{
		{"IPv4", "tcp4", "10.0.0.100", "10.0.0.1"},
		{"IPv4 on a dual-stack listener", "tcp", "10.0.0.100", "10.0.0.1"},
		{"IPv6", "tcp6", "fd00::100", "fd00::1"},
		{"link-local IPv6", "tcp6", "fe80::100", "fd00::1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newTCPLab(t)
			l.virtual = netip.MustParseAddr(tt.virtual)
			l.own = netip.MustParseAddr(tt.own)
			var err error
			l.listener, err = net.ListenTCP(tt.listen, &net.TCPAddr{Port: 80})
			l.must(err)
			t.Cleanup(func() { l.listener.Close() })
			test(l)
		})
	}
}

func newTCPLab(t *testing.T) *tcpLab {
	l := &tcpLab{T: t, client: nstest.Enter(t)}
	l.server = nstest.Enter(t)
	l.must(netlink.LinkAdd(&netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(l.client),
	}))
	configure := func(suffixes ...string) {
		nstest.IP(t, "link set lo up")
		nstest.IP(t, "link set eth0 addrgenmode none up")
		for _, suffix := range suffixes {
			nstest.IP(t, "address add 10.0.0."+suffix+"/24 dev eth0")
			nstest.IP(t, "address add fd00::"+suffix+"/64 dev eth0 nodad")
			nstest.IP(t, "address add fe80::"+suffix+"/64 dev eth0 nodad")
		}
	}
	configure("1", "100")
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

// nft loads rules in the current namespace.
func (l *tcpLab) nft(rules string) {
	l.Helper()
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if output, err := cmd.CombinedOutput(); err != nil {
		l.Fatalf("nft: %v: %s", err, output)
	}
}

// connect opens a connection from the client, and returns both of its ends.
func (l *tcpLab) connect(ip netip.Addr) (dialed, accepted net.Conn) {
	l.Helper()
	l.onClient(func() {
		link, err := netlink.LinkByName("eth0")
		l.must(err)
		if ip.IsLinkLocalUnicast() {
			ip = ip.WithZone(strconv.Itoa(link.Attrs().Index)) // Go caches the names of another namespace.
		}
		dialer := net.Dialer{Timeout: 10 * time.Second, KeepAlive: -1}
		dialed, err = dialer.Dial("tcp", netip.AddrPortFrom(ip, 80).String())
		l.must(err)
	})
	accepted, err := l.listener.Accept()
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

func (l *tcpLab) expectAlive(what string, dialed, accepted net.Conn) {
	l.Helper()
	for _, ends := range [][2]net.Conn{{dialed, accepted}, {accepted, dialed}} {
		_, err := ends[0].Write([]byte{1})
		if err := errors.Join(err, l.read(ends[1])); err != nil {
			l.Errorf("%s has failed: %v", what, err)
		}
	}
}

func (l *tcpLab) find(limit int) List {
	lists, err := Find(l.Context(), []netip.Addr{l.virtual}, limit)
	l.must(err)
	return lists[l.virtual]
}

// forget closes the server's sockets without a word to the client, which leaves the host like a new holder.
func (l *tcpLab) forget() {
	l.nft("table inet mute { chain output { type filter hook output priority -400; meta l4proto tcp drop; }; }")
	_, err := Abort(l.Context(), []netip.Addr{l.virtual}, func(netip.Addr) bool { return true })
	l.must(err)
	l.nft("delete table inet mute")
}

func TestFindListsConnectionsOfTheAddress(t *testing.T) {
	forEachFamily(t, func(l *tcpLab) {
		dialed, _ := l.connect(l.virtual)
		l.connect(l.own)
		client := dialed.LocalAddr().(*net.TCPAddr).AddrPort()
		want := List{Local: l.virtual}
		want.Add(80, netip.AddrPortFrom(client.Addr().Unmap().WithZone(""), client.Port()))
		if got := l.find(10); !reflect.DeepEqual(got, want) {
			l.Errorf("Find() = %v, want %v", got, want)
		}
		l.connect(l.virtual)
		l.connect(l.virtual)
		if got := l.find(2).Len(); got != 2 {
			l.Errorf("with a limit of 2, Find returned %d connections", got)
		}
	})
}

func TestTickleResetsWaitingClients(t *testing.T) {
	const dropInvalid = `table inet firewall {
		chain input { type filter hook input priority 0; meta l4proto tcp ct state invalid drop; }
	}`
	const onlySYNIsNew = `table inet firewall {
		chain output { type filter hook output priority 0; meta l4proto tcp ct state invalid drop; }
	}`
	for name, rules := range map[string]struct{ client, newHolder string }{
		"directly":                      {},
		"through the client's firewall": {client: dropInvalid},
		"through the holder's firewall": {newHolder: onlySYNIsNew},
	} {
		t.Run(name, func(t *testing.T) {
			forEachFamily(t, func(l *tcpLab) {
				l.onClient(func() { l.nft(rules.client) })
				var waiting []net.Conn
				for range 50 { // A firewall passes a quarter of the bare ACKs by chance.
					dialed, _ := l.connect(l.virtual)
					waiting = append(waiting, dialed)
				}
				list := l.find(100)
				l.forget()
				l.nft(rules.newHolder)
				l.must(Tickle(l.Context(), "eth0", list))
				for i, conn := range waiting {
					if err := l.read(conn); !errors.Is(err, syscall.ECONNRESET) {
						l.Fatalf("client %d got %v, want a reset", i, err)
					}
				}
			})
		})
	}
}

// The client's socket has a route that leads to the previous holder.
func TestClientOnTheNewHolderIsReset(t *testing.T) {
	forEachFamily(t, func(l *tcpLab) {
		dialed, _ := l.connect(l.virtual)
		list := l.find(10)
		l.nft("table inet dead { chain input { type filter hook input priority 0; policy drop; }; }")
		l.onClient(func() {
			nstest.IP(l, "address add "+netip.PrefixFrom(l.virtual, l.virtual.BitLen()).String()+" dev eth0 nodad noprefixroute")
			_, err := ForgetStreams(l.Context(), map[netip.Addr]Stale{l.virtual: Untranslated})
			l.must(err)
			l.must(Tickle(l.Context(), "eth0", list))
		})
		if err := l.read(dialed); !errors.Is(err, syscall.ECONNRESET) {
			l.Errorf("the client got %v, want a reset", err)
		}
	})
}

// Right after an IPv6 address has been added, the host can send from it but cannot receive the reply to a neighbour
// solicitation. A tickle at that moment would cut the client off until the next solicitation.
func TestTickleWaitsUntilTheAddressReceives(t *testing.T) {
	l := newTCPLab(t)
	list := List{Local: netip.MustParseAddr("fd00::100")}
	list.Add(80, netip.MustParseAddrPort("[fd00::2]:40000"))
	link, err := netlink.LinkByName("eth0")
	l.must(err)
	l.must(awaitLocalRoute(t.Context(), list.Local, link.Attrs().Index))
	nstest.IP(t, "-6 route del table local fd00::100")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Tickle(ctx, "eth0", list); !errors.Is(err, context.Canceled) {
		t.Errorf("Tickle() = %v, want it to wait until it is canceled", err)
	}
	neighbours, err := netlink.NeighList(link.Attrs().Index, netlink.FAMILY_V6)
	l.must(err)
	for _, neighbour := range neighbours {
		if neighbour.State == netlink.NUD_INCOMPLETE {
			t.Errorf("the host cannot reach %s until it solicits it again", neighbour.IP)
		}
	}
}

// This is also what happens to a new connection that reuses the ports of a listed one.
func TestTickleLeavesLiveConnectionsAlone(t *testing.T) {
	forEachFamily(t, func(l *tcpLab) {
		dialed, accepted := l.connect(l.virtual)
		l.must(Tickle(l.Context(), "eth0", l.find(10)))
		l.expectAlive("the tickled connection", dialed, accepted)
	})
}

func TestAbortClosesOnlyConnectionsOfGoneAddresses(t *testing.T) {
	forEachFamily(t, func(l *tcpLab) {
		_, served := l.connect(l.virtual)
		dialed, accepted := l.connect(l.own)
		isGone := func(ip netip.Addr) bool { return ip == l.virtual }
		if count, err := Abort(l.Context(), []netip.Addr{l.virtual, l.own}, isGone); count != 1 || err != nil {
			l.Fatalf("Abort() = %d, %v; want 1", count, err)
		}
		if err := l.read(served); !errors.Is(err, syscall.ECONNABORTED) {
			l.Errorf("the server got %v, want an aborted connection", err)
		}
		l.expectAlive("the connection to the other address", dialed, accepted)
		l.connect(l.virtual) // The listener has survived.
	})
}
