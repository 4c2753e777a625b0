package platform

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// tcpConn is a connection whose system calls bypass Go's scheduler, for the same reason as those of a [rawSocket]. Raft's heartbeats
// never pause.
type tcpConn struct {
	*net.TCPConn
	raw syscall.RawConn
}

func newTCPConn(conn net.Conn) tcpConn {
	tcp := conn.(*net.TCPConn)
	raw, _ := tcp.SyscallConn() // That fails only for a zero TCPConn.
	return tcpConn{tcp, raw}
}

func (c tcpConn) Read(buffer []byte) (int, error) {
	n, err := transfer("read", unix.SYS_READ, c.raw.Read, buffer)
	if n == 0 && err == nil && len(buffer) > 0 {
		return 0, io.EOF
	}
	return n, err
}

func (c tcpConn) Write(data []byte) (written int, err error) {
	for n := 0; written < len(data) && err == nil; written += n {
		n, err = transfer("write", unix.SYS_WRITE, c.raw.Write, data[written:])
	}
	return written, err
}

// transfer repeats a system call until it does not have to wait.
func transfer(name string, call uintptr, whenReady func(func(fd uintptr) bool) error, buffer []byte) (int, error) {
	var n uintptr
	var errno unix.Errno
	err := whenReady(func(fd uintptr) bool {
		n, _, errno = unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), uintptr(len(buffer)))
		return errno != unix.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, &net.OpError{Op: name, Net: "tcp", Err: os.NewSyscallError(name, errno)}
	}
	return int(n), nil
}

// tcpListener accepts connections as a tcpConn.
type tcpListener struct{ net.Listener }

func (l tcpListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newTCPConn(conn), nil
}
