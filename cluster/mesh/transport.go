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

	"vipd/cluster/machine"
)

const acceptPause = 50 * time.Millisecond

// Limits for streams from unauthenticated peers: memberlist reads everything before it verifies the sender. Members
// exchange only a few hundred bytes for each member.
const (
	maxStreams     = 32
	maxStreamBytes = 1 << 20
)

// transport carries memberlist's packets and streams, and this node's datagrams.
type transport struct {
	log     *slog.Logger
	listen  netip.Addr
	reached netip.AddrPort // where others reach this node
	network machine.Network
	packets machine.Packets
	streams net.Listener
	sealer  *sealer
	rate    *machine.RateLimiter // limits memberlist's packets
	// broadcasts receives those of members that look for others; nil if there is no such socket.
	broadcasts machine.Packets

	packetCh   chan *memberlist.Packet
	streamCh   chan net.Conn
	filter     memberlistFilter
	rejections *machine.RejectionLog
	closed     chan struct{}
	once       sync.Once
	readers    sync.WaitGroup
}

func newTransport(o GossipOptions, keyring *memberlist.Keyring) (*transport, error) {
	sealer, err := newSealer(append([][]byte{o.Key}, o.Also...), o.Cluster)
	if err != nil {
		return nil, err
	}
	at := netip.AddrPortFrom(o.Listen, uint16(o.Port))
	streams, err := o.Network.Listen(at)
	if err != nil {
		return nil, fmt.Errorf("listen for gossip streams: %w", err)
	}
	packets, err := o.Network.ListenPackets(at)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen for gossip packets: %w", err), streams.Close())
	}
	rejections := machine.NewRejectionLog(o.Logger, "gossip")
	t := &transport{
		filter:     memberlistFilter{keyring: keyring, label: labelOf(o.Cluster)},
		rejections: rejections,
		log:        o.Logger, listen: o.Listen, network: o.Network, packets: packets, streams: machine.NewConnectionLimiter(maxStreams, rejections).Wrap(streams),
		sealer:   sealer,
		packetCh: make(chan *memberlist.Packet, packetsWaiting),
		streamCh: make(chan net.Conn),
		closed:   make(chan struct{}),
		rate:     machine.NewRateLimiter(packetRate),
	}
	if t.reached = o.ReachedAt; !t.reached.IsValid() {
		t.reached = netip.AddrPortFrom(o.Listen, uint16(packets.Port()))
	}
	if o.Listen.Is4() {
		if t.broadcasts, err = o.Network.ListenPackets(netip.AddrPortFrom(broadcast, uint16(o.Port))); err != nil {
			o.Logger.Debug("members in this network cannot find each other by broadcast if their addresses change", "error", err)
		}
	}
	return t, nil
}

// start begins to receive.
func (t *transport) start(receive, hearBroadcasts func(datagrams [][]byte)) {
	t.readers.Go(func() { t.read(t.packets, receive) })
	t.readers.Go(t.acceptStreams)
	if t.broadcasts != nil {
		t.readers.Go(func() { t.read(t.broadcasts, hearBroadcasts) })
	}
}

func (t *transport) acceptStreams() {
	for {
		conn, err := t.streams.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			t.log.Warn("cannot accept a gossip connection", "error", err) // for example if there are no free file descriptors
			time.Sleep(acceptPause)
			continue
		}
		bounded := t.filtered(conn)
		select {
		case t.streamCh <- bounded:
		case <-t.closed:
			bounded.Close()
			return
		}
	}
}

func (t *transport) filtered(conn net.Conn) net.Conn {
	return &filteredStream{Conn: conn, filter: t.filter, rejections: t.rejections}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.reached.Addr().AsSlice(), int(t.reached.Port()), nil
}

// WriteTo implements memberlist.Transport. It never waits.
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
func (t *transport) DialTimeout(address string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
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
