// Package task defines the instructions that the host passes to the machine's init.
package task

// Paths inside the machine.
const (
	File   = "/task.json" // the Task, as JSON
	Binary = "/test"      // the test binary
	Dir    = "/package"   // working directory of the test binary, with its testdata
)

// Device is the serial port that carries the test binary's output.
const Device = "/dev/ttyS1"

// ExitPrefix starts the last line on Device. The test binary's exit status follows it.
const ExitPrefix = "machine: tests ended with status "

// Task tells a machine's init what to run.
type Task struct {
	Modules []string // files to load, in this order
	Args    []string // arguments of the test binary
	Env     []string // its environment
	// RootCopy is set if the machine's disk has the root file system. It is where that appears again, read-only.
	RootCopy string
}
