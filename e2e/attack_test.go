package e2e

import (
	"context"
	"crypto/ed25519"
	cryptorand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// The default ports in the node file.
const (
	gossipPort  = 7956
	clusterPort = 7957
	httpPort    = 7948
)

const (
	attackDuration = 4 * time.Second
	// maxGrowth is how much additional memory an attack may cause in a daemon.
	maxGrowth = 64 << 20
)

// attack is a host on the network that does not know the cluster's secret.
type attack struct {
	*scenario
	from     *lab.Host
	captured [][]byte // datagrams that nodes sent to one another
	until    time.Time
}

// A host without the secret sends hostile traffic to every network listener of a cluster of two, in which the holder
// needs every vote. Clients see no downtime, no node loses its lease, and memory stays bounded.
func TestAttackerOnTheNetwork(t *testing.T) {
	t.Parallel()
	config := fmt.Sprintf("http: {listen: '0.0.0.0:%d'}\n", httpPort)
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 2, Config: config}))
	s.awaitHealthy()
	s.apply(web)
	attacker, err := s.Lab.AddHost("attacker")
	s.Must(err)
	a := &attack{scenario: s, from: attacker, captured: capture(s, s.Nodes[0])}
	n := s.holder("web")
	lost := s.nodeFailures()
	generation := s.generation("web")
	var before []lab.Usage
	for _, n := range s.Nodes {
		before = append(before, s.usageOf(n))
	}
	w := s.watch(web4, web6)
	w.awaitHeld("web", n, web4, web6)
	at := time.Now()
	a.until = at.Add(attackDuration)
	w.step("the attacker sends noise, replays %d datagrams, and opens hundreds of connections", len(a.captured))
	a.launch(a.noise, a.replay, a.junkConnections, a.largeStreams, a.longChains)
	w.step("the attack ends")
	w.awaitHeld("web", n, web4, web6)
	w.checkUninterrupted(web4, at)
	if got := s.nodeFailures(); got != lost {
		t.Errorf("%d nodes were declared failed", got-lost)
	}
	if got := s.generation("web"); got != generation {
		t.Errorf("web moved: generation changed from %d to %d", generation, got)
	}
	for i, n := range s.Nodes {
		after := s.usageOf(n)
		t.Logf("%s used %v of CPU time, and grew from %d to %d MiB",
			n, after.CPU-before[i].CPU, before[i].RSS>>20, after.RSS>>20)
		if after.RSS > before[i].RSS+maxGrowth {
			t.Errorf("%s grew by more than %d MiB", n, maxGrowth>>20)
		}
	}
	s.move("web", s.Except(n)[0])
}

// nodeFailures returns how often a node has been declared failed since the cluster was created.
func (s *scenario) nodeFailures() (n int) {
	s.Helper()
	for _, e := range s.history(s.leader()) {
		if e.Kind == state.EventLost {
			n++
		}
	}
	return n
}

func (s *scenario) usageOf(n *harness.Node) lab.Usage {
	s.Helper()
	u, err := lab.UsageOf(n.Process().Pid)
	s.Must(err)
	return u
}

// capture records a few seconds' worth of the datagrams sent to a node's gossip port.
func capture(s *scenario, n *harness.Node) (datagrams [][]byte) {
	s.Helper()
	s.Must(n.Host.Do(func() error {
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP)) // network byte order
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, int(protocol))
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}); err != nil {
			return err
		}
		packet := make([]byte, 1<<16)
		for len(datagrams) < 20 {
			size, _, err := unix.Recvfrom(fd, packet, 0)
			if errors.Is(err, unix.EINTR) {
				continue
			} else if err != nil {
				return err
			}
			header := int(packet[0]&15) * 4
			if packet[9] == unix.IPPROTO_UDP && size > header+8 && binary.BigEndian.Uint16(packet[header+2:]) == gossipPort {
				datagrams = append(datagrams, append([]byte(nil), packet[header+8:size]...))
			}
		}
		return nil
	}))
	return datagrams
}

// launch runs several attacks at once, each on a separate thread in the attacker's namespace.
func (a *attack) launch(attacks ...func(context.Context) error) {
	a.Helper()
	ctx, cancel := context.WithDeadline(a.Context(), a.until)
	defer cancel()
	var wg sync.WaitGroup
	for _, run := range attacks {
		wg.Go(func() {
			if err := a.from.Do(func() error { return run(ctx) }); err != nil && ctx.Err() == nil {
				a.Errorf("attack failed to run: %v", err)
			}
		})
	}
	wg.Wait()
}

