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

// A datagram consists of a mark, a salt, a counter and encrypted data. The salt identifies one start of a daemon: 16
// random bytes. Together with the counter it is the nonce, so no nonce is ever used twice. AES-GCM's
// nonces have no room for such a salt. Random ones would be safe for only 2^32 datagrams (NIST SP 800-38D, 8.3), which the
// fastest profile sends in weeks.
const (
	datagramMark = 'v' // distinguishes datagrams from memberlist's packets on the same port
	saltSize     = 16
	headerSize   = 1 + chacha20poly1305.NonceSizeX
)

// maxSenders is the number of senders whose counters are remembered. It is larger than the number of members: otherwise
// senders would displace each other's counters, and repetitions would pass.
const maxSenders = 256

var (
	errForeign  = errors.New("the datagram is not from this cluster")
	errReplayed = errors.New("the datagram is a repetition")
)

// sealer encrypts and authenticates datagrams. They bypass memberlist, which creates a cipher for each packet and
// passes it between goroutines. At the rate of lease renewals, that took most of an idle node's processor time. Its
// methods may be called concurrently.
type sealer struct {
	cluster string
	ciphers atomic.Pointer[[]cipher.AEAD] // one for each key of the cluster; the first one is for sending
	salt    [saltSize]byte
	sent    atomic.Uint64

	mu       sync.Mutex
	known    map[[saltSize]byte]*sender // by salt
	received uint64                     // number of received datagrams
}

// sender is one start of a daemon.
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
			return fmt.Errorf("derive a key of datagrams: %w", err)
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
	packet = append(append(packet, datagramMark), s.salt[:]...)
	packet = binary.BigEndian.AppendUint64(packet, s.sent.Add(1))
	return (*s.ciphers.Load())[0].Seal(packet, packet[1:], data, nil)
}

// open decrypts a packet.
func (s *sealer) open(packet []byte) ([]byte, error) {
	if len(packet) < headerSize || packet[0] != datagramMark {
		return nil, errForeign
	}
	nonce := packet[1:headerSize]
	for _, c := range *s.ciphers.Load() {
		data, err := c.Open(nil, nonce, packet[headerSize:], nil)
		if err != nil {
			continue
		}
		if !s.accept([saltSize]byte(nonce), binary.BigEndian.Uint64(nonce[saltSize:])) {
			return nil, errReplayed
		}
		return data, nil
	}
	return nil, errForeign
}

// accept records the counter of an authentic datagram. It returns false if the datagram is or may be a repetition.
//
// If there are too many senders, a new one replaces the one that has been silent for the longest time. So an attacker who
// replays datagrams of former starts cannot displace active members, whose counters must not be forgotten.
func (s *sealer) accept(salt [saltSize]byte, counter uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.known[salt]
	if from == nil {
		if len(s.known) >= maxSenders {
			delete(s.known, slices.MinFunc(slices.Collect(maps.Keys(s.known)), func(a, b [saltSize]byte) int {
				return cmp.Compare(s.known[a].lastReceived, s.known[b].lastReceived)
			}))
		}
		from = &sender{}
		s.known[salt] = from
	}
	s.received++
	from.lastReceived = s.received
	return from.window.accept(counter)
}

// window remembers which counters a sender has used, in order to reject repeated datagrams. As in RFC 6479, counters
// older than the window count as used. The network may reorder some datagrams, but not that many.
type window struct {
	newest uint64
	seen   [windowBits/64 + 1]uint64 // a ring; one additional word, because the newest one is not full
}

const windowBits = 1024

// accept records a counter. It returns false if the counter was or may have been used.
func (w *window) accept(counter uint64) bool {
	if counter+windowBits <= w.newest {
		return false
	}
	if counter > w.newest {
		for word := w.newest/64 + 1; word <= counter/64 && word <= w.newest/64+uint64(len(w.seen)); word++ {
			w.seen[word%uint64(len(w.seen))] = 0
		}
		w.newest = counter
	}
	word, bit := &w.seen[counter/64%uint64(len(w.seen))], uint64(1)<<(counter%64)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	return true
}
