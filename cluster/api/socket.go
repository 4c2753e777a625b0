package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/spec"
)

// Limits that keep one user of the socket from blocking the others. When a connection limit is reached, the user with
// the most connections loses the oldest one.
const (
	maxConnections         = 256 // of callers that may send commands
	maxReadOnlyConnections = 64  // of all other callers together
	readOnlyConnectionRate = 100 // new connections per second of one such caller
	maxHeaderBytes         = 16 << 10

	requestTimeout = 5 * time.Second // to receive a request, or each MiB of a large one
	writeTimeout   = 5 * time.Second // to send one line of a response
	idleTimeout    = 30 * time.Second
)

// Limits on the size of a request body, in bytes.
const (
	maxRequest         = spec.MaxBackupSize + 1<<10 // enough for the largest backup
	maxReadOnlyRequest = 1 << 20
	maxSmallRequest    = 4 << 10 // Larger requests of read-only callers are read one at a time, once a second.
)

// maxReadOnlyObjects limits the JSON objects in the request of a read-only caller. The size alone does not bound memory,
// because the two bytes "{}" decode to a group of several hundred.
const maxReadOnlyObjects = 4096

var errTooManyObjects = fmt.Errorf("%w: with read-only access, the limit is %d groups, addresses and checks together; "+
	"run vipctl as root", spec.ErrTooLarge, maxReadOnlyObjects)

// Listen opens the daemon's socket. It replaces a stale socket, but fails if another daemon is listening on it.
func Listen(path string, access Access) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("create the socket's directory: %w", err)
	}
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
		return nil, fmt.Errorf("listen on %s: another daemon is using it; set a different `socket` in the node file", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, fmt.Errorf("listen on %s: the file is not a socket; remove it, or set a different `socket`", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove the stale socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	if err := access.setOwnerAndMode(path); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

var (
	errWrongUser = errors.New("this socket is reserved for another user")
	errTooFast   = errors.New("too many new connections")
)

// userListener identifies the user of each connection to a unix socket, and limits the number of connections. Callers
// that may send commands have their own limit, so read-only callers cannot displace them.
type userListener struct {
	net.Listener
	access       Access
	rejections   *platform.RejectionLog
	privileged   *platform.ConnectionLimiter
	readOnly     *platform.ConnectionLimiter
	readOnlyRate *platform.RateLimiter
}

func newUserListener(l net.Listener, access Access, rejections *platform.RejectionLog) userListener {
	return userListener{
		Listener:     l,
		access:       access,
		rejections:   rejections,
		privileged:   platform.NewConnectionLimiter(maxConnections, rejections),
		readOnly:     platform.NewConnectionLimiter(maxReadOnlyConnections, rejections),
		readOnlyRate: platform.NewRateLimiter(readOnlyConnectionRate),
	}
}

// Accept implements net.Listener. Its connections have the type limitedConn.
func (l userListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		unixConn := conn.(*net.UnixConn)
		caller, err := PeerOf(unixConn)
		if err != nil { // The client has already disconnected.
			conn.Close()
			continue
		}
		if only := l.access.OnlyUser; only != nil && caller.UID != *only {
			conn.Close()
			l.rejections.Add(caller.source(), errWrongUser)
			continue
		}
		limiter := l.readOnly
		if l.access.mayCommand(caller) {
			limiter = l.privileged
		} else if !l.readOnlyRate.Admit(caller.source(), time.Now()) {
			conn.Close()
			l.rejections.Add(caller.source(), errTooFast)
			continue
		}
		user := userConn{UnixConn: unixConn, caller: caller}
		user.open, user.markClosed = context.WithCancel(context.Background())
		return limitedConn{userConn: user, release: limiter.Add(user)}, nil
	}
}

// userConn is a connection whose remote address names its user, so that a ConnectionLimiter counts by user.
type userConn struct {
	*net.UnixConn
	caller     Caller
	open       context.Context // ends with Close
	markClosed context.CancelFunc
}

// Close implements net.Conn.
func (c userConn) Close() error {
	c.markClosed()
	return c.UnixConn.Close()
}

// RemoteAddr implements net.Conn.
func (c userConn) RemoteAddr() net.Addr {
	return &net.UnixAddr{Name: c.caller.source(), Net: "unix"}
}

// limitedConn is a connection that counts against a limit until it is closed.
type limitedConn struct {
	userConn
	release func()
}

// Close implements net.Conn.
func (c limitedConn) Close() error {
	c.release()
	return c.userConn.Close()
}
