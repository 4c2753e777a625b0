package world

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A group stays on its holder while hosts join, and nobody warns. It is also held if one host dies at any moment after the last one has
// joined.
func TestHeldWhileHostsJoin(t *testing.T) {
	for after := range 6 {
		s := Setup{Hosts: 3, Groups: 1, Seed: uint64(after)}
		root := tempDir(t)
		defer os.RemoveAll(root)
		var w *World
		synctest.Test(t, func(*testing.T) {
			w = newWorld(s, root)
			defer w.end()
			w.attempt(func() {
				w.initCluster(w.Host("a"))
				w.background.Go(w.watch)
				w.join(w.Host("a"), w.Host("b"))
				w.join(w.Host("a"), w.Host("c"))
				if strings.Contains(w.journal.String(), "level=WARN") {
					w.Fail("a host warns, although nothing has failed")
				}
				time.Sleep(time.Duration(after) * 50 * time.Millisecond)
				w.Hosts(w.Holder("g1"))[0].Kill()
				time.Sleep(time.Second)
				if gap := w.longestGap(); gap > 2*checkInterval {
					w.Fail("nobody answered for %v", gap)
				}
			})
		})
		w.report(t)
	}
}
