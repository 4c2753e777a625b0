// Package world simulates whole clusters inside a test, in virtual time. It runs the daemon's own code, hashicorp/raft,
// memberlist, TLS and the real storage on hosts whose network, kernel and clock are simulated. Only tests import it.
//
//	func TestCutOffHolder(t *testing.T) {
//		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
//			holder := w.Holder("g1")
//			w.CutOff(holder)
//			w.Within(1100*time.Millisecond, "another host serves", func() bool { return w.Holder("g1") != holder })
//		})
//	}
//
// Every scenario checks two invariants. Split brain fails the test at the instant it occurs. So does a group that stays
// without a holder although a quorum is healthy; that check allows for elections, and TestAvailability sets the tight
// bounds. Random schedules also check that no acknowledged command is lost. A failure prints all events and the logs of
// all nodes.
//
// Goroutines cannot be killed. After kill -9, those of the old process keep running, but they have no effect on the
// network or the kernel, and they write to a copy of the disk.
package world
