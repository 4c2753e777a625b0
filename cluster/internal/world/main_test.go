package world

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

// The overlay needs a single thread, and in virtual time usually only one goroutine is runnable anyway. With garbage
// collection as frequent as in a daemon, the same scenarios take much more CPU time.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	time.Local = time.UTC
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	os.Setenv("GODEBUG", "tracebacklabels=1,"+os.Getenv("GODEBUG")) // See labelWithReplay.
	os.Exit(m.Run())
}
