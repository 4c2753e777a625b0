package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/vrrp"
)

const (
	floodDuration = 5 * time.Second
	// floodBurst is how many packets of one kind a flood sends per millisecond.
	floodBurst = 20
	// maxFloodGrowth is how much additional memory a flood may cause in the daemon.
	maxFloodGrowth = 64 << 20
	// maxFloodLog is how much the daemon may log during a flood, in bytes.
	maxFloodLog = 8 << 10
)

// The floods attack the group "target". The client watches the group "web" on the same holder, because anyone on the
// link can divert the traffic of an address by ARP.
var (
	target4 = netip.MustParseAddr("10.9.0.60")
	target6 = netip.MustParseAddr("fd09::60:1")
	routed4 = netip.MustParseAddr("10.9.0.61")
)

const floodedVRID = 51

// A host on the service network floods the raw sockets of a holder that needs every vote: those for address conflicts,
// probes, hellos and VRRP.
func TestLongFloodOnTheServiceNetwork(t *testing.T) {
	s := formCluster(t, 2)
	routed := harness.Group("routed", routed4.String())
	routed.VRRP = &state.VRRP{RouterID: floodedVRID, Version: 3, AdvertInt: 100 * time.Millisecond}
	s.apply(probed(web), probed(harness.Group("target", target4.String(), target6.String())), routed)
	holder := s.holder("web")
	s.move("target", holder)
	s.move("routed", holder)
	attacker, err := s.Lab.AddHost("attacker")
	s.Must(err)
	clusterID := s.status(holder).Cluster

	floods := []func(context.Context) error{
		floodFrames(conflictingARP),
		floodFrames(func(i int) ([]byte, error) {
			return broadcast(0x88b5, fmt.Appendf(nil, "vipd presence\n%s\nforged%d", clusterID, i))
		}),
		floodIP("ip6:ipv6-icmp", holder.Host.IPv6.Addr(), conflictingAdvertisement),
		floodIP("ip4:112", vrrp.Group4, func(i int) []byte { return hostileAdvert(attacker.IPv4.Addr(), i) }),
	}
	for i, flood := range floods {
		floods[i] = func(ctx context.Context) error { return attacker.Do(func() error { return flood(ctx) }) }
	}
	s.withstand(holder, "address conflict", floods...)
}

// A local user who may only read the status floods the API socket of a holder that needs every vote.
func TestFloodOnTheSocket(t *testing.T) {
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Config: "socket_mode: '0666'\n"}))
	s.awaitHealthy()
	s.apply(web)
	holder := s.holder("web")
	groups := func(n int) string { return `{"dry_run":true,"groups":[{}` + strings.Repeat(",{}", n) + "]}" }
	complete := func(verb, body string) string { return httpRequest(verb, len(body), body) }
	s.withstand(holder, "listener=socket",
		floodSocket(holder, complete("apply", groups(340_000))),
		floodSocket(holder, complete("apply", groups(16_000))),
		floodSocket(holder, complete("apply", groups(4000))),
		floodSocket(holder, httpRequest("events", 1<<20, strings.Repeat(" ", 1<<20-1))),
		floodSocket(holder, complete("status", "{}")),
		floodSocket(holder, complete("leave", "{}")),
		floodSocket(holder, ""),
	)
}

// withstand runs floods concurrently. It checks that the holder keeps serving the group web, that its memory and its log
// stay bounded, and that it logs wantLog.
func (s *scenario) withstand(holder *harness.Node, wantLog string, floods ...func(context.Context) error) {
	s.Helper()
	w := s.watch(web4)
	w.awaitHeld("web", holder, web4)
	const wholeLog = 1 << 30
	logBefore := holder.Log(wholeLog)
	before := s.usageOf(holder)
	start := time.Now()

	ctx, cancel := context.WithTimeout(s.Context(), floodDuration)
	defer cancel()
	var running sync.WaitGroup
	for _, flood := range floods {
		running.Go(func() {
			if err := flood(ctx); err != nil {
				s.Errorf("the flood failed: %v", err)
			}
		})
	}
	running.Wait()

	after := s.usageOf(holder)
	logged := strings.TrimPrefix(holder.Log(wholeLog), logBefore)
	s.Logf("the holder used %v of CPU time, grew from %d to %d MiB, and logged %d bytes",
		after.CPU-before.CPU, before.RSS>>20, after.RSS>>20, len(logged))
	w.awaitHeld("web", holder, web4)
	w.checkUninterrupted(web4, start)
	if after.RSS > before.RSS+maxFloodGrowth {
		s.Errorf("the holder grew by more than %d MiB", maxFloodGrowth>>20)
	}
	if len(logged) > maxFloodLog || !strings.Contains(logged, wantLog) {
		s.Errorf("want a short log that contains %q, got:\n%.2000s", wantLog, logged)
	}
}

