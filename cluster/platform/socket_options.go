package platform

import (
	"errors"
	"net"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// freebind returns a configuration that binds to addresses which the host does not have (IP_FREEBIND in ip(7)). After a
// power failure, the daemon may start before the network is up.
func freebind() *net.ListenConfig {
	config := &net.ListenConfig{Control: func(network, _ string, socket syscall.RawConn) error {
		if !strings.HasSuffix(network, "6") {
			return setsockopt(socket, unix.SOL_IP, unix.IP_FREEBIND, 1)
		}
		err := setsockopt(socket, unix.SOL_IPV6, unix.IPV6_FREEBIND, 1)
		if errors.Is(err, unix.ENOPROTOOPT) {
			return nil // a witness may run a kernel older than 4.15
		}
		return err
	}}
	config.SetMultipathTCP(false) // older kernels do not support IP_FREEBIND on MPTCP sockets
	return config
}

// setsockopt sets an integer option on a socket.
func setsockopt(socket syscall.RawConn, level, option, value int) error {
	var err error
	controlErr := socket.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) })
	return errors.Join(controlErr, err)
}
