package vrrp_test

import (
	"testing"

	"vipd/vrrp"

	"github.com/google/go-cmp/cmp"
)

// FuzzParse checks that Parse never panics, and that accepted input survives a round trip through Marshal.
func FuzzParse(f *testing.F) {
	for _, tt := range golden {
		f.Add(tt.bytes, tt.wire.Dst.Is6(), tt.wire.ChecksumAsV2)
		f.Add(join(tt.bytes, make([]byte, 2)), tt.wire.Dst.Is6(), false)
	}
	f.Add([]byte{0x31, 1, 1, 0, 0xff, 0xff, 0, 0}, true, false) // reserved bits set
	f.Fuzz(func(t *testing.T, b []byte, ipv6, asV2 bool) {
		w := wire4
		if ipv6 {
			w = wire6
		}
		w.ChecksumAsV2 = asV2 && !ipv6
		first, err := vrrp.Parse(b, w)
		if err != nil {
			return
		}
		again := first.Marshal(w)
		second, err := vrrp.Parse(again, w)
		if err != nil {
			t.Fatalf("Parse(%x) of a marshalled advert: %v", again, err)
		}
		if diff := cmp.Diff(first, second, equalAddr); diff != "" {
			t.Fatalf("round trip changed the advert (-first +second):\n%s", diff)
		}
	})
}
