// Package world simulates whole clusters inside a test, in virtual time. It runs the daemon's own code, hashicorp/raft,
// memberlist, TLS and the real storage on hosts whose network, kernel and clock are simulated. Only tests import it.
//
//	func TestIsolatedHolder(t *testing.T) {
//		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
//			holder := w.Holder("g1")
//			w.Isolate(holder)
//			w.awaitTakeover("g1", holder, 1100*time.Millisecond)
//		})
//	}
//
// Split brain fails every scenario at the instant it occurs (split_brain.go), and random schedules also check that no
// acknowledged command is lost. A judge that sees only what clients see compares downtime with a table (judge.go). It has
// three uses:
//
//   - The events in everyday_events_test.go hit the setups in everyday_setups_test.go, alone and in pairs. The judge checks the
//     downtime and the recovery, and after a single event also the status and the history. `make test` plays a sample, and
//     `make long-world` every single event.
//   - Under more faults, only safety counts. Then a quorum heals, and has to serve its groups (freeze_test.go).
//   - In any other scenario, an outage may last as long as one failover, unless the scenario calls expect or judgeOnlySafety.
//
// A failure prints the last events, the logs of all nodes, and the command that repeats the run.
//
// The make targets build the tests with an overlay of the Go runtime, with which a seed determines the whole run; see
// overlay/generate. Plain `go test` works too, but then goroutines run in another order each time.
//
// Goroutines cannot be killed. After kill -9, those of the old process keep running, but they have no effect on the
// network or the kernel, and the next process gets a copy of the disk.
package world
