package mesh

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"vipd/cluster/platform"
)

// taggedSocket begins each packet with a tag that only the cluster's members can derive, and has the kernel drop all
// other packets. A stranger's flood therefore never reaches the queue of the lease renewals, even with the source address
// of a member. The tag is the same in every packet, so it does not stop someone who can read the members' traffic.
type taggedSocket struct {
	platform.Packets
	cluster string
	tag     atomic.Pointer[platform.Tag] // for sending
}

// setKeys derives the tags from the cluster's keys. The first key is for sending.
func (s *taggedSocket) setKeys(keys [][]byte) error {
	var tags []platform.Tag
	for _, key := range keys {
		tag, err := hkdf.Key(sha256.New, key, []byte(s.cluster), "vipd packet tag", len(platform.Tag{}))
		if err != nil {
			return fmt.Errorf("derive a packet tag: %w", err)
		}
		tags = append(tags, platform.Tag(tag))
	}
	s.tag.Store(&tags[0])
	return s.AcceptOnly(tags)
}

// Send implements platform.Packets.
func (s *taggedSocket) Send(packet []byte, to netip.AddrPort) error {
	return s.Packets.Send(slices.Concat(s.tag.Load()[:], packet), to)
}

// Receive implements platform.Packets.
func (s *taggedSocket) Receive(buffer []byte) (n int, from netip.AddrPort, err error) {
	n, from, err = s.Packets.Receive(buffer)
	return copy(buffer, buffer[min(n, len(platform.Tag{})):n]), from, err
}
