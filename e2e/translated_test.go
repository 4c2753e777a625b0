package e2e

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// publishedPorts translates two ports of every local address, as a container engine does, behind a strict firewall.
const publishedPorts = `table ip engine {
	chain published { udp dport 514 redirect to :5514; tcp dport 5432 redirect to :6432; }
	chain prerouting { type nat hook prerouting priority -100; fib daddr type local jump published; }
	chain output { type nat hook output priority -100; fib daddr type local jump published; }
	chain firewall { type filter hook output priority 0; tcp sport 5432 ct state != established drop; }
}`

// The hosts send their own logs to the VIP, from a fixed port.
func TestClientsOfPublishedPortsFollowTheAddress(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3}))
	s.awaitHealthy()
	first, second := s.Nodes[0], s.Nodes[1]
	collectors := map[*harness.Node]net.PacketConn{}
	for _, n := range []*harness.Node{first, second} {
		collectors[n] = s.publishPorts(n.Host)
	}
	g := harness.Group("web", web4.String()+"/24")
	g.Priorities = map[string]int{first.Name: 150, second.Name: 120}
	s.apply(g)
	w := s.watch(web4)
	w.awaitHeld("web", first, web4)
	s.streamName(first.Host)
	s.streamName(second.Host)
	s.expectStreams(collectors[first], first.Name, second.Name)

	w.step("web moves to %s", second)
	waiting := s.waitingClient(s.Lab.Client, web4)
	var inside net.Conn
	s.Must(first.Host.Do(func() (err error) {
		dialer := net.Dialer{KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: first.Host.IPv4.Addr().AsSlice()}}
		inside, err = dialer.DialContext(s.Wait(), "tcp", netip.AddrPortFrom(web4, databasePort).String())
		return err
	}))
	defer inside.Close()
	s.move("web", second)
	s.expectRead("a client on the old holder", inside, 2*time.Second, syscall.ECONNRESET)
	s.expectRead("after a move, a client", waiting, 2*time.Second, syscall.ECONNRESET)
	s.expectStreams(collectors[second], first.Name, second.Name)

	w.step("the daemon on %s stops", second)
	s.Must(second.Terminate(s.Wait()))
	w.awaitHeld("web", first, web4)
	s.expectStreams(collectors[first], first.Name, second.Name)
}

// publishPorts starts a host's services, and returns the one for UDP.
func (s *scenario) publishPorts(h *lab.Host) (collector net.PacketConn) {
	nft := h.Command(s.Wait(), "nft", "-f", "-")
	nft.Stdin = strings.NewReader(publishedPorts)
	s.Must(nft.Run())
	var listener net.Listener
	s.Must(h.Do(func() (err error) {
		if listener, err = net.Listen("tcp", ":6432"); err == nil {
			collector, err = net.ListenPacket("udp", ":5514")
		}
		return err
	}))
	s.Cleanup(func() {
		listener.Close()
		collector.Close()
	})
	return collector
}

// streamName keeps sending the host's name to the VIP.
func (s *scenario) streamName(h *lab.Host) {
	var conn net.Conn
	s.Must(h.Do(func() (err error) {
		own := &net.UDPAddr{IP: h.IPv4.Addr().AsSlice()}
		conn, err = net.DialUDP("udp", own, net.UDPAddrFromAddrPort(netip.AddrPortFrom(web4, 514)))
		return err
	}))
	go func(ctx context.Context) {
		defer conn.Close()
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			_, _ = conn.Write([]byte(h.Name)) // A stream does not care about losses.
		}
	}(s.Context())
}

// expectStreams discards what a collector has got so far, and waits for a datagram from each host.
func (s *scenario) expectStreams(collector net.PacketConn, names ...string) {
	s.Helper()
	buffer := make([]byte, 64)
	read := func(timeout time.Duration) (string, error) {
		s.Must(collector.SetReadDeadline(time.Now().Add(timeout)))
		n, _, err := collector.ReadFrom(buffer)
		return string(buffer[:n]), err
	}
	for err := error(nil); err == nil; {
		_, err = read(time.Millisecond)
	}
	for _, name := range names {
		deadline := time.Now().Add(2 * time.Second)
		for got := ""; got != name; {
			var err error
			if got, err = read(time.Until(deadline)); err != nil {
				s.Fatalf("the stream of %s does not arrive: %v", name, err)
			}
		}
	}
}
