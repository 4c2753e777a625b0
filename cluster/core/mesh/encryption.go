package mesh

import (
	"cmp"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/crypto/chacha20poly1305"
)

// A datagram consists of a mark, a salt, a counter and the ciphertext. The salt is random for each process and forms
// the nonce together with the counter, so no nonce repeats. AES-GCM's nonce is too short for that, and random nonces
// would be safe for only 2^32 datagrams (NIST SP 800-38D, section 8.3).
const (
	datagramMark = 'v' // distinguishes datagrams from memberlist's packets on the same port
	saltSize     = 16
	headerSize   = 1 + chacha20poly1305.NonceSizeX
)

// maxSenders is the number of senders whose counters are remembered. It must exceed the number of members, or they
// would evict each other and replays would be accepted.
const maxSenders = 256

var (
	errForeign  = errors.New("the datagram is not from this cluster")
	errReplayed = errors.New("the datagram is a replay")
)

// sealer encrypts and authenticates datagrams. They bypass memberlist, which would queue lease renewals behind gossip.
// A sealer is safe for concurrent use.
type sealer struct {
	cluster string
	ciphers atomic.Pointer[[]cipher.AEAD] // one for each key of the cluster; the first one is for sending
	salt    [saltSize]byte
	sent    atomic.Uint64

	mu       sync.Mutex
	known    map[[saltSize]byte]*sender // by salt
	received uint64                     // number of received datagrams
}

// sender is one process of a peer.
type sender struct {
	window       window
	lastReceived uint64 // the value of sealer.received at its last datagram
}

func newSealer(keys [][]byte, cluster string) (*sealer, error) {
	s := &sealer{cluster: cluster, known: map[[saltSize]byte]*sender{}}
	rand.Read(s.salt[:])
	return s, s.set(keys)
}

// set replaces the keys. The first one is for sending.
func (s *sealer) set(keys [][]byte) error {
	var ciphers []cipher.AEAD
	for _, key := range keys {
		derived, err := hkdf.Key(sha256.New, key, []byte(s.cluster), "vipd datagram", chacha20poly1305.KeySize)
		if err != nil {
			return fmt.Errorf("derive a datagram key: %w", err)
		}
		aead, err := chacha20poly1305.NewX(derived)
		if err != nil {
			return err
		}
		ciphers = append(ciphers, aead)
	}
	s.ciphers.Store(&ciphers)
	return nil
}

// seal encrypts data.
func (s *sealer) seal(data []byte) []byte {
	packet := make([]byte, 0, headerSize+len(data)+chacha20poly1305.Overhead)
	packet = append(packet, datagramMark)
	packet = append(packet, s.salt[:]...)
	packet = binary.BigEndian.AppendUint64(packet, s.sent.Add(1))
	return (*s.ciphers.Load())[0].Seal(packet, packet[1:], data, nil)
}

// open decrypts a packet.
func (s *sealer) open(packet []byte) ([]byte, error) {
	if len(packet) < headerSize || packet[0] != datagramMark {
		return nil, errForeign
	}
	nonce := packet[1:headerSize]
	salt, counter := [saltSize]byte(nonce), binary.BigEndian.Uint64(nonce[saltSize:])
	if s.hasSeen(salt, counter) { // Each further link delivers a copy, which is not worth decrypting.
		return nil, errReplayed
	}
	for _, c := range *s.ciphers.Load() {
		data, err := c.Open(nil, nonce, packet[headerSize:], nil)
		if err != nil {
			continue
		}
		if !s.accept(salt, counter) {
			return nil, errReplayed
		}
		return data, nil
	}
	return nil, errForeign
}

// hasSeen reports whether accept would refuse a counter. It changes nothing, so the datagram need not be authentic.
func (s *sealer) hasSeen(salt [saltSize]byte, counter uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.known[salt]
	return from != nil && from.window.has(counter)
}

// accept records the counter of an authentic datagram. It returns false if the datagram may be a replay.
//
// When the table is full, the least recently active sender is evicted, so replaying datagrams of old processes cannot
// evict active members.
func (s *sealer) accept(salt [saltSize]byte, counter uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.known[salt]
	if from == nil {
		if len(s.known) >= maxSenders {
			s.evictOldest()
		}
		from = &sender{}
		s.known[salt] = from
	}
	s.received++
	from.lastReceived = s.received
	return from.window.accept(counter)
}

// evictOldest forgets the least recently active sender. The caller holds mu.
func (s *sealer) evictOldest() {
	oldest := slices.MinFunc(slices.Collect(maps.Keys(s.known)), func(a, b [saltSize]byte) int {
		return cmp.Compare(s.known[a].lastReceived, s.known[b].lastReceived)
	})
	delete(s.known, oldest)
}

// window is a sliding anti-replay window as in RFC 6479. Counters older than the window count as used.
type window struct {
	newest uint64
	seen   [windowWords]uint64 // a ring of bits, indexed by counter
}

const (
	windowBits  = 1024
	windowWords = windowBits/64 + 1 // one more, because the newest word is only partly used
)

// has reports whether a counter was or may have been used.
func (w *window) has(counter uint64) bool {
	return counter <= w.newest && (w.newest-counter >= windowBits || w.seen[counter/64%windowWords]&(1<<(counter%64)) != 0)
}

// accept records a counter. It returns false if the window has it already.
func (w *window) accept(counter uint64) bool {
	if w.has(counter) {
		return false
	}
	if counter > w.newest {
		// Clear the words that the window slides over, but each at most once.
		last := min(counter/64, w.newest/64+windowWords)
		for word := w.newest/64 + 1; word <= last; word++ {
			w.seen[word%windowWords] = 0
		}
		w.newest = counter
	}
	w.seen[counter/64%windowWords] |= 1 << (counter % 64)
	return true
}
