package mesh

import (
	"bytes"
	"errors"
	"testing"
)

func sealerOf(t testing.TB, key byte, cluster string) *sealer {
	t.Helper()
	s, err := newSealer([][]byte{bytes.Repeat([]byte{key}, 32)}, cluster)
	check(t, err)
	return s
}

func TestSealRoundTrip(t *testing.T) {
	from := sealerOf(t, 7, "one")
	to := sealerOf(t, 7, "one")
	for _, text := range []string{"", "renewal", "grant"} {
		data, err := to.open(from.seal([]byte(text)))
		check(t, err)
		if got := string(data); got != text {
			t.Errorf("%q was opened as %q", text, got)
		}
	}
	if len(to.known) != 1 {
		t.Errorf("got %d known senders, want 1", len(to.known))
	}
}

// Encrypting the same data twice gives different results, and no counter is used twice.
func TestNoncesDiffer(t *testing.T) {
	s := sealerOf(t, 7, "one")
	a, b := s.seal([]byte("x")), s.seal([]byte("x"))
	if bytes.Equal(a[:headerSize], b[:headerSize]) || bytes.Equal(a[headerSize:], b[headerSize:]) {
		t.Error("two datagrams have the same nonce or ciphertext")
	}
	if again := sealerOf(t, 7, "one"); again.salt == s.salt {
		t.Error("two processes have the same salt")
	}
}

func TestForgedDatagramIsRejected(t *testing.T) {
	ours := sealerOf(t, 7, "one")
	packet := ours.seal([]byte("renewal"))
	for name, by := range map[string]*sealer{
		"another key": sealerOf(t, 8, "one"), "another cluster": sealerOf(t, 7, "two"),
	} {
		if _, err := by.open(packet); err == nil {
			t.Errorf("opened with %s", name)
		}
		if len(by.known) > 0 {
			t.Errorf("with %s, state was kept for the sender", name)
		}
	}
	for i := range packet {
		corrupt := bytes.Clone(packet)
		corrupt[i] ^= 1
		if got, err := ours.open(corrupt); err == nil || got != nil {
			t.Fatalf("with byte %d changed: %q, %v", i, got, err)
		}
		if _, err := ours.open(packet[:i]); err == nil {
			t.Fatalf("opened with %d of %d bytes", i, len(packet))
		}
	}
}

func TestSenderTableIsBounded(t *testing.T) {
	to := sealerOf(t, 7, "one")
	for range 3 * maxSenders {
		_, err := to.open(sealerOf(t, 7, "one").seal([]byte("x")))
		check(t, err)
	}
	if len(to.known) > maxSenders {
		t.Errorf("got %d known senders, want at most %d", len(to.known), maxSenders)
	}
}

// An attacker replays datagrams of many old processes. That must not evict the replay window of an active sender.
func TestReplaysDoNotEvictActiveSender(t *testing.T) {
	to := sealerOf(t, 7, "one")
	from := sealerOf(t, 7, "one")
	first := from.seal([]byte("x"))
	_, err := to.open(first)
	check(t, err)
	for i := range 3 * maxSenders {
		_, err := to.open(sealerOf(t, 7, "one").seal([]byte("x")))
		check(t, err)
		_, err = to.open(from.seal([]byte("x")))
		check(t, err)
		if _, err := to.open(first); !errors.Is(err, errReplayed) {
			t.Fatalf("after %d other senders: got %v, want errReplayed", i+1, err)
		}
	}
}

func BenchmarkDatagram(b *testing.B) {
	from := sealerOf(b, 7, "one")
	to := sealerOf(b, 7, "one")
	data := make([]byte, 60)
	for b.Loop() {
		_, err := to.open(from.seal(data))
		check(b, err)
	}
}

// BenchmarkForeign measures the cost of rejecting a forged datagram, which limits the flood that a node can handle.
// One forgery has a random salt, the other a recorded one.
func BenchmarkForeign(b *testing.B) {
	to := sealerOf(b, 7, "one")
	recorded := sealerOf(b, 7, "one").seal(make([]byte, 60))
	recorded[headerSize] ^= 1
	for name, packet := range map[string][]byte{
		"random": sealerOf(b, 8, "one").seal(make([]byte, 60)), "recorded": recorded,
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := to.open(packet); err == nil {
					b.Fatal("opened")
				}
			}
		})
	}
}
