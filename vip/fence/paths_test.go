package fence

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/e2e/need"
	"vipd/e2e/vm"
)

// servicePort is the port of the server in every path.
const servicePort = 5353

// ipVersion has the lab's addresses of one IP version. Its names appear in the paths as $NAME.
type ipVersion struct {
	name  string
	names *strings.Replacer
}

var ipVersions = []ipVersion{
	{"IPv4", strings.NewReplacer(
		"$IP", "ip", "$FLAG", "-4", "$ANY", "0.0.0.0/0",
		"$VIP:", "192.0.2.10:", "$VIP", "192.0.2.10", "$HOST", "192.0.2.1", "$PEER", "192.0.2.2",
		"$NEIGHBOUR", "192.0.2.3", "$FAR:", "198.51.100.2:", "$FAR", "198.51.100.2")},
	{"IPv6", strings.NewReplacer(
		"$IP", "ip6", "$FLAG", "-6", "$ANY", "::/0",
		"$VIP:", "[2001:db8::10]:", "$VIP", "2001:db8::10", "$HOST", "2001:db8::1", "$PEER", "2001:db8::2",
		"$NEIGHBOUR", "2001:db8::3", "$FAR:", "[2001:db8:1::2]:", "$FAR", "2001:db8:1::2")},
}

func (v ipVersion) addr(name string) netip.Addr { return netip.MustParseAddr(v.names.Replace(name)) }

// A path is one way in which datagrams travel between a client and a server with the help of the lab's host.
type path struct {
	name string
	// client and server are the addresses of the two sockets, and target is where the client sends to.
	client, server, target string
	// rules are nftables rules by chain, and commands run on the host.
	rules    map[string]string
	commands []string
}

// chains are the base chains that the rules of a path can use.
var chains = map[string]string{
	"raw":       "type filter hook prerouting priority raw",
	"dnat":      "type nat hook prerouting priority dstnat",
	"localdnat": "type nat hook output priority -100",
	"classify":  "type filter hook postrouting priority mangle",
	"snat":      "type nat hook postrouting priority srcnat",
	"audit":     "type filter hook postrouting priority 1000",
}

var servingPaths = []path{
	{name: "local socket", client: "$PEER", server: "$VIP", target: "$VIP"},
	{name: "local socket and local client", client: "$HOST", server: "$VIP", target: "$VIP"},
	{name: "transparent proxy", client: "$PEER", server: "$VIP", target: "$VIP",
		rules:    map[string]string{"raw": "$IP daddr $VIP meta mark set 1"},
		commands: []string{"ip $FLAG rule add fwmark 1 table 7", "ip $FLAG route add local $ANY dev lo table 7"}},
	{name: "DNAT to the host", client: "$PEER", server: "$HOST", target: "$VIP",
		rules: map[string]string{"dnat": "$IP daddr $VIP dnat to $HOST"}},
	{name: "DNAT to a backend", client: "$PEER", server: "$FAR", target: "$VIP",
		rules: map[string]string{"dnat": "$IP daddr $VIP dnat to $FAR"}},
	{name: "DNAT after classification", client: "$PEER", server: "$FAR", target: "$VIP",
		rules: map[string]string{"raw": "meta priority set 0x10010", "dnat": "$IP daddr $VIP dnat to $FAR"}},
	{name: "DNAT on one interface", client: "$PEER", server: "$NEIGHBOUR", target: "$VIP",
		rules: map[string]string{"dnat": "$IP daddr $VIP dnat to $NEIGHBOUR", "snat": "ct status dnat snat to $HOST"}},
	{name: "DNAT for a client on another interface", client: "$FAR", server: "$PEER", target: "$VIP",
		rules: map[string]string{"dnat": "$IP daddr $VIP dnat to $PEER"}},
	{name: "DNAT for a local client", client: "$HOST", server: "$FAR", target: "$VIP",
		rules: map[string]string{"localdnat": "$IP daddr $VIP dnat to $FAR"}},
	{name: "SNAT", client: "$FAR", server: "$PEER", target: "$PEER",
		rules: map[string]string{"snat": "$IP saddr $FAR udp dport 5353 snat to $VIP"}},
	{name: "SNAT for a local client", client: "$HOST", server: "$PEER", target: "$PEER",
		rules: map[string]string{"snat": "udp dport 5353 snat to $VIP"}},
}

