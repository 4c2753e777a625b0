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

func TestCompressedGossipIsRejected(t *testing.T) {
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
		"empty":              {nil, errCompressed},
		"compressed":         {[]byte{compressMsg, 1}, errCompressed},
		"behind a checksum":  {[]byte{hasCRCMsg, 0, 0, 0, 0, compressMsg}, errCompressed},
		"inside a compound":  {[]byte{compoundMsg, 2, 0, 1, 0, 1, 0, compressMsg}, errCompressed},
		"truncated compound": {[]byte{compoundMsg, 1, 0, 9, 0}, errCompressed},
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