// repeat calls send with increasing numbers, floodBurst times per millisecond, until ctx is done.
func repeat(ctx context.Context, send func(i int) error) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		if err := send(i); err != nil && !errors.Is(err, unix.ENOBUFS) {
			return err
		}
		if i%floodBurst == 0 {
			<-tick.C
		}
	}
	return nil
}

// floodFrames sends Ethernet frames from eth0 in the calling thread's network namespace.
func floodFrames(frame func(i int) ([]byte, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return repeat(ctx, func(i int) error {
			data, err := frame(i)
			if err != nil {
				return err
			}
			return unix.Sendto(fd, data, 0, &unix.SockaddrLinklayer{Ifindex: link.Index})
		})
	}
}

// floodIP sends raw IP packets with the hop limit of 255 that VRRP and neighbour discovery require.
func floodIP(network string, to netip.Addr, payload func(i int) []byte) func(context.Context) error {
	return func(ctx context.Context) error {
		dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
			level, option := unix.IPPROTO_IP, unix.IP_MULTICAST_TTL
			if to.Is6() {
				level, option = unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS
			}
			var err error
			controlErr := raw.Control(func(fd uintptr) {
				err = errors.Join(unix.BindToDevice(int(fd), "eth0"), unix.SetsockoptInt(int(fd), level, option, 255))
			})
			return errors.Join(controlErr, err)
		}}
		conn, err := dialer.DialContext(ctx, network, to.String())
		if err != nil {
			return err
		}
		defer conn.Close()
		return repeat(ctx, func(i int) error {
			_, err := conn.Write(payload(i))
			return err
		})
	}
}

// forgedMAC returns another MAC address for each number.
func forgedMAC(i int) net.HardwareAddr {
	return net.HardwareAddr{2, 0xff, 0, byte(i >> 16), byte(i >> 8), byte(i)}
}

func broadcast(kind ethernet.EtherType, payload []byte) ([]byte, error) {
	frame := ethernet.Frame{Destination: ethernet.Broadcast, Source: forgedMAC(0), EtherType: kind, Payload: payload}
	return frame.MarshalBinary()
}

// conflictingARP returns a gratuitous ARP request for target4.
func conflictingARP(i int) ([]byte, error) {
	packet, err := arp.NewPacket(arp.OperationRequest, forgedMAC(i), target4, ethernet.Broadcast, target4)
	if err != nil {
		return nil, err
	}
	payload, err := packet.MarshalBinary()
	if err != nil {
		return nil, err
	}
	return broadcast(ethernet.EtherTypeARP, payload)
}

// conflictingAdvertisement returns a neighbour advertisement for target6 (RFC 4861 section 4.4).
func conflictingAdvertisement(i int) []byte {
	header := []byte{136, 0, 0, 0, 0x20, 0, 0, 0}
	targetLinkAddress := []byte{2, 1}
	return slices.Concat(header, target6.AsSlice(), targetLinkAddress, forgedMAC(i))
}

// hostileAdvert alternates between an advert of low priority, to which a master responds with an advert and
// gratuitous ARP, and the advert of an unrelated router, which the daemon reports.
func hostileAdvert(from netip.Addr, i int) []byte {
	advert := vrrp.Advertisement{
		Version: vrrp.V3, VRID: floodedVRID, Priority: 1, Interval: 100 * time.Millisecond,
		Addresses: []netip.Addr{routed4},
	}
	if i%2 == 1 {
		advert.Addresses = []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}
	}
	return advert.Marshal(vrrp.Wire{Src: from, Dst: vrrp.Group4})
}

func httpRequest(verb string, length int, body string) string {
	return fmt.Sprintf("POST /v1/%s HTTP/1.1\r\nHost: vipd\r\nContent-Length: %d\r\n\r\n%s", verb, length, body)
}

// floodSocket sends a request on one new connection after another, as an unprivileged user. It leaves the connections
// open and reads no response.
func floodSocket(n *harness.Node, request string) func(context.Context) error {
	const unprivilegedUser, maxOpen = 54321, 100
	data := []byte(request)
	return func(ctx context.Context) error {
		// The raw system call changes the user of this thread only, which ends with its goroutine. The thread keeps
		// root's access to files, because the socket is in a private directory.
		runtime.LockOSThread()
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, 0, unprivilegedUser, 0); errno != 0 {
			return errno
		}
		if err := unix.Setfsuid(0); err != nil {
			return err
		}
		var open []net.Conn
		var writers sync.WaitGroup
		defer writers.Wait()
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			conn, err := net.Dial("unix", n.Socket)
			if err != nil {
				continue // The backlog is full.
			}
			writers.Go(func() { _, _ = conn.Write(data) }) // The daemon may close the connection.
			open = append(open, conn)
			if len(open) > maxOpen {
				open[0].Close()
				open = open[1:]
			}
		}
		for _, conn := range open {
			conn.Close()
		}
		return nil
	}
}
