package machine

import (
	"net"
	"net/netip"
	"sync"
)

// SilentListener returns a listener that never gets a connection.
func IdleListener() net.Listener { return &silentListener{closed: make(chan struct{})} }

type silentListener struct {
	once   sync.Once
	closed chan struct{}
}

func (s *silentListener) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *silentListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPort{}) }

func (s *silentListener) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}
