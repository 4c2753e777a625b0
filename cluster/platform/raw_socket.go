package platform

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// rawSocket has what all kinds of [Socket] share. It reads and writes through a RawConn, because the ordinary methods of a
// connection always block: Send must not wait behind a dead host, and Receive must tell when the queue is empty.
type rawSocket struct {
	io.Closer
	raw syscall.RawConn
}

func (s rawSocket) Wait(drain func()) {
	_ = s.raw.Read(func(uintptr) bool { // fails only when the socket is closed
		drain()
		return false
	})
}

// sockaddr is an address in the kernel's format. RawSockaddrInet6 has room for an IPv4 address too.
type sockaddr interface {
	unix.RawSockaddrInet4 | unix.RawSockaddrInet6 | unix.RawSockaddrLinklayer
}

// receiveFrom and sendTo never block, so they bypass Go's scheduler. An ordinary system call wakes the runtime's monitor thread,
// which costs an idle daemon more than the call itself.
func receiveFrom[A sockaddr](s rawSocket, buffer []byte, from *A) (int, error) {
	size := uint32(unsafe.Sizeof(*from))
	return s.call(func(fd uintptr) (n, _ uintptr, errno unix.Errno) {
		return unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(buffer))), uintptr(len(buffer)), 0,
			uintptr(unsafe.Pointer(from)), uintptr(unsafe.Pointer(&size)))
	})
}

func sendTo[A sockaddr](s rawSocket, packet []byte, to *A) error {
	_, err := s.call(func(fd uintptr) (n, _ uintptr, errno unix.Errno) {
		return unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(packet))), uintptr(len(packet)), 0,
			uintptr(unsafe.Pointer(to)), unsafe.Sizeof(*to))
	})
	return err
}

func (s rawSocket) call(transfer func(fd uintptr) (n, _ uintptr, errno unix.Errno)) (int, error) {
	var n uintptr
	var errno unix.Errno
	switch err := s.raw.Control(func(fd uintptr) { n, _, errno = transfer(fd) }); {
	case err != nil:
		return 0, net.ErrClosed
	case errno != 0:
		return 0, errno
	}
	return int(n), nil
}

// swapped converts a number between the machine's byte order and the network's.
func swapped(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}

func (s rawSocket) setFilter(program []bpf.Instruction) (err error) {
	controlErr := s.raw.Control(func(fd uintptr) { err = vip.SetFilter(int(fd), program) })
	return errors.Join(controlErr, err)
}

// tagFilter returns a program that accepts the packets with one of the tags at an offset.
func tagFilter(offset uint32, tags []Tag) (program []bpf.Instruction) {
	for _, tag := range tags {
		program = append(program,
			bpf.LoadAbsolute{Off: offset, Size: 4},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(tag[:4]), SkipTrue: 3},
			bpf.LoadAbsolute{Off: offset + 4, Size: 4},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(tag[4:]), SkipTrue: 1},
			bpf.RetConstant{Val: math.MaxUint32},
		)
	}
	return append(program, bpf.RetConstant{Val: 0})
}
