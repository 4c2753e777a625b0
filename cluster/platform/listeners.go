package platform

import (
	"errors"
	"net"
	"net/netip"
	"sync"
)

// ListenOnAll accepts TCP connections to one port on several addresses. key is the key of the node file that sets the port. The
// error is a *PortError.
func ListenOnAll(network Network, addresses []netip.Addr, key string, port int) (net.Listener, error) {
	all := &listeners{accepted: make(chan accepted), closed: make(chan struct{})}
	for _, ip := range addresses {
		at := netip.AddrPortFrom(ip, uint16(port))
		l, err := network.Listen(at)
		if err != nil {
			return nil, errors.Join(&PortError{Key: key, Protocol: "TCP", At: at, Err: err}, all.Close())
		}
		all.each = append(all.each, l)
	}
	if len(all.each) == 1 {
		return all.each[0], nil
	}
	return all, nil
}

// listeners makes several listeners look like one.
type listeners struct {
	each     []net.Listener
	accepted chan accepted
	closed   chan struct{}

	start, stop sync.Once
}

type accepted struct {
	conn net.Conn
	err  error
}

func (all *listeners) Accept() (net.Conn, error) {
	all.start.Do(func() {
		for _, l := range all.each {
			go all.forward(l)
		}
	})
	select {
	case next := <-all.accepted:
		return next.conn, next.err
	case <-all.closed:
		return nil, net.ErrClosed
	}
}

func (all *listeners) forward(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case all.accepted <- accepted{conn, err}:
		case <-all.closed:
			if err == nil {
				conn.Close()
			}
			return
		}
	}
}

func (all *listeners) Addr() net.Addr { return all.each[0].Addr() }

func (all *listeners) Close() error {
	err := net.ErrClosed
	all.stop.Do(func() {
		close(all.closed)
		err = nil
		for _, l := range all.each {
			err = errors.Join(err, l.Close())
		}
	})
	return err
}
