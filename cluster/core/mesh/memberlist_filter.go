package mesh

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"vipd/cluster/platform"
)

// Constants of memberlist's wire format, which it does not export.
const (
	pingMsg         = 0
	indirectPingMsg = 1
	ackMsg          = 2
	suspectMsg      = 3
	aliveMsg        = 4
	deadMsg         = 5
	pushPullMsg     = 6
	compoundMsg     = 7
	encryptMsg      = 10
	nackMsg         = 11
	hasCRCMsg       = 12
	errMsg          = 13
	hasLabelMsg     = 244

	encryptionVersion = 1
	crcHeaderSize     = 5 // type and checksum
	frameHeaderSize   = 5 // type and length
)

// maxPushedNodes limits the members that one exchange of state may announce. memberlist would allocate a million.
const maxPushedNodes = 4096

var (
	errNotAuthentic = errors.New("not encrypted with this cluster's key")
	errUnexpected   = errors.New("the gossip message is malformed, or of a type that vipd does not use")
	errStreamLimit  = errors.New("gossip stream is too large")
)

// memberlistFilter inspects messages before memberlist sees them, and passes only the types that vipd uses. memberlist
// decompresses without a size limit, and allocates whatever length a user message announces. With either, a peer that has
// the gossip key could crash the daemon with one message.
type memberlistFilter struct {
	keyring *memberlist.Keyring
	label   string
}

// checkPacket returns an error unless a UDP packet is authentic and expected.
func (f memberlistFilter) checkPacket(packet []byte) error {
	payload, _, err := memberlist.RemoveLabelHeaderFromPacket(packet)
	if err != nil {
		return errNotAuthentic
	}
	return f.check(payload, []byte(f.label))
}

// check decrypts a payload and inspects the message in it.
func (f memberlistFilter) check(payload, additionalData []byte) error {
	if len(payload) == 0 || payload[0] != encryptionVersion {
		return errNotAuthentic
	}
	for _, key := range f.keyring.GetKeys() {
		block, err := aes.NewCipher(key)
		if err != nil {
			return err
		}
		gcm, err := cipher.NewGCMWithRandomNonce(block) // The nonce precedes the ciphertext.
		if err != nil {
			return err
		}
		message, err := gcm.Open(nil, nil, payload[1:], additionalData)
		if err != nil {
			continue
		}
		if len(message) >= crcHeaderSize && message[0] == hasCRCMsg {
			message = message[crcHeaderSize:]
		}
		if !isExpected(message) {
			return errUnexpected
		}
		return nil
	}
	return errNotAuthentic
}

// isExpected reports whether a message is well-formed and of a type that vipd uses.
func isExpected(message []byte) bool {
	if len(message) == 0 {
		return false
	}
	switch message[0] {
	case pingMsg, indirectPingMsg, ackMsg, nackMsg, suspectMsg, aliveMsg, deadMsg, errMsg:
		return true
	case pushPullMsg:
		return isExpectedState(message[1:])
	case compoundMsg:
		return arePartsExpected(message)
	}
	return false
}

// isExpectedState is isExpected for the body of an exchange of state. memberlist reads the versions of each node without
// checking their number.
func isExpectedState(body []byte) bool {
	const versions = 6
	decoder := codec.NewDecoderBytes(body, &codec.MsgpackHandle{})
	var header struct{ Nodes, UserStateLen int }
	if decoder.Decode(&header) != nil || header.Nodes > maxPushedNodes || header.UserStateLen != 0 {
		return false
	}
	for range header.Nodes {
		var node struct{ Vsn []byte }
		if decoder.Decode(&node) != nil || len(node.Vsn) != versions {
			return false
		}
	}
	return true
}

// arePartsExpected is isExpected for a compound message. memberlist never nests those.
func arePartsExpected(message []byte) bool {
	// A compound message has a count, that many 16-bit lengths, and then the parts.
	if len(message) < 2 || len(message) < 2+2*int(message[1]) {
		return false
	}
	lengths := message[2 : 2+2*int(message[1])]
	parts := message[2+len(lengths):]
	for encoded := range slices.Chunk(lengths, 2) {
		length := int(binary.BigEndian.Uint16(encoded))
		if length == 0 || length > len(parts) || parts[0] == compoundMsg || !isExpected(parts[:length]) {
			return false
		}
		parts = parts[length:]
	}
	return true
}

// filteredStream is a gossip connection that passes on only frames that the filter has accepted. It reads at most
// maxStreamBytes.
type filteredStream struct {
	net.Conn
	filter     memberlistFilter
	rejections *platform.RejectionLog
	// failures, if set, has been charged for the stream, and is refunded at its first authentic message.
	failures *platform.RateLimiter
	received int
	accepted []byte // the unread rest of the last frame
}

// Read implements net.Conn.
func (s *filteredStream) Read(b []byte) (int, error) {
	if len(s.accepted) == 0 {
		frame, err := s.readFrame()
		if err != nil {
			s.logRejection(err)
			return 0, err
		}
		if frame[0] == encryptMsg && s.failures != nil {
			s.failures.Refund(platform.HostOf(s.RemoteAddr()), time.Now())
			s.failures = nil
		}
		s.accepted = frame
	}
	n := copy(b, s.accepted)
	s.accepted = s.accepted[n:]
	return n, nil
}

// Write implements net.Conn. It refuses to respond to a peer that has not authenticated. memberlist would send it an
// encrypted error, which the peer could replay as an authentic message.
func (s *filteredStream) Write(b []byte) (int, error) {
	if s.failures != nil {
		return 0, errNotAuthentic
	}
	return s.Conn.Write(b)
}

// logRejection logs the peer if the filter has rejected it.
func (s *filteredStream) logRejection(err error) {
	if errors.Is(err, errNotAuthentic) || errors.Is(err, errUnexpected) || errors.Is(err, errStreamLimit) {
		s.rejections.Add(platform.HostOf(s.RemoteAddr()), err)
	}
}

// readFrame returns the stream's label header or its next encrypted message.
func (s *filteredStream) readFrame() ([]byte, error) {
	frame, err := s.readMore(nil, 2)
	switch {
	case err != nil:
		return nil, err
	case frame[0] == hasLabelMsg:
		return s.readMore(frame, uint32(frame[1]))
	case frame[0] != encryptMsg:
		return nil, errNotAuthentic
	}
	if frame, err = s.readMore(frame, frameHeaderSize-2); err != nil {
		return nil, err
	}
	additionalData := slices.Concat(frame, []byte(s.filter.label))
	if frame, err = s.readMore(frame, binary.BigEndian.Uint32(frame[1:])); err != nil {
		return nil, err
	}
	return frame, s.filter.check(frame[frameHeaderSize:], additionalData)
}

// readMore appends n bytes from the connection to frame. It allocates only as the bytes arrive.
func (s *filteredStream) readMore(frame []byte, n uint32) ([]byte, error) {
	if int64(n) > int64(maxStreamBytes-s.received) {
		return nil, errStreamLimit
	}
	more, err := io.ReadAll(io.LimitReader(s.Conn, int64(n)))
	s.received += len(more)
	if err == nil && len(more) < int(n) {
		err = io.EOF
	}
	return append(frame, more...), err
}
