// Package vm runs a package's Go tests inside a small virtual machine, to test kernel drivers that the host may lack,
// such as bonding, team, dummy and netem.
//
// The machine boots Debian's stock cloud kernel under QEMU's software emulation, so it needs neither KVM nor network
// access. Its initramfs contains only the test binary, the requested kernel modules and a minimal init. Booting and
// powering off take a few seconds. prepare.sh in this directory installs QEMU and fetches the kernel.
//
// A test on the host selects the tests to run inside:
//
//	func TestBondingDriver(t *testing.T) {
//		vm.Run(t, vm.Options{Package: "vipd/bond", Pattern: "^TestKernel"})
//	}
//
// Inside, the test binary runs as root, with its testdata below the working directory and VIPD_VM set in the
// environment. The loopback interface is down. Tests that need several hosts use network namespaces and veth pairs.
//
// The machine runs in virtual time: its clock counts instructions, as on a single CPU that executes 500 million per second. A
// slow or busy host therefore makes a test take longer, but does not change the times that the test measures. Only a machine
// that is connected to the host through [Options.Cable] runs in real time, and its timing is imprecise.
package vm