// ipvsPaths need the virtual machine's kernel.
var ipvsPaths = []path{
	{name: "IPVS", client: "$PEER", server: "$FAR", target: "$VIP", commands: ipvsCommands},
	{name: "IPVS for a local client", client: "$HOST", server: "$FAR", target: "$VIP", commands: ipvsCommands},
}

var ipvsCommands = []string{"ipvsadm -A -u $VIP:5353 -s rr", "ipvsadm -a -u $VIP:5353 -r $FAR:5353 -m"}

// states are the ways in which a host that serves vips can continue.
var states = []struct {
	name   string
	serves bool
	enter  func(*testing.T, *lab, *Fence)
}{
	{"lease valid", true, func(t *testing.T, _ *lab, f *Fence) { check(t, f.Extend(after(waitTimeout))) }},
	{"lease expired", false, func(t *testing.T, _ *lab, f *Fence) { check(t, f.Shut()) }},
	{"address removed", false, func(t *testing.T, l *lab, f *Fence) {
		check(t, f.Block(vips))
		l.removeVIPs(t)
	}},
	{"daemon dead", false, func(t *testing.T, _ *lab, f *Fence) { abandon(t, f) }},
	{"daemon dead and address removed", false, func(t *testing.T, l *lab, f *Fence) {
		abandon(t, f)
		l.removeVIPs(t)
	}},
	{"daemon stopped cleanly", false, func(t *testing.T, l *lab, f *Fence) {
		l.removeVIPs(t)
		check(t, f.Close())
	}},
}

// abandon leaves a fence to the kernel, and returns when its lease is over.
func abandon(t *testing.T, f *Fence) {
	end := after(50 * time.Millisecond)
	switch err := f.Extend(end); {
	case errors.Is(err, ErrStalled), errors.Is(err, ErrShut):
		check(t, f.Shut()) // this machine is too slow for that deadline
	default:
		check(t, err)
	}
	f.Detach()
	awaitTick(t, end)
}

func (l *lab) removeVIPs(t *testing.T) {
	l.ip(t, "address delete 192.0.2.10/32 dev eth0")
	l.ip(t, "address delete 2001:db8::10/128 dev eth0")
}

// pathsToVary returns the paths for tests that vary something else. The virtual machine is too slow to repeat all that have run on
// the host, so it takes one of those and the ones that need its kernel.
func pathsToVary() []path {
	if vm.Inside() {
		return slices.Concat(servingPaths[:1], ipvsPaths)
	}
	return servingPaths
}

// A host without a lease serves nothing on a virtual IP, in either direction and on any path.
func TestEveryPathInEveryState(t *testing.T) {
	paths := servingPaths
	if vm.Inside() {
		paths = append(paths, ipvsPaths...)
	}
	eachPath(t, paths, func(t *testing.T, r *route) {
		for _, state := range states {
			r.ip(t, "address replace 192.0.2.10/32 dev eth0")
			r.ip(t, "address replace 2001:db8::10/128 dev eth0 nodad")
			awaitReachable(t, vipV6.AsSlice())
			f := r.openHolding(t, Options{})
			established := r.connect()

			state.enter(t, r.lab, f)
			for what, arrived := range map[string]bool{
				"request on an established connection": established.request(),
				"reply on an established connection":   established.reply(),
				"request on a new connection":          r.newConnection().request(),
			} {
				if arrived != state.serves {
					t.Errorf("%s: %s arrived = %t, want %t", state.name, what, arrived, state.serves)
				}
			}
		}
	})
}

