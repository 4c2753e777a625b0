package vm

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"vipd/e2e/need"
)

// Env is set in the environment of a test binary that runs inside a machine.
const Env = "VIPD_VM"

// Inside reports whether this process runs inside a machine that Run started.
func Inside() bool { return os.Getenv(Env) != "" }

// runTimeout is the timeout for boot and tests together. It only catches a machine that hangs, because emulation can be ten
// times slower on a busy host.
const runTimeout = 40 * time.Minute

// Options selects the tests and configures the machine.
type Options struct {
	// Package is the import path whose tests are run.
	Package string
	// Pattern is given to the test binary as -test.run.
	Pattern string
	// Args are additional arguments of the test binary, such as "-test.short".
	Args []string
	// Env lists additional environment variables of the test binary, as NAME=value.
	Env []string
	// Modules are the kernel modules to load, in this order and after their
	// dependencies. A name may end in * ("nft_*"). Nil means DefaultModules.
	Modules []string
	// Programs lists host programs, such as "ip", to copy into the machine at the same path, with their shared
	// libraries.
	Programs []string
	// Files lists further files to copy into the machine. The test binary finds them under the same paths, even relative ones.
	Files []string
	// Root is an optional directory with a Linux system, given like Files, which becomes the machine's root file system. It also
	// appears unchanged at that path. The test binary sees the system's programs, and its writes stay in memory.
	Root string
	// MemoryMiB is the machine's memory. Zero means 512.
	MemoryMiB int
	// Cable is an optional tap device for the machine's eth0, and MAC is that interface's address. A machine with a cable
	// runs in real time.
	Cable *os.File
	MAC   net.HardwareAddr
}

// DefaultModules are loaded when Options.Modules is nil.
var DefaultModules = []string{
	"bonding", "veth", "bridge", "team", "team_mode_*", "dummy", "8021q", "macvlan",
	"ifb", "vrf", "vxlan", "nf_tables", "nft_*", "sch_netem",
}

// Run builds a package's test binary, boots a machine that runs it, and reports each test inside as a subtest of t with
// the same name, output and outcome. t fails if the machine crashes, hangs or runs no test.
//
// If QEMU or the kernel is missing, the test is skipped, or fails with CI=true. With -short it is always skipped.
func Run(t *testing.T, o Options) {
	t.Helper()
	m := prepare(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
	defer cancel()
	var got results
	start := time.Now()
	err := m.run(ctx, func(line string) {
		got.add(line)
		t.Log(line)
	})
	t.Logf("machine ran for %s", time.Since(start).Round(10*time.Millisecond))
	report(t, got)
	if err != nil {
		t.Errorf("%v\nlast lines of the machine's console:\n%s", err, m.console())
	}
}

// prepare returns a machine that is ready to start. It skips or fails the test as described for [Run].
func prepare(t *testing.T, o Options) machine {
	t.Helper()
	need.Time(t)
	o = withDefaults(o)
	kernel, err := findKernel()
	if err != nil {
		need.OK(t, err)
	}
	dir := t.TempDir()
	image := filepath.Join(dir, "initrd")
	if err := buildImage(t.Context(), kernel, o, dir, image); err != nil {
		t.Fatal(err)
	}
	m := machine{kernel: kernel, image: image, dir: dir, options: o}
	if o.Root != "" {
		if out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", "-d", o.Root, m.diskFile(), "1G").CombinedOutput(); err != nil {
			t.Fatalf("pack %s: %v: %s", o.Root, err, out)
		}
	}
	return m
}

// report turns the results from inside the machine into subtests of t.
func report(t *testing.T, got results) {
	t.Helper()
	for _, test := range got.tests {
		t.Run(test.name, func(t *testing.T) {
			switch test.outcome {
			case passed:
			case skipped:
				t.Skip(test.output())
			case failed:
				t.Error(test.output())
			default:
				t.Errorf("never finished\n%s", test.output())
			}
		})
	}
	if len(got.tests) == 0 {
		t.Error("no test ran inside the machine")
	}
	if !got.exited {
		t.Error("the machine stopped before its tests finished")
	} else if got.code != 0 {
		t.Errorf("the test binary exited with status %d", got.code)
	}
}

func withDefaults(o Options) Options {
	if o.MemoryMiB == 0 {
		o.MemoryMiB = 512
	}
	if o.Modules == nil {
		o.Modules = DefaultModules
	}
	if o.Root != "" {
		o.Modules = slices.Concat(o.Modules, []string{"virtio_pci", "virtio_blk", "overlay"})
	}
	return o
}
