package platform

import (
	"net"
	"net/netip"
	"sync"
)

// IdleListener returns a listener that never accepts a connection.
func IdleListener() net.Listener { return &idleListener{closed: make(chan struct{})} }

type idleListener struct {
	once   sync.Once
	closed chan struct{}
}

func (s *idleListener) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *idleListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPort{}) }

func (s *idleListener) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}
