// Package harness runs clusters of real daemons on the hosts of a [lab.Lab], and controls each daemon through its unix
// socket. Tests use [New]. The benchmarks and the demo use [Create], which does not depend on package testing.
//
// The harness never sleeps for a fixed time. [Await] polls a condition until it holds or the context is done.
package harness
