package announce

import (
	"bytes"
	"fmt"

	"github.com/mdlayher/ethernet"
	"golang.org/x/sys/unix"
)

// Presence tells the hosts on an interface's network that this one is there, and hears those that do the same. Each frame is a
// broadcast with an EtherType of its own: no other traffic passes the socket, and a host's packet filters do not see it. Only
// one goroutine may use a Presence.
type HelloSocket struct{ packetSocket }

// presenceType is the first of the EtherTypes for local use (IEEE 802, table 11-2). Others may use it, too, so what follows
// begins with presenceMark.
const presenceType = 0x88b5

var presenceMark = []byte("vipd presence\n")

// OpenPresence starts to listen on an interface in this process's network namespace.
func OpenHelloSocket(name string) (HelloSocket, error) {
	s, err := listenOn(name, presenceType, nil)
	return HelloSocket{s}, err
}

// Send broadcasts a message of up to 200 bytes.
func (p HelloSocket) Send(message []byte) error {
	b, err := p.source.ethernet(ethernet.Broadcast, presenceType, append(presenceMark[:len(presenceMark):len(presenceMark)], message...))
	if err != nil {
		return err
	}
	if _, err := p.transfer(unix.SYS_SENDTO, b); err != nil {
		return fmt.Errorf("broadcast that this host is there: %w", err)
	}
	return nil
}

// Receive returns the messages that have arrived since the last call. It does not wait.
func (p HelloSocket) Receive() (messages [][]byte) {
	const header = 14
	b := make([]byte, 256)
	for frame := p.receive(b); frame != nil; frame = p.receive(b) {
		if message, ours := bytes.CutPrefix(frame[min(len(frame), header):], presenceMark); ours {
			messages = append(messages, bytes.Clone(bytes.TrimRight(message, "\x00"))) // short frames are padded
		}
	}
	return messages
}
