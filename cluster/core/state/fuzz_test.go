package state

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Any log entry is either rejected or survives a round trip through Encode, and applying it does not panic.
func FuzzDecodeCommand(f *testing.F) {
	for _, cmd := range bootstrapCommands() {
		text, err := cmd.Encode()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	for _, text := range []string{
		`{"v":1,"at":"2026-01-02T12:00:00Z","assign":{"moves":[{"groups":[{"g":"web","s":1}],"to":"a","reason":"x"}]}}`,
		`{"v":1,"at":"2026-01-02T12:00:00Z","ended":{"processes":[{"node":"a","incarnation":"r-a"}],"failed":true}}`,
		`{"v":1,"at":"2026-01-02T12:00:00Z","set_successors":{"next":{"web":["b","a"],"x":null}}}`,
		`{"v":4,"at":"2026-01-02T12:00:00Z","restore":{"groups":[{"name":"x"}],"profile":{"renew":80000000,"lease":250000000,"margin":10000000},"last_generation":9}}`,
	} {
		f.Add([]byte(text))
	}
	base := New()
	for i, cmd := range bootstrapCommands() {
		base, _ = base.Apply(uint64(i+1), cmd)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		cmd, err := DecodeCommand(data)
		if err != nil {
			return
		}
		text, err := cmd.Encode()
		if err != nil {
			return // For example, a time that JSON cannot represent.
		}
		again, err := DecodeCommand(text)
		if err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		cmd.Version = again.Version // Encode chooses the lowest one that can represent the command.
		// Compare the resulting states instead of the commands, in which nil and empty lists differ.
		one, _ := base.Apply(100, cmd)
		two, _ := base.Apply(100, again)
		if d := cmp.Diff(encoded(t, one), encoded(t, two)); d != "" {
			t.Fatalf("state differs (-original +round trip):\n%s", d)
		}
	})
}

func encoded(t *testing.T, s *State) string {
	t.Helper()
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
