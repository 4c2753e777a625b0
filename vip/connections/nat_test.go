package connections

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"vipd/e2e/poll"
	"vipd/vip/internal/nstest"
)

// natLab is a tcpLab whose host routes to a backend in a third namespace. Its rules name the addresses as $VIP and $BACKEND.
type natLab struct {
	*tcpLab
	backend netns.NsHandle
	names   *strings.Replacer
}

func forEachIPVersion(t *testing.T, test func(*natLab)) {
	for _, tt := range []struct{ keyword, virtual, backend string }{{"ip", "10.0.0.100", "10.0.1.2"}, {"ip6", "fd00::100", "fd01::2"}} {
		t.Run(tt.keyword, func(t *testing.T) {
			l := &natLab{backend: nstest.Enter(t), tcpLab: newTCPLab(t)}
			l.virtual = netip.MustParseAddr(tt.virtual)
			l.names = strings.NewReplacer("$IP", tt.keyword, "$VIP", tt.virtual, "$BACKEND", tt.backend)
			l.connectBackend()
			test(l)
		})
	}
}

func (l *natLab) connectBackend() {
	l.must(netlink.LinkAdd(&netlink.Veth{Name: "pod", PeerName: "pod", PeerNamespace: netlink.NsFd(l.backend)}))
	configure := func(suffix string) {
		nstest.IP(l, "link set pod addrgenmode none up")
		nstest.IP(l, "address add 10.0.1."+suffix+"/24 dev pod")
		nstest.IP(l, "address add fd01::"+suffix+"/64 dev pod nodad")
		nstest.IP(l, "address add fe80::"+suffix+"/64 dev pod nodad")
	}
	configure("1")
	l.onBackend(func() {
		configure("2")
		nstest.AwaitCarrier(l, "pod")
		nstest.IP(l, "route add default via 10.0.1.1")
		nstest.IP(l, "route add default via fd01::1")
	})
	nstest.AwaitCarrier(l, "pod")
	l.sysctl("ipv4/ip_forward", "1")
	l.sysctl("ipv6/conf/all/forwarding", "1")
}

func (l *natLab) onBackend(do func()) {
	l.must(netns.Set(l.backend))
	defer func() { l.must(netns.Set(l.server)) }()
	do()
}

func (l *natLab) sysctl(name, value string) {
	l.must(os.WriteFile("/proc/sys/net/"+name, []byte(value), 0))
}

// addRule adds a base chain with one rule.
func (l *natLab) addRule(kind, hook, rule string) {
	priority := map[string]string{"nat": "-100", "filter": "0"}[kind]
	l.nft(l.names.Replace("table $IP site { chain " + kind + hook + " { type " + kind + " hook " + hook + " priority " + priority + "; " + rule + "; }; }"))
}

func (l *natLab) listen(port int) {
	var err error
	l.listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: port})
	l.must(err)
	l.Cleanup(func() { l.listener.Close() })
}

// forgetFlows leaves the host's conntrack like that of a new holder, which tracks only its own connections.
func (l *natLab) forgetFlows() {
	if !usesConntrack() {
		return
	}
	l.must(netlink.ConntrackTableFlush(netlink.ConntrackTable))
	l.sendFromClient(netip.AddrPortFrom(l.virtual, 9), "")
	poll.Until(l, "the datagram has arrived", usesConntrack)
}

func (l *natLab) sendFromClient(to netip.AddrPort, text string) (conn *net.UDPConn) {
	l.onClient(func() {
		var err error
		conn, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
		l.must(err)
	})
	l.Cleanup(func() { conn.Close() })
	_, err := conn.Write([]byte(text))
	l.must(err)
	return conn
}

// tickleTwice sends the first two rounds. It returns whether the first was enough for all of the clients.
func (l *natLab) tickleTwice(list List, clients ...net.Conn) (wasFirstEnough bool) {
	l.must(Tickle(l.Context(), "eth0", list))
	deadline := time.Now().Add(600 * time.Millisecond)
	waiting := slices.DeleteFunc(slices.Clone(clients), func(conn net.Conn) bool {
		l.must(conn.SetReadDeadline(deadline))
		_, err := conn.Read(make([]byte, 1))
		return errors.Is(err, syscall.ECONNRESET)
	})
	list.Translated = 0
	l.must(Tickle(l.Context(), "eth0", list))
	for _, conn := range waiting {
		if err := l.read(conn); !errors.Is(err, syscall.ECONNRESET) {
			l.Fatalf("a client got %v, want a reset", err)
		}
	}
	return len(waiting) == 0
}

// kill closes a socket without a word to its peer.
func (l *natLab) kill(conn net.Conn) {
	const tcpRepair = 19
	local := conn.LocalAddr().(*net.TCPAddr).AddrPort()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	l.must(err)
	l.must(raw.Control(func(fd uintptr) { l.must(syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpRepair, 1)) }))
	l.must(conn.Close())
	// A process that another test is starting can keep the socket open for a moment.
	poll.Until(l, "the socket is closed", func() bool {
		isOpen := false
		find := func() {
			l.must(eachSocket(l.Context(), []netip.Addr{local.Addr().Unmap()}, func(socket) { isOpen = true }))
		}
		find()
		l.onBackend(find)
		return !isOpen
	})
}

