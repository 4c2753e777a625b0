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

	"github.com/hashicorp/memberlist"

	"vipd/cluster/platform"
)

// Constants of memberlist's wire format, which it does not export.
const (
	compoundMsg = 7
	compressMsg = 9
	encryptMsg  = 10
	hasCRCMsg   = 12
	hasLabelMsg = 244

	encryptionVersion = 1
	crcHeaderSize     = 5 // type and checksum
	frameHeaderSize   = 5 // type and length
)

var (
	errNotAuthentic = errors.New("not encrypted with this cluster's key")
	errCompressed   = errors.New("compressed or malformed gossip message")
	errStreamLimit  = errors.New("gossip stream is too large")
)

// memberlistFilter inspects messages before memberlist sees them. memberlist decompresses without a size limit, even
// if compression is disabled, so a peer with the gossip key could exhaust the daemon's memory with one packet. vipd
// never compresses, so the filter rejects all compressed messages.
type memberlistFilter struct {
	keyring *memberlist.Keyring
	label   string
}

// checkPacket returns an error unless a UDP packet is authentic and uncompressed.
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
		if !isUncompressed(message) {
			return errCompressed
		}
		return nil
	}
	return errNotAuthentic
}

// isUncompressed reports whether a message is well-formed and neither it nor any of its parts is compressed.
func isUncompressed(message []byte) bool {
	if len(message) == 0 || message[0] == compressMsg {
		return false
	}
	if message[0] != compoundMsg {
		return true
	}
	// A compound message has a count, that many 16-bit lengths, and then the parts.
	if len(message) < 2 || len(message) < 2+2*int(message[1]) {
		return false
	}
	lengths := message[2 : 2+2*int(message[1])]
	parts := message[2+len(lengths):]
	for encoded := range slices.Chunk(lengths, 2) {
		length := int(binary.BigEndian.Uint16(encoded))
		if length > len(parts) || !isUncompressed(parts[:length]) {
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
	// failures, if set, is charged for a stream that ends without an authentic message.
	failures  *platform.RateLimiter
	authentic bool
	received  int
	accepted  []byte // the unread rest of the last frame
}

// Read implements net.Conn.
func (s *filteredStream) Read(b []byte) (int, error) {
	if len(s.accepted) == 0 {
		frame, err := s.readFrame()
		if err != nil {
			s.recordFailure(err)
			return 0, err
		}
		s.authentic = s.authentic || frame[0] == encryptMsg
		s.accepted = frame
	}
	n := copy(b, s.accepted)
	s.accepted = s.accepted[n:]
	return n, nil
}

// recordFailure logs the peer if the filter has rejected it, and counts the failure against its address.
func (s *filteredStream) recordFailure(err error) {
	source := platform.HostOf(s.RemoteAddr())
	if errors.Is(err, errNotAuthentic) || errors.Is(err, errCompressed) || errors.Is(err, errStreamLimit) {
		s.rejections.Add(source, err)
	}
	if s.failures != nil && !s.authentic {
		s.failures.Take(source, time.Now())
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
