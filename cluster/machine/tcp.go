package machine

import (
	"errors"
	"io"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// quietConn is a TCP connection whose reads and writes do not notify Go's scheduler, for the reason given at [UDP].
type quietConn struct {
	*net.TCPConn
	calls syscall.RawConn
}

// quiet returns a quietConn for a new TCP connection, or its error.
func quiet(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	tcp := conn.(*net.TCPConn)
	calls, err := tcp.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return quietConn{tcp, calls}, nil
}

// Read implements net.Conn.
func (c quietConn) Read(b []byte) (int, error) {
	n, err := c.transfer("read", c.calls.Read, unix.SYS_RECVFROM, b)
	if order.Load(); n == 0 && len(b) > 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c quietConn) Write(b []byte) (written int, err error) {
	order.Add(1)
	for n := 0; written < len(b) && err == nil; written += n {
		n, err = c.transfer("write", c.calls.Write, unix.SYS_SENDTO, b[written:])
	}
	return written, err
}

// transfer makes a system call when the socket is ready for it, which is what when waits for.
func (c quietConn) transfer(what string, when func(func(fd uintptr) bool) error, call uintptr, b []byte) (int, error) {
	var n uintptr
	var errno syscall.Errno
	err := when(func(fd uintptr) bool {
		n, _, errno = unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
		return errno != unix.EAGAIN // it never waits, so no signal interrupts it
	})
	if err == nil && errno != 0 {
		err = &net.OpError{Op: what, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: errno}
	}
	if err != nil {
		return 0, err
	}
	return int(n), nil
}

// quietListener accepts quietConns.
type quietListener struct{ net.Listener }

// Accept implements net.Listener.
func (l quietListener) Accept() (net.Conn, error) { return quiet(l.Listener.Accept()) }
