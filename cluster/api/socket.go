package api

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"vipd/cluster/machine"
	"vipd/cluster/spec"
)

// Limits that keep one user of the socket from blocking the others.
const (
	maxConnections = 256 // Beyond this, the user with the most connections loses the oldest.
	maxHeaderBytes = 16 << 10

	requestTimeout = 5 * time.Second // to receive a request, or each MiB of a large one
	writeTimeout   = 5 * time.Second // to send one line of a response
	idleTimeout    = 30 * time.Second
)

// The maximum size of a request body in bytes, for callers that may send commands and for read-only callers.
const (
	maxRequest         = spec.MaxBackupSize + 1<<10 // the largest backup fits
	maxReadOnlyRequest = 1 << 20
)

// Listen opens the daemon's socket. It replaces a stale socket, but fails if another daemon is listening on it.
func Listen(path string, access Access) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("make the socket's directory: %w", err)
	}
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
		return nil, fmt.Errorf("listen at %s: another daemon answers there; give this one another `socket`", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, fmt.Errorf("listen at %s: a file that is not a socket is there; choose another `socket`, or remove the file", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove the old socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen at %s: %w", path, err)
	}
	if err := access.setOwnerAndMode(path); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// userListener accepts connections to a unix socket, identifies their users, and limits their number.
type userListener struct {
	net.Listener
	only  *uint32 // if set, the only user who may connect
	limit *machine.ConnectionLimiter
}

// userConn is a connection whose remote address is its user.
type userConn struct {
	*net.UnixConn
	caller Caller
}

// RemoteAddr implements net.Conn.
func (c userConn) RemoteAddr() net.Addr {
	return &net.UnixAddr{Name: "user " + strconv.FormatUint(uint64(c.caller.UID), 10), Net: "unix"}
}

type limitedConn struct {
	userConn
	leave func()
}

// Close implements net.Conn.
func (c limitedConn) Close() error {
	c.leave()
	return c.userConn.Close()
}

// Accept implements net.Listener.
func (l userListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		unixConn := conn.(*net.UnixConn) // Listen creates only unix sockets
		caller, err := PeerOf(unixConn)
		if err != nil || l.only != nil && caller.UID != *l.only { // After an error, the client is already gone.
			conn.Close()
			continue
		}
		user := userConn{unixConn, caller}
		return limitedConn{user, l.limit.Add(user)}, nil
	}
}
