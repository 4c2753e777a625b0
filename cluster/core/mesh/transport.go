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
	listen     netip.Addr
	advertised netip.AddrPort // where peers reach this node
	network    platform.Network
	packets    *taggedSocket
	streams    net.Listener
	sealer     *sealer
	rate       *platform.RateLimiter // limits memberlist's packets
	failures   *platform.RateLimiter // limits incoming streams that do not authenticate
	// broadcasts receives the broadcasts of members that are looking for peers. It is nil if that socket is
	// unavailable.
	broadcasts platform.Packets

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
	at := netip.AddrPortFrom(o.Listen, uint16(o.Port))
	streams, err := o.Network.Listen(at)
	if err != nil {
		return nil, &platform.PortError{Key: platform.GossipPortKey, Protocol: "TCP", At: at, Err: err}
	}
	socket, err := o.Network.ListenPackets(at)
	if err != nil {
		err = &platform.PortError{Key: platform.GossipPortKey, Protocol: "UDP", At: at, Err: err}
		return nil, errors.Join(err, streams.Close())
	}
	packets := &taggedSocket{Packets: socket, cluster: o.Cluster}
	if err := packets.setKeys(keys); err != nil {
		return nil, errors.Join(err, socket.Close(), streams.Close())
	}
	rejections := platform.NewRejectionLog(o.Logger, "gossip")
	t := &transport{
		filter:     memberlistFilter{keyring: keyring, label: labelOf(o.Cluster)},
		rejections: rejections,
		log:        o.Logger,
		listen:     o.Listen,
		advertised: o.ReachedAt,
		network:    o.Network,
		packets:    packets,
		streams:    platform.NewConnectionLimiter(maxStreams, rejections).Wrap(streams),
		sealer:     sealer,
		packetCh:   make(chan *memberlist.Packet, packetQueueLength),
		streamCh:   make(chan net.Conn),
		closed:     make(chan struct{}),
		rate:       platform.NewRateLimiter(packetRate),
		failures:   platform.NewRateLimiter(failedStreamRate),
	}
	if !t.advertised.IsValid() {
		t.advertised = netip.AddrPortFrom(o.Listen, uint16(packets.Port()))
	}
	if o.Listen.Is4() {
		t.broadcasts, err = o.Network.ListenPackets(netip.AddrPortFrom(broadcast, uint16(o.Port)))
		if err != nil {
			o.Logger.Debug("cannot receive broadcasts; members may lose each other if all addresses change", "error", err)
		}
	}
	return t, nil
}

// start starts the goroutines that read the sockets. Shutdown waits for them.
func (t *transport) start(receive, receiveBroadcasts func(datagrams [][]byte)) {
	t.readers.Go(func() { t.read(t.packets, receive) })
	t.readers.Go(t.acceptStreams)
	if t.broadcasts != nil {
		t.readers.Go(func() { t.read(t.broadcasts, receiveBroadcasts) })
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
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, fmt.Errorf("send to %s: %w", address, err)
	}
	if err := t.packets.Send(b, to); err != nil {
		return time.Time{}, fmt.Errorf("send to %s: %w", address, err)
	}
	return time.Now(), nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

// DialTimeout implements memberlist.Transport. Streams have the same source address as packets.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := t.network.Dial(ctx, t.listen, address)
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
		err = errors.Join(t.packets.Close(), t.streams.Close())
		if t.broadcasts != nil {
			err = errors.Join(err, t.broadcasts.Close())
		}
		t.readers.Wait()
	})
	return err
}