var (
	toBackend = func(l *natLab) {
		l.addRule("nat", "prerouting", "$IP daddr $VIP tcp dport 80 dnat to $BACKEND")
		l.onBackend(func() { l.listen(80) })
	}
	services = map[string]func(*natLab){
		"socket":    func(l *natLab) { l.listen(80) },
		"container": toBackend,
		"REDIRECT": func(l *natLab) {
			l.addRule("nat", "prerouting", "tcp dport 80 redirect to :8080")
			l.listen(8080)
		},
		"DNAT to another port": func(l *natLab) {
			l.addRule("nat", "prerouting", "tcp dport 80 dnat to :8080")
			l.listen(8080)
		},
	}
	firewalls = map[string]func(*natLab){
		"no firewall": func(*natLab) {},
		"output policy": func(l *natLab) {
			l.addRule("filter", "output", "meta l4proto tcp ct state != established drop")
		},
		"strict conntrack": func(l *natLab) {
			l.addRule("filter", "prerouting", "meta l4proto tcp ct state invalid drop")
			l.sysctl("netfilter/nf_conntrack_tcp_loose", "0")
		},
		"conntrack zone": func(l *natLab) {
			l.nft(`table inet zones {
				chain in { type filter hook prerouting priority raw; ct zone set 5; }
				chain out { type filter hook output priority raw; ct zone set 5; }
			}`)
			l.addRule("filter", "output", "meta l4proto tcp ct state != established drop")
		},
	}
)

func TestClientsAreResetBehindNATAndFirewalls(t *testing.T) {
	for service, serve := range services {
		for firewall, protect := range firewalls {
			t.Run(service+"/"+firewall, func(t *testing.T) {
				t.Parallel()
				forEachIPVersion(t, func(l *natLab) {
					serve(l)
					protect(l)
					dialed, accepted := l.connect(l.virtual)
					list := l.find(10)
					l.kill(accepted)
					l.forgetFlows()
					wasFirstEnough := l.tickleTwice(list, dialed)
					if !wasFirstEnough && (service == "socket" || firewall == "no firewall") {
						l.Error("the client had to wait for the second round")
					}
				})
			})
		}
	}
}

// The backend is another machine, which the new holder reaches too.
func TestConnectionsToALiveBackendSurvive(t *testing.T) {
	for name, hasEntries := range map[string]bool{"with conntrackd": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			forEachIPVersion(t, func(l *natLab) {
				toBackend(l)
				dialed, accepted := l.connect(l.virtual)
				list := l.find(10)
				if !hasEntries {
					l.forgetFlows()
				}
				l.must(Tickle(l.Context(), "eth0", list))
				time.Sleep(600 * time.Millisecond)
				list.Translated = 0
				l.must(Tickle(l.Context(), "eth0", list))
				l.expectAlive("the connection", dialed, accepted)
			})
		})
	}
}

func TestSplitKeepsTheTranslatedConnections(t *testing.T) {
	list := List{Local: netip.MustParseAddr("10.0.0.100"), Translated: 4}
	for port := range uint16(7) {
		list.Add(port, netip.MustParseAddrPort("10.0.0.2:1"))
	}
	var got []int
	for _, part := range list.Split(2) {
		got = append(got, part.Translated)
	}
	if diff := cmp.Diff([]int{0, 1, 2, 1}, got); diff != "" {
		t.Errorf("the translated connections of each part (-want +got):\n%s", diff)
	}
}

func TestForgetStreamsDeletesOnlyStaleEntries(t *testing.T) {
	const unanswered, answered, translated = 1, 2, 3 // the ports
	for stale, want := range map[Stale][]uint16{AllStreams: nil, Untranslated: {translated}, Unanswered: {answered, translated}} {
		forEachIPVersion(t, func(l *natLab) {
			l.addRule("nat", "prerouting", "udp dport 3 dnat to $BACKEND")
			server, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.virtual, answered)))
			l.must(err)
			defer server.Close()
			l.listen(80)
			l.connect(l.virtual) // This also fills the neighbour tables, so that the datagrams arrive at once.
			other := netip.MustParseAddr(map[bool]string{true: "10.0.0.1", false: "fd00::1"}[l.virtual.Is4()])
			l.connect(other)
			for _, port := range []uint16{unanswered, answered, translated} {
				l.sendFromClient(netip.AddrPortFrom(l.virtual, port), "?")
			}
			l.sendFromClient(netip.AddrPortFrom(other, unanswered), "?")
			_, client, err := server.ReadFrom(make([]byte, 1))
			l.must(err)
			_, err = server.WriteTo([]byte("!"), client)
			l.must(err)

			count, err := ForgetStreams(l.Context(), map[netip.Addr]Stale{l.virtual: stale})
			l.must(err)
			ports := func(protocol uint8, ip netip.Addr) (all []uint16) {
				l.must(eachFlow(l.Context(), protocol, []netip.Addr{ip}, 0, func(f flow) { all = append(all, f.server.Port()) }))
				slices.Sort(all)
				return all
			}
			if got := ports(syscall.IPPROTO_UDP, l.virtual); !slices.Equal(got, want) || count != 3-len(want) {
				l.Errorf("%v: %d entries were deleted, and those to the ports %v are left; want %v", stale, count, got, want)
			}
			if len(ports(syscall.IPPROTO_TCP, l.virtual)) != 1 || len(ports(syscall.IPPROTO_UDP, other)) != 1 {
				l.Errorf("%v: the entry of another protocol or address is gone", stale)
			}
		})
	}
}

func TestConntrackStaysOff(t *testing.T) {
	forEachIPVersion(t, func(l *natLab) {
		l.listen(80)
		l.connect(l.virtual)
		l.must(Tickle(l.Context(), "eth0", l.find(10)))
		_, err := ForgetStreams(l.Context(), map[netip.Addr]Stale{l.virtual: AllStreams})
		l.must(err)
		l.connect(l.virtual)
		if usesConntrack() {
			l.Error("the host tracks connections")
		}
	})
}