// transitPaths lead to and from a virtual IP that the peer holds.
var transitPaths = []path{
	{name: "router", client: "$FAR", server: "$VIP", target: "$VIP"},
	{name: "router with the virtual IP as the client", client: "$VIP", server: "$FAR", target: "$FAR"},
	{name: "container host", client: "$FAR", server: "$VIP", target: "$VIP",
		rules: map[string]string{"snat": "$IP saddr $FAR snat to $HOST"}},
	{name: "published port", client: "$VIP", server: "$FAR", target: "$HOST",
		rules: map[string]string{"dnat": "$IP daddr $HOST udp dport 5353 dnat to $FAR"}},
	{name: "local client", client: "$HOST", server: "$VIP", target: "$VIP"},
	{name: "traffic shaper", client: "$FAR", server: "$VIP", target: "$VIP", rules: map[string]string{
		"classify": "meta priority set 0x01009999",
		"audit":    "meta priority != 0x01009999 drop",
	}},
	{name: "unclassified", client: "$FAR", server: "$VIP", target: "$VIP",
		rules: map[string]string{"audit": "meta l4proto udp meta priority != none drop"}},
}

// A host forwards the traffic of another node's virtual IP unchanged, even if its own daemon is dead or stopped.
func TestTransitPasses(t *testing.T) {
	eachPath(t, transitPaths, func(t *testing.T, r *route) {
		r.removeVIPs(t)
		r.address(t, r.peer, "eth0", "192.0.2.10/32", "2001:db8::10/128")
		r.holder = r.peer
		f := r.openHolding(t, Options{})
		abandon(t, f)
		r.connect()
		check(t, f.Close())
		r.connect()

		if r.rules == nil {
			tracked, _ := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count") // The module may not be loaded.
			if count := strings.TrimSpace(string(tracked)); count != "" && count != "0" {
				t.Errorf("the fence has enabled conntrack, which tracks %s connections", count)
			}
		}
	})
}

// Traffic between two hosts on one link may pass through a third, as a router or as a bridge.
func TestTransitOnOneInterfacePasses(t *testing.T) {
	onePort := path{name: "router", client: "$FAR", server: "$VIP", target: "$VIP"}
	eachPath(t, []path{onePort}, func(t *testing.T, r *route) {
		r.removeVIPs(t)
		r.address(t, r.peer, "eth0", "192.0.2.10/32", "2001:db8::10/128")
		r.holder = r.peer
		for _, command := range []string{
			"link add br0 address " + r.hostMAC.String() + " type bridge mcast_snooping 0",
			"address flush dev eth0", "address flush dev eth1",
			"link set eth0 master br0", "link set eth1 master br0", "link set br0 up",
		} {
			r.ip(t, command)
		}
		r.address(t, r.host, "br0", "192.0.2.1/24", "2001:db8::1/64", "198.51.100.1/24", "2001:db8:1::1/64", "fe80::1/64")
		r.create(t, Options{Guard: vips}).Detach()
		r.connect()
	})
}

// A route is a path that has been set up in a lab.
type route struct {
	*lab
	path
	t       *testing.T
	version ipVersion
	holder  netns.NsHandle // has the virtual IPs
	service *net.UDPConn
}

// eachPath runs a subtest in a new lab for each path and IP version.
func eachPath(t *testing.T, paths []path, test func(*testing.T, *route)) {
	need.Tools(t, "ip", "nft")
	for _, p := range paths {
		for _, version := range ipVersions {
			t.Run(p.name+"/"+version.name, func(t *testing.T) {
				l := newLab(t)
				l.address(t, l.peer, "eth0", "192.0.2.3/24", "2001:db8::3/64")
				for chain, rule := range p.rules {
					table := fmt.Sprintf("table $IP site { chain %s_rules { %s; %s; }; }", chain, chains[chain], rule)
					nft(t, l.host, version.names.Replace(table))
				}
				for _, command := range p.commands {
					words := strings.Fields(version.names.Replace(command))
					check(t, run(words[0], words[1:]...))
				}
				test(t, &route{lab: l, path: p, t: t, version: version, holder: l.host})
			})
		}
	}
}

