package platform

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"syscall"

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

func (s rawSocket) receive(buffer []byte) (n int, from unix.Sockaddr, err error) {
	if s.raw.Control(func(fd uintptr) { n, from, err = unix.Recvfrom(int(fd), buffer, 0) }) != nil {
		return 0, nil, net.ErrClosed
	}
	return max(n, 0), from, err
}

func (s rawSocket) send(packet []byte, to unix.Sockaddr) (err error) {
	if s.raw.Control(func(fd uintptr) { err = unix.Sendto(int(fd), packet, 0, to) }) != nil {
		return net.ErrClosed
	}
	return err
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
