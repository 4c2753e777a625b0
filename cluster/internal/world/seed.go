package world

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"runtime/pprof"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

var (
	seedFlag   = flag.Uint64("world.seed", 0, "vary all scenarios by this seed, and play only this seed in random searches")
	searchTime = flag.Duration("world.for", 0, "play new seeds in random searches for this long, from -world.seed if set")
)

// runtimeSeed is where the Go runtime reads the seed of the next bubble. It is nil unless the tests were built with the
// overlay; see overlay/generate.
var runtimeSeed *uint64

// simulate calls play with a new world in virtual time, and returns that world when everything in it has ended. With the
// overlay, the setup and the scenario determine the whole run.
func simulate(t *testing.T, s Setup, play func(*World)) (w *World) {
	t.Helper()
	root := tempDir(t)
	defer os.RemoveAll(root)
	cryptotest.SetGlobalRandom(t, s.Seed)
	if runtimeSeed != nil {
		*runtimeSeed = s.Seed
	}
	synctest.Test(t, func(*testing.T) {
		w = newWorld(s, root)
		defer w.end()
		w.attempt(func() { play(w) })
	})
	return w
}

// tempDir creates a directory, in memory if possible, because the simulator decides how fast disks are. Its name always
// has the same length, because the path can appear in messages that the nodes truncate.
func tempDir(t *testing.T) string {
	name := fmt.Sprintf("vipd-world-%08x-%016x", os.Getpid(), time.Now().UnixNano())
	if root := filepath.Join("/dev/shm", name); os.Mkdir(root, 0o700) == nil {
		return root
	}
	return t.TempDir()
}

// searchSeeds returns the seeds that a random search plays: the fixed ones, unless a flag asks for others.
func searchSeeds(fixed []uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		began := time.Now()
		switch {
		case *searchTime > 0:
			seed := *seedFlag
			if seed == 0 {
				seed = uint64(began.UnixMicro()) // Searches that start at different times share no seed.
			}
			for ; time.Since(began) < *searchTime; seed++ {
				fmt.Println("seed", seed) // This shows the progress, and which seed hangs.
				if !yield(seed) {
					return
				}
			}
		case *seedFlag != 0:
			yield(*seedFlag)
		default:
			for _, seed := range fixed {
				if !yield(seed) {
					return
				}
			}
		}
	}
}

// labelWithReplay returns the command that runs a test or subtest again with a seed. It also makes that command a label of
// the calling goroutine and of all that it starts, because a panic in a daemon ends the process with only a traceback.
func labelWithReplay(test string, seed uint64) string {
	var levels []string
	for level := range strings.SplitSeq(test, "/") {
		levels = append(levels, regexp.QuoteMeta(level))
	}
	pattern := strings.ReplaceAll(strings.Join(levels, "/"), "'", ".")
	command := fmt.Sprintf("make replay RUN='%s' SEED=%d", pattern, seed)
	if runtimeSeed == nil {
		command += " (this binary was built without the overlay, so that run will differ)"
	}
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("replay", command)))
	return command
}
