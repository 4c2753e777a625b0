// Package world simulates whole clusters inside a test, in virtual time. It runs the daemon's own code, hashicorp/raft,
// memberlist, TLS and the real storage on hosts whose network, kernel and clock are simulated. Only tests import it.
//
//	func TestIsolatedHolder(t *testing.T) {
//		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
//			holder := w.Holder("g1")
//			w.Isolate(holder)
//			w.Within(1100*time.Millisecond, "the holder changes", func() bool { return w.Holder("g1") != holder })
//		})
//	}
//
// Every scenario checks the first two guarantees of docs/design.md, whatever else it asserts. Split brain fails the test
// at the instant it occurs (split_brain.go). So does downtime beyond one lease, unless a documented exception applies
// (availability.go and exceptions.go). Random schedules also check that no acknowledged command is lost. A failure
// prints the last events, the logs of all nodes, and the command that repeats the run.
//
// The make targets build the tests with an overlay of the Go runtime, with which a seed determines the whole run; see
// overlay/generate. Plain `go test` works too, but then goroutines run in another order each time.
//
// Goroutines cannot be killed. After kill -9, those of the old process keep running, but they have no effect on the
// network or the kernel, and the next process gets a copy of the disk.
package world