func (a *attack) targets(port uint16) (targets []netip.AddrPort) {
	for _, n := range a.Nodes {
		targets = append(targets, netip.AddrPortFrom(n.Host.IPv4.Addr(), port))
	}
	return targets
}

// send sends datagrams to all nodes in turn, several thousand per second, until the attack ends.
func (a *attack) send(ctx context.Context, next func() []byte) error {
	conn, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	targets := a.targets(gossipPort)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		for range 10 {
			for _, to := range targets {
				_, _ = conn.WriteToUDPAddrPort(next(), to) // Keep going if the send buffer is full.
			}
		}
		<-tick.C
	}
	return nil
}

// noise sends random datagrams, some of which start with a valid prefix.
func (a *attack) noise(ctx context.Context) error {
	random := rand.New(rand.NewPCG(1, 2))
	prefixes := [][]byte{nil, {'v'}, {244}, append([]byte{244, 21}, "vipd 0123456789abcdef"...)}
	return a.send(ctx, func() []byte {
		packet := append([]byte(nil), prefixes[random.IntN(len(prefixes))]...)
		for range random.IntN(40) {
			packet = binary.BigEndian.AppendUint64(packet, random.Uint64())
		}
		return packet[:random.IntN(len(packet)+1)]
	})
}

// replay sends recorded packets to all nodes: complete, truncated, or with one bit changed.
func (a *attack) replay(ctx context.Context) error {
	random := rand.New(rand.NewPCG(3, 4))
	return a.send(ctx, func() []byte {
		packet := append([]byte(nil), a.captured[random.IntN(len(a.captured))]...)
		switch random.IntN(4) {
		case 0:
			packet = packet[:random.IntN(len(packet))]
		case 1:
			packet[random.IntN(len(packet))] ^= 1 << random.IntN(8)
		}
		return packet
	})
}

// junkConnections opens connections that send nothing, or random data byte by byte.
func (a *attack) junkConnections(ctx context.Context) error {
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	garbage := make([]byte, 70_000) // larger than any TLS record or handshake
	payloads := [][]byte{nil, []byte("GET / HTTP/1.1\r\n"), {0x16, 3, 1, 0xff, 0xff, 1, 0xff, 0xff, 0xff}, garbage}
	for i := 0; ctx.Err() == nil; i++ {
		for _, port := range []uint16{clusterPort, gossipPort, httpPort} {
			for _, to := range a.targets(port) {
				c, err := net.DialTimeout("tcp", to.String(), time.Second)
				if err != nil {
					continue // The listen backlog is full.
				}
				_ = c.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
				_, _ = c.Write(payloads[i%len(payloads)])
				open = append(open, c)
			}
		}
		if len(open) > 900 {
			for _, c := range open[:300] {
				c.Close()
			}
			open = open[300:]
		}
	}
	return nil
}

// longChains presents a thousand certificates in each TLS handshake.
func (a *attack) longChains(ctx context.Context) error {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	template := &x509.Certificate{Subject: pkix.Name{Organization: []string{"x"}, CommonName: "x"}}
	der, err := x509.CreateCertificate(cryptorand.Reader, template, template, public, private)
	if err != nil {
		return err
	}
	config := &tls.Config{
		InsecureSkipVerify: true,
		NextProtos:         []string{trust.CallProtocol},
		Certificates:       []tls.Certificate{{Certificate: slices.Repeat([][]byte{der}, 1000), PrivateKey: private}},
	}
	for ctx.Err() == nil {
		for _, to := range a.targets(clusterPort) {
			if conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", to.String(), config); err == nil {
				conn.Close()
			}
		}
	}
	return nil
}

// largeStreams sends as much data as memberlist accepts, with the cluster's own label.
func (a *attack) largeStreams(ctx context.Context) error {
	head := append([]byte{244, 21}, "vipd "+a.status(a.Nodes[0]).Cluster...)
	head = append(head, 10)                              // memberlist's type for an encrypted message
	head = binary.BigEndian.AppendUint32(head, 1000<<10) // just below the limit
	head[1] = byte(len(head) - 7)
	block := make([]byte, 1<<16)
	for ctx.Err() == nil {
		for _, to := range a.targets(gossipPort) {
			c, err := net.DialTimeout("tcp", to.String(), time.Second)
			if err != nil {
				continue
			}
			_ = c.SetDeadline(time.Now().Add(500 * time.Millisecond))
			_, err = c.Write(head)
			for range 40 {
				if err == nil {
					_, err = c.Write(block)
				}
			}
			_, _ = io.Copy(io.Discard, io.LimitReader(c, 1<<16))
			c.Close()
		}
	}
	return nil
}
