package mesh

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// acceptRetryDelay is the pause after a failed Accept, for example when the process is out of file descriptors.
const acceptRetryDelay = 50 * time.Millisecond

// Limits for streams from unauthenticated peers: memberlist reads everything before it verifies the sender. Members
// exchange only a few hundred bytes for each member.
const (
	maxStreams     = 32
	maxStreamBytes = 1 << 20
	// failedStreamRate is how many streams per second one source address may open that do not authenticate.
	failedStreamRate = 5
)

var errTooManyFailures = errors.New("too many failed gossip streams from this address")

// transport carries memberlist's packets and streams, and this node's datagrams.
type transport struct {
	log        *slog.Logger
	advertised netip.AddrPort // where peers reach this node
	sockets    *sockets
	links      *Links
	streams    net.Listener
	sealer     *sealer
	rate       *platform.RateLimiter // limits memberlist's packets
	failures   *platform.RateLimiter // limits incoming streams that do not authenticate
	// broadcasts receives the broadcasts of members that are looking for peers. It is nil if that socket is
	// unavailable.
	broadcasts platform.Packets

	receive    func(datagrams [][]byte)
	delivering loop.Mutex // held while receive runs

	packetCh   chan *memberlist.Packet
	streamCh   chan net.Conn
	filter     memberlistFilter
	rejections *platform.RejectionLog
	closed     chan struct{}
	once       sync.Once
	readers    sync.WaitGroup
}

func newTransport(o GossipOptions, keyring *memberlist.Keyring) (*transport, error) {
	keys := append([][]byte{o.Key}, o.OtherKeys...)
	sealer, err := newSealer(keys, o.Cluster)
	if err != nil {
		return nil, err
	}
	streams, err := platform.ListenOnAll(o.Network, o.Listen, platform.GossipPortKey, o.Port)
	if err != nil {
		return nil, err
	}
	sockets, err := openSockets(o, keys)
	if err != nil {
		return nil, errors.Join(err, streams.Close())
	}
	rejections := platform.NewRejectionLog(o.Logger, "gossip")
	t := &transport{
		filter:     memberlistFilter{keyring: keyring, label: labelOf(o.Cluster)},
		rejections: rejections,
		log:        o.Logger,
		sockets:    sockets,
		links:      newLinks(o, sockets, sealer),
		streams:    platform.NewConnectionLimiter(maxStreams, rejections).Wrap(streams),
		sealer:     sealer,
		packetCh:   make(chan *memberlist.Packet, packetQueueLength),
		streamCh:   make(chan net.Conn),
		closed:     make(chan struct{}),
		rate:       platform.NewRateLimiter(packetRate),
		failures:   platform.NewRateLimiter(failedStreamRate),
	}
	t.advertised = t.links.own.Gossip[0]
	if o.Listen[0].Is4() {
		t.broadcasts, err = o.Network.ListenPackets(netip.AddrPortFrom(broadcast, uint16(o.Port)))
		if err != nil {
			o.Logger.Debug("cannot receive broadcasts; members may lose each other if all addresses change", "error", err)
		}
	}
	return t, nil
}

// start starts the goroutines that read the sockets. Shutdown waits for them.
func (t *transport) start(receive, receiveBroadcasts func(datagrams [][]byte)) {
	t.receive = receive
	for _, local := range t.links.listen {
		t.readers.Go(func() { t.readUDP(local, t.sockets.udp[local], t.deliver) })
	}
	t.readers.Go(t.acceptStreams)
	if t.broadcasts != nil {
		t.readers.Go(func() { t.readUDP(t.links.listen[0], t.broadcasts, receiveBroadcasts) })
	}
}

func (t *transport) acceptStreams() {
	for {
		conn, err := t.streams.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			t.log.Warn("cannot accept a gossip connection", "error", err)
			time.Sleep(acceptRetryDelay)
			continue
		}
		if source := platform.HostOf(conn.RemoteAddr()); !t.failures.Admit(source, time.Now()) {
			conn.Close()
			t.rejections.Add(source, errTooManyFailures)
			continue
		}
		bounded := t.filtered(conn)
		bounded.failures = t.failures
		select {
		case t.streamCh <- bounded:
		case <-t.closed:
			bounded.Close()
			return
		}
	}
}

func (t *transport) filtered(conn net.Conn) *filteredStream {
	return &filteredStream{Conn: conn, filter: t.filter, rejections: t.rejections}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertised.Addr().AsSlice(), int(t.advertised.Port()), nil
}

// WriteTo implements memberlist.Transport. It never blocks.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	return time.Now(), sendTo(address, b, t.links.sendOnBest)
}

// sendTo sends a packet to host:port.
func sendTo(address string, packet []byte, send func([]byte, netip.AddrPort) error) error {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		err = send(packet, to)
	}
	if err != nil {
		return fmt.Errorf("send to %s: %w", address, err)
	}
	return nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := t.links.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return t.filtered(conn), nil
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streamCh }

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() error {
	var err error
	t.once.Do(func() {
		close(t.closed)
		err = errors.Join(t.sockets.close(), t.streams.Close())
		if t.broadcasts != nil {
			err = errors.Join(err, t.broadcasts.Close())
		}
		t.readers.Wait()
	})
	return err
}
