package announce

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/mdlayher/ethernet"
	"golang.org/x/sys/unix"
)

// A HelloSocket broadcasts hello frames on an interface and receives those of other hosts. Hellos have their own
// EtherType, so the socket sees no other traffic and IP firewalls do not see hellos. It is not safe for concurrent use.
type HelloSocket struct{ packetSocket }

// helloType is the first local experimental EtherType (IEEE 802, table 11-2). Other programs may use it too, so each
// payload begins with helloMagic.
const helloType = 0x88b5

var helloMagic = []byte("vipd presence\n")

// OpenHelloSocket starts listening on an interface in the calling thread's network namespace.
func OpenHelloSocket(name string) (HelloSocket, error) {
	s, err := listenOn(name, helloType, nil)
	return HelloSocket{s}, err
}

// Send broadcasts a message of up to 200 bytes.
func (p HelloSocket) Send(message []byte) error {
	b, err := p.source.ethernet(ethernet.Broadcast, helloType, slices.Concat(helloMagic, message))
	if err != nil {
		return err
	}
	if _, err := p.transfer(unix.SYS_SENDTO, b); err != nil {
		return fmt.Errorf("broadcast a hello: %w", err)
	}
	return nil
}

// Receive returns the messages that have arrived since the last call. It does not wait.
func (p HelloSocket) Receive() (messages [][]byte) {
	const header = 14
	for frame := range p.queued() {
		if message, ours := bytes.CutPrefix(frame[min(len(frame), header):], helloMagic); ours {
			messages = append(messages, bytes.Clone(bytes.TrimRight(message, "\x00"))) // short frames are padded
		}
	}
	return messages
}
