package mesh

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"vipd/cluster/core/link"
	"vipd/cluster/platform"
)

type (
	udpSocket   = taggedSocket[netip.AddrPort]
	frameSocket = taggedSocket[[6]byte]
)

// sockets are this node's ends of its links. Each has a queue and a reader of its own, so a flood on one network delays nothing
// on another.
type sockets struct {
	cluster string
	network platform.Network
	port    int                       // the gossip port
	udp     map[netip.Addr]*udpSocket // by address; never changed

	mu     sync.Mutex
	keys   [][]byte
	frames map[string]*frameSocket // by interface; nil once the sockets are closed
}

// openSockets binds the gossip port on each address.
func openSockets(o GossipOptions, keys [][]byte) (*sockets, error) {
	s := &sockets{
		cluster: o.Cluster, network: o.Network, port: o.Port, udp: map[netip.Addr]*udpSocket{}, frames: map[string]*frameSocket{},
	}
	for _, ip := range o.Listen {
		at := netip.AddrPortFrom(ip, uint16(s.port))
		socket, err := o.Network.ListenPackets(at)
		if err != nil {
			return nil, errors.Join(&platform.PortError{Key: platform.GossipPortKey, Protocol: "UDP", At: at, Err: err}, s.close())
		}
		s.port = socket.Port()
		s.udp[ip] = &udpSocket{Socket: socket, cluster: o.Cluster, purpose: packetTag}
	}
	if err := s.setKeys(keys); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *sockets) setKeys(keys [][]byte) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = keys
	for _, socket := range s.udp {
		err = errors.Join(err, socket.setKeys(keys))
	}
	for _, socket := range s.frames {
		err = errors.Join(err, socket.setKeys(keys))
	}
	return err
}

var errNoSocket = errors.New("this node has no socket for that link")

// send sends a packet on one path. It never blocks.
func (s *sockets) send(packet []byte, path link.Path) error {
	if udp := s.udp[path.Local]; udp != nil {
		return udp.Send(packet, path.Remote)
	}
	if frames := s.framesOn(path.Interface); frames != nil && path.IsFrames() {
		return frames.Send(packet, path.MAC)
	}
	return errNoSocket
}

func (s *sockets) framesOn(iface string) *frameSocket {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.frames[iface]
}

// setInterfaces opens a socket for frames on each of the interfaces, and closes those on all others. It calls start for each new
// socket. Only one goroutine may call it at a time.
//
// Opening and closing a packet socket takes milliseconds, so that happens outside the lock that renewals need.
func (s *sockets) setInterfaces(interfaces []string, start func(iface string, socket *frameSocket)) (err error) {
	for _, iface := range interfaces {
		if s.framesOn(iface) == nil {
			err = errors.Join(err, s.openFrames(iface, start))
		}
	}
	for _, socket := range s.takeFramesExcept(interfaces) {
		err = errors.Join(err, socket.Close())
	}
	return err
}

func (s *sockets) openFrames(iface string, start func(iface string, socket *frameSocket)) error {
	opened, err := s.network.ListenFrames(iface)
	if err != nil {
		return err
	}
	socket := &frameSocket{Socket: opened, cluster: s.cluster, purpose: frameTag}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err = socket.setKeys(s.keys); s.frames == nil {
		err = net.ErrClosed
	}
	if err != nil {
		return errors.Join(fmt.Errorf("listen for frames on %s: %w", iface, err), socket.Close())
	}
	s.frames[iface] = socket
	start(iface, socket)
	return nil
}

// takeFramesExcept forgets and returns the frame sockets of all other interfaces.
func (s *sockets) takeFramesExcept(interfaces []string) (taken []*frameSocket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for iface, socket := range s.frames {
		if !slices.Contains(interfaces, iface) {
			taken = append(taken, socket)
			delete(s.frames, iface)
		}
	}
	return taken
}

func (s *sockets) close() (err error) {
	s.mu.Lock()
	frames := slices.Collect(maps.Values(s.frames))
	s.frames = nil
	s.mu.Unlock()
	for _, socket := range s.udp {
		err = errors.Join(err, socket.Close())
	}
	for _, socket := range frames {
		err = errors.Join(err, socket.Close())
	}
	return err
}
