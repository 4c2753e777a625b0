package platform

import (
	"errors"
	"fmt"
	"net"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// frameType is the second local experimental EtherType (IEEE 802, table 11-2). Hellos have the first.
const frameType = 0x88b6

// frameSocket implements Frames.
type frameSocket struct {
	rawSocket
	index int // of the interface
}

// listenFrames opens a packet socket on an interface. It receives nothing before AcceptOnly.
func listenFrames(name string) (*frameSocket, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, fmt.Errorf("look up interface %s: %w", name, err)
	}
	dropAll, err := bpf.Assemble(tagFilter(0, nil))
	if err != nil {
		return nil, err
	}
	conn, err := packet.Listen(iface, packet.Datagram, frameType, &packet.Config{Filter: dropAll})
	if err != nil {
		return nil, fmt.Errorf("listen for frames on %s: %w", name, err)
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		err = setsockopt(raw, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer)
	}
	if err != nil && !errors.Is(err, unix.EPERM) { // In a user namespace, the default buffer has to do.
		return nil, errors.Join(err, conn.Close())
	}
	return &frameSocket{rawSocket{conn, raw}, iface.Index}, nil
}

func (s *frameSocket) Receive(buffer []byte) (n int, from [6]byte, err error) {
	var source unix.RawSockaddrLinklayer
	n, err = receiveFrom(s.rawSocket, buffer, &source)
	return n, [6]byte(source.Addr[:]), err
}

func (s *frameSocket) Send(payload []byte, to [6]byte) error {
	target := unix.RawSockaddrLinklayer{Family: unix.AF_PACKET, Ifindex: int32(s.index), Protocol: swapped(frameType), Halen: uint8(len(to))}
	copy(target.Addr[:], to[:])
	return sendTo(s.rawSocket, payload, &target)
}

// AcceptOnly also drops the frames for other hosts, and those for the VLANs on the interface, which the socket would otherwise get.
func (s *frameSocket) AcceptOnly(tags []Tag) error {
	return s.setFilter(append([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_HOST, SkipTrue: 2},
		bpf.LoadExtension{Num: bpf.ExtInterfaceIndex},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(s.index), SkipTrue: 1},
		bpf.RetConstant{Val: 0},
	}, tagFilter(0, tags)...))
}
