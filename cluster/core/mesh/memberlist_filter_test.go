package mesh

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestUnexpectedGossipIsRejected(t *testing.T) {
	const userMsg, compressMsg = 8, 9
	const label = "vipd c1"
	key := make([]byte, 32)
	keyring, keyErr := memberlist.NewKeyring(nil, key)
	block, blockErr := aes.NewCipher(key)
	gcm, gcmErr := cipher.NewGCMWithRandomNonce(block)
	if err := errors.Join(keyErr, blockErr, gcmErr); err != nil {
		t.Fatal(err)
	}
	filter := memberlistFilter{keyring: keyring, label: label}

	for name, tc := range map[string]struct {
		message []byte
		want    error
	}{
		"ping":               {[]byte{0, 1}, nil},
		"compound":           {[]byte{compoundMsg, 2, 0, 1, 0, 1, 0, 4}, nil},
		"empty":              {nil, errUnexpected},
		"compressed":         {[]byte{compressMsg, 1}, errUnexpected},
		"user message":       {[]byte("\x08\x81\xaaUserMsgLen\xd3\x40\x00\x00\x00\x00\x00\x00\x00"), errUnexpected},
		"one node":           {[]byte("\x06\x81\xa5Nodes\x01\x81\xa3Vsn\xa6123456"), nil},
		"too few versions":   {[]byte("\x06\x81\xa5Nodes\x01\x81\xa3Vsn\xa11"), errUnexpected},
		"a million nodes":    {[]byte("\x06\x81\xa5Nodes\xce\x00\x10\x00\x00"), errUnexpected},
		"user state":         {[]byte("\x06\x81\xacUserStateLen\x01"), errUnexpected},
		"nested compound":    {[]byte{compoundMsg, 1, 0, 2, compoundMsg, 0}, errUnexpected},
		"behind a checksum":  {[]byte{hasCRCMsg, 0, 0, 0, 0, compressMsg}, errUnexpected},
		"inside a compound":  {[]byte{compoundMsg, 2, 0, 1, 0, 1, 0, userMsg}, errUnexpected},
		"truncated compound": {[]byte{compoundMsg, 1, 0, 9, 0}, errUnexpected},
	} {
		packet := gcm.Seal([]byte{encryptionVersion}, nil, tc.message, []byte(label))
		if err := filter.checkPacket(packet); !errors.Is(err, tc.want) {
			t.Errorf("%s in a packet: got %v, want %v", name, err, tc.want)
		}

		header := binary.BigEndian.AppendUint32([]byte{encryptMsg}, uint32(len(packet)))
		payload := gcm.Seal([]byte{encryptionVersion}, nil, tc.message, slices.Concat(header, []byte(label)))
		local, remote := net.Pipe()
		go func() {
			_, _ = remote.Write(slices.Concat(header, payload))
			remote.Close()
		}()
		_, err := (&filteredStream{Conn: local, filter: filter}).Read(make([]byte, 1))
		local.Close()
		if !errors.Is(err, tc.want) {
			t.Errorf("%s in a stream: got %v, want %v", name, err, tc.want)
		}
	}
}
