package mesh

import (
	"testing"

	"pgregory.net/rapid"
)

// Each counter is accepted at most once. If it is near the newest one, it is always accepted, in any order.
func TestWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w window
		seen := map[uint64]bool{}
		at := rapid.Uint64Range(1, 1<<40).Draw(t, "start")
		var newest uint64
		for range rapid.IntRange(1, 200).Draw(t, "datagrams") {
			at += rapid.SampledFrom([]uint64{1, 1, 2, 63, 64, 65, 900, windowBits, 1 << 20}).Draw(t, "step")
			delay := rapid.SampledFrom([]uint64{0, 0, 1, 64, 500, windowBits, 3 * windowBits}).Draw(t, "delay")
			counter := at - min(at-1, delay)
			inWindow := counter+windowBits-64 > newest
			accepted := w.accept(counter)
			switch {
			case accepted && seen[counter]:
				t.Fatalf("%d was accepted twice", counter)
			case !accepted && !seen[counter] && inWindow:
				t.Fatalf("%d was rejected, although the newest counter is %d", counter, newest)
			}
			seen[counter] = seen[counter] || accepted
			newest = max(newest, counter)
		}
	})
}

func TestReplayedDatagramIsRejected(t *testing.T) {
	from := sealerOf(t, 7, "one")
	to := sealerOf(t, 7, "one")
	first := from.seal([]byte("first"))
	second := from.seal([]byte("second"))
	for i, packet := range [][]byte{second, first} {
		if _, err := to.open(packet); err != nil {
			t.Fatalf("datagram %d, out of order: %v", i, err)
		}
	}
	for i, packet := range [][]byte{first, second} {
		if got, err := to.open(packet); err == nil || got != nil {
			t.Errorf("datagram %d, replayed: %q, %v", i, got, err)
		}
	}
	for range 2 * windowBits {
		if _, err := to.open(from.seal(nil)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := to.open(first); err == nil {
		t.Error("a replay from before the window was accepted")
	}
}
