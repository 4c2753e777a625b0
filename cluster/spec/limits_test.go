package spec

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// allocatedBy returns how many bytes f allocates in total. Tests that use it must not run in parallel.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestParseBoundsAllocation(t *testing.T) {
	const limit = 64 << 20
	for name, text := range map[string]string{
		"a flow list of 4 MB":  "groups: [" + strings.Repeat("{},", 1<<20) + "]",
		"a block list of 4 MB": "groups:\n" + strings.Repeat("-\n", 2<<20-10),
		"one long list":        "groups: [" + strings.Repeat("{},", 50_000) + "]",
		"aliases of a long list": "groups: [&g {nodes: [" + strings.Repeat("a,", 10_000) + "]}" +
			strings.Repeat(",*g", 4000) + "]",
		"aliases of a long string": "groups: [&g {name: " + strings.Repeat("a", 1<<20) + "}" +
			strings.Repeat(",*g", 4000) + "]",
	} {
		data := []byte(text)
		var err error
		got := allocatedBy(func() { _, err = Parse("f", data) })
		if err == nil || (got > limit && !raceEnabled()) {
			t.Errorf("%s: allocated %d MB, want at most %d; error: %.100v", name, got>>20, limit>>20, err)
		}
	}
}

func TestCheckJSONSize(t *testing.T) {
	list := func(element string, n int) string { return "[" + strings.Repeat(element+",", n-1) + element + "]" }
	for _, tt := range []struct {
		name, text string
		want       error
	}{
		{"the longest list", list("{}", maxListLength), nil},
		{"one more", list("{}", maxListLength+1), ErrTooLarge},
		{"many short lists", list(list("null", 1000), 1000), ErrTooLarge},
		{"deep nesting", strings.Repeat("[", 1000), ErrTooLarge},
		{"commas in a string", `["\"` + strings.Repeat(",", maxValues) + `"]`, nil},
		{"a list after an escaped backslash", `["\\",` + list("0", maxListLength+1) + "]", ErrTooLarge},
		{"malformed input", `]],"\`, nil},
	} {
		if err := CheckJSONSize([]byte(tt.text)); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, err, tt.want)
		}
	}
}

func TestLargestSpecificationFitsLimits(t *testing.T) {
	var text strings.Builder
	text.WriteString("checks: [{name: c, process: nginx}]\ngroups:\n")
	for i := range MaxGroups {
		fmt.Fprintf(&text, "- name: g%d\n  checks: [c]\n  priorities: {a: 1, b: 2, c: 3}\n  addresses:\n", i)
		for j := range MaxAddresses / MaxGroups {
			fmt.Fprintf(&text, "  - {address: 10.%d.%d.%d/24, interface: eth0}\n", i>>8, i&255, j+1)
		}
	}
	encoded, err := json.Marshal(mustParse(t, text.String()))
	if err = errors.Join(err, CheckJSONSize(encoded)); err != nil {
		t.Error(err)
	}
}

func TestReadFileStopsAtLimit(t *testing.T) {
	if _, err := ReadFile("/dev/zero", 1<<10); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}

// raceEnabled reports whether the race detector is on. It makes sync.Pool discard items, which inflates allocation, so
// `make test` also runs the allocation test without it.
func raceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
