package world

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"
)

var mustBeExact = flag.Bool("world.exact", false, "fail unless the tests were built with the overlay")

// A seed gives the same trace in another process with another garbage collector, and after other scenarios have run.
func TestOneSeedGivesOneRun(t *testing.T) {
	if runtimeSeed == nil && !*mustBeExact {
		t.Skip("needs the overlay, which `make test` uses")
	}
	const seed = 5
	setup := Setup{Hosts: 3, Groups: 3, Witness: true}
	play := func(seed uint64) string {
		setup.Seed = seed
		w := run(t, setup, func(w *World) { w.playRandomSchedules(1, true) })
		return fmt.Sprintf("trace %08x", w.journal.checksum)
	}
	const childVariable = "WORLD_PRINT_TRACE"
	if os.Getenv(childVariable) != "" {
		fmt.Println(play(seed))
		return
	}

	other := play(seed + 1)
	want := play(seed)
	if other == want {
		t.Errorf("two seeds gave %s", want)
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestOneSeedGivesOneRun$", "-world.exact")
	child.Env = append(os.Environ(), childVariable+"=1", "GOGC=50", "TZ=Asia/Tokyo")
	output, err := child.CombinedOutput()
	if got := regexp.MustCompile(`trace \w+`).Find(output); err != nil || string(got) != want {
		t.Errorf("another process gave %q and %v, want %s:\n%s", got, err, want, output)
	}
}
