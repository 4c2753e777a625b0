package mesh

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"slices"
	"sync/atomic"

	"vipd/cluster/platform"
)

// The purposes for which tags are derived. Frames cross the clients' network, so they must not reveal the tag of the UDP port.
const (
	packetTag = "vipd packet tag"
	frameTag  = "vipd frame tag"
)

// taggedSocket begins each packet with a tag that only the cluster's members can derive, and has the kernel drop all
// other packets. A stranger's flood therefore never reaches the queue of the lease renewals, even with the source address
// of a member. The tag is the same in every packet, so it does not stop someone who can read the members' traffic.
type taggedSocket[Address comparable] struct {
	platform.Socket[Address]
	cluster, purpose string
	tag              atomic.Pointer[platform.Tag] // for sending
}

// setKeys derives the tags from the cluster's keys. The first key is for sending.
func (s *taggedSocket[Address]) setKeys(keys [][]byte) error {
	var tags []platform.Tag
	for _, key := range keys {
		tag, err := hkdf.Key(sha256.New, key, []byte(s.cluster), s.purpose, len(platform.Tag{}))
		if err != nil {
			return fmt.Errorf("derive a packet tag: %w", err)
		}
		tags = append(tags, platform.Tag(tag))
	}
	s.tag.Store(&tags[0])
	return s.AcceptOnly(tags)
}

// Send implements platform.Socket.
func (s *taggedSocket[Address]) Send(packet []byte, to Address) error {
	return s.Socket.Send(slices.Concat(s.tag.Load()[:], packet), to)
}

// Receive implements platform.Socket.
func (s *taggedSocket[Address]) Receive(buffer []byte) (n int, from Address, err error) {
	n, from, err = s.Socket.Receive(buffer)
	return copy(buffer, buffer[min(n, len(platform.Tag{})):n]), from, err
}
