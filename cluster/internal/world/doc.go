// Package world runs whole clusters inside a test, in virtual time: the daemon's own code, hashicorp/raft, memberlist,
// TLS and the real storage, on hosts whose network, kernel and clock are simulated. A minute of cluster life takes a
// tenth of a second. It is for tests alone.
//
//	func TestCutOffHolder(t *testing.T) {
//		Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
//			holder := w.Holder("g1")
//			w.CutOff(holder)
//			w.Within(1100*time.Millisecond, "another host answers", func() bool { return w.Holder("g1") != holder })
//		})
//	}
//
// The world watches all the time: two hosts that answer for one address fail the test, and so does a command that was
// acknowledged and got lost. A failure prints what happened when, and the logs of all nodes.
//
// Goroutines cannot be killed. After kill -9 those of the old process go on, but nothing they do leaves it any more,
// and they write to a copy of the disk.
package world