// machineOf returns the namespace that has an address of the path, and that machine's own address.
func (r *route) machineOf(name string) (netns.NsHandle, string) {
	switch {
	case name == "$FAR":
		return r.far, "$FAR"
	case name == "$HOST", name == "$VIP" && r.holder == r.host:
		return r.host, "$HOST"
	}
	return r.peer, "$PEER"
}

// bind opens a socket with IP_TRANSPARENT, which can send from its address even after that has been removed.
func (r *route) bind(name string, port uint16) (conn *net.UDPConn) {
	r.t.Helper()
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1) })
	}}
	ns, _ := r.machineOf(name)
	in(r.t, ns, func() error {
		c, err := config.ListenPacket(r.t.Context(), "udp", netip.AddrPortFrom(r.version.addr(name), port).String())
		conn, _ = c.(*net.UDPConn)
		return err
	})
	r.t.Cleanup(func() { conn.Close() })
	return conn
}

// deliver sends a datagram between the machines of two addresses, and returns its source if it has arrived at receiver.
// It does not wait in vain: a second datagram follows between the machines' own addresses, and cannot overtake the first.
func (r *route) deliver(from, to string, send func(), receiver *net.UDPConn) (source netip.AddrPort) {
	r.t.Helper()
	_, from = r.machineOf(from)
	_, to = r.machineOf(to)
	markerSender := r.bind(from, 0)
	markerReceiver := r.bind(to, 0)
	send()
	_, err := markerSender.WriteTo([]byte("x"), markerReceiver.LocalAddr())
	check(r.t, err)
	check(r.t, markerReceiver.SetReadDeadline(time.Now().Add(waitTimeout)))
	_, err = markerReceiver.Read(make([]byte, 1))
	check(r.t, err)

	raw, err := receiver.SyscallConn()
	check(r.t, err)
	var queued int
	check(r.t, raw.Control(func(fd uintptr) { queued, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }))
	if queued > 0 {
		_, source, err = receiver.ReadFromUDPAddrPort(make([]byte, 1))
		check(r.t, err)
	}
	return source
}

// A connection is a pair of ports that NAT remembers.
type connection struct {
	*route
	socket *net.UDPConn
	seenAs netip.AddrPort // the client's address according to the server
}

func (r *route) newConnection() *connection {
	if r.service == nil {
		r.service = r.bind(r.server, servicePort)
	}
	return &connection{route: r, socket: r.bind(r.client, 0)}
}

// connect returns a connection that has carried a datagram in each direction.
func (r *route) connect() *connection {
	r.t.Helper()
	r.awaitNeighbours()
	c := r.newConnection()
	if !c.request() {
		r.t.Fatal("the first request did not arrive")
	}
	if !c.reply() {
		r.t.Fatal("the first reply did not arrive")
	}
	return c
}

// awaitNeighbours fills the neighbour tables, so that no later datagram waits there while its marker passes.
func (r *route) awaitNeighbours() {
	r.t.Helper()
	for _, name := range []string{r.client, r.server} {
		sender := r.bind("$HOST", 0)
		receiver := r.bind(name, 0)
		_, err := sender.WriteTo([]byte("x"), receiver.LocalAddr())
		check(r.t, err)
		check(r.t, receiver.SetReadDeadline(time.Now().Add(waitTimeout)))
		_, err = receiver.Read(make([]byte, 1))
		check(r.t, err)
	}
}

// request reports whether a datagram from the client reaches the server.
func (c *connection) request() bool {
	target := netip.AddrPortFrom(c.version.addr(c.target), servicePort)
	send := func() { c.socket.WriteToUDPAddrPort([]byte("x"), target) } // An error means that it does not arrive.
	source := c.deliver(c.client, c.server, send, c.service)
	if source.IsValid() {
		c.seenAs = source
	}
	return source.IsValid()
}

// reply reports whether a datagram from the server reaches the client.
func (c *connection) reply() bool {
	send := func() { c.service.WriteToUDPAddrPort([]byte("x"), c.seenAs) }
	return c.deliver(c.server, c.client, send, c.socket).IsValid()
}
