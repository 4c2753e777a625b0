package mesh

import (
	"bytes"
	"testing"
)

// FuzzOpen checks that only datagrams sealed with the cluster's key are opened, and that others leave no state behind.
func FuzzOpen(f *testing.F) {
	f.Add([]byte{}, false)
	f.Add([]byte("v"), false)
	f.Add(sealerOf(f, 7, "one").seal([]byte("renewal")), false)
	f.Add([]byte("renewal"), true)
	f.Fuzz(func(t *testing.T, data []byte, seal bool) {
		to := sealerOf(t, 8, "one")
		if !seal {
			if _, err := to.open(data); err == nil || len(to.known) > 0 {
				t.Fatalf("open(%x) = %v with %d known senders, want an error and none", data, err, len(to.known))
			}
			return
		}
		if got, err := to.open(sealerOf(t, 8, "one").seal(data)); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("sealed %x, opened %x, %v", data, got, err)
		}
	})
}
