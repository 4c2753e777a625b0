package announce

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

var (
	// errBusy means that the interface accepts no more frames at the moment.
	errBusy = errors.New("transmit queue full")
	// errNoNeighbours means that the interface is not an Ethernet, or does not use ARP and neighbour discovery.
	errNoNeighbours = errors.New("interface has no ARP")
)

// sender sends frames. It has a packet socket for each interface, so that a stuck interface does not delay the others.
// Only one goroutine may use it at a time.
type sender struct {
	links map[string]*link
	burst uint64
}

// link is the state of an interface at the beginning of a burst.
type link struct {
	packetSocket
	burst uint64
}

func newSender() *sender { return &sender{links: map[string]*link{}} }

func (s *sender) close() {
	for name := range s.links {
		s.drop(name)
	}
}

// beginBurst starts a burst. Each interface's state is read again once per burst.
func (s *sender) beginBurst() { s.burst++ }

// Once announces addresses on an interface once, without repeats.
func Once(name string, ips []netip.Addr) error {
	s := newSender()
	defer s.close()
	for _, ip := range ips {
		if err := s.send(Target{Addr: ip, Interface: name}, 0); err != nil {
			return fmt.Errorf("announce %s on %s: %w", ip, name, err)
		}
	}
	return nil
}

// send sends announcement number round of a target. It never waits.
func (s *sender) send(t Target, round int) error {
	l, err := s.link(t.Interface)
	if err != nil {
		return err
	}
	b, err := l.source.frame(t.Addr, round)
	if err != nil {
		return err
	}
	switch err := unix.Send(l.fd, b, 0); {
	case errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.EAGAIN):
		return errBusy
	case err != nil:
		return fmt.Errorf("send: %w", err)
	}
	return nil
}

// link returns the state of an interface in this burst.
func (s *sender) link(name string) (*link, error) {
	l, ok := s.links[name]
	if ok && l.burst == s.burst {
		return l, nil
	}
	index, source, err := describe(name)
	wasReplaced := ok && l.index != index // by a new interface with the same name
	if err != nil || wasReplaced {
		s.drop(name)
		ok = false
	}
	if err != nil {
		return nil, err
	}
	if !ok {
		fd, err := openSocket(index, 0, nil)
		if err != nil {
			return nil, err
		}
		l = &link{packetSocket: packetSocket{fd: fd, index: index}}
		s.links[name] = l
	}
	l.source = source
	l.burst = s.burst
	return l, nil
}

// forwards reports whether an interface forwards IPv6. It returns false if IPv6 is disabled.
func forwards(name string) bool {
	forwarding, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + name + "/forwarding")
	return err == nil && strings.TrimSpace(string(forwarding)) != "0"
}

func (s *sender) drop(name string) {
	if l, ok := s.links[name]; ok {
		_ = l.Close()
		delete(s.links, name)
	}
}
