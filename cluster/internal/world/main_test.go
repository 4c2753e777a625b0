package world

import (
	"os"
	"runtime"
	"runtime/debug"
	"testing"
)

// In virtual time, usually only one goroutine is runnable. With more threads, and with garbage collection as frequent as
// in a daemon, the same scenarios take 50 % more CPU time.
func TestMain(m *testing.M) {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	os.Exit(m.Run())
}
