package doctor

import (
	"context"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cmd/vipd/nodefile"
	"vipd/e2e/vm"
)

// onMachine returns a host with one virtual IP. These tests change the kernel for good, so package e2e/kernel runs them.
func onMachine(t *testing.T) Host {
	if !vm.Inside() {
		t.Skip("runs in a virtual machine; see e2e/kernel")
	}
	group := state.Group{Name: "web", Addresses: []state.Address{{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "lo"}}}
	return Host{Root: "/", Status: &api.Status{}, Spec: &spec.Spec{Groups: []state.Group{group}}}
}

func shell(t *testing.T, commands string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", commands).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", commands, err, out)
	}
	return string(out)
}

// remedyOf returns the part of a remedy that pattern matches.
func remedyOf(t *testing.T, check func(context.Context) []Finding, text, pattern string) string {
	t.Helper()
	found := check(t.Context())
	i := slices.IndexFunc(found, func(f Finding) bool { return strings.Contains(f.Text, text) })
	if i < 0 || !regexp.MustCompile(pattern).MatchString(found[i].Remedy) {
		t.Fatalf("found %+v, want %q with a remedy like %q", found, text, pattern)
	}
	return regexp.MustCompile(pattern).FindString(found[i].Remedy)
}

func expectMended(t *testing.T, check func(context.Context) []Finding) {
	t.Helper()
	if found := check(t.Context()); len(found) > 0 {
		t.Errorf("after the remedy: %+v", found)
	}
}

func TestKernelFlowtableRemedy(t *testing.T) {
	h := onMachine(t)
	shell(t, `
		for n in 1 2; do
			ip netns add n$n; ip link add v$n up type veth peer eth0 netns n$n; ip address add 10.$n.0.1/24 dev v$n
			ip -n n$n link set eth0 up; ip -n n$n address add 10.$n.0.2/24 dev eth0; ip -n n$n route add default via 10.$n.0.1
		done
		echo 1 >/proc/sys/net/ipv4/ip_forward
		nft 'table ip t {
			flowtable fast { hook ingress priority 0; devices = { v1, v2 }; }
			chain in { type nat hook prerouting priority dstnat; ip daddr 192.0.2.10 dnat to 10.2.0.2; }
			chain through { type filter hook forward priority 0; flow add @fast; }
		}'`)
	defer shell(t, "nft flush ruleset")
	condition := remedyOf(t, h.checkUnfenced, "flowtable", "ct status[^`]*")
	shell(t, "nft flush chain t through; nft 'add rule t through "+condition+" counter flow add @fast'")
	expectMended(t, h.checkUnfenced)

	reachesFlowtable := func(target string) bool {
		return !strings.Contains(shell(t, "ip netns exec n1 ping -c 2 -i .01 "+target+"; nft list chain t through"), "counter packets 0 ")
	}
	if reachesFlowtable("192.0.2.10") || !reachesFlowtable("10.2.0.2") {
		t.Error("the rule must offload all connections except translated ones")
	}
}

func TestKernelSlowDiskRemedy(t *testing.T) {
	h := onMachine(t)
	h.File.DataDir = "/tmp/data"
	shell(t, `
		mkdir /tmp/data /tmp/fast /tmp/cgroup; mount -t cgroup2 none /tmp/cgroup
		mkfs.ext4 -q -O ^has_journal /tmp/disk 300M; mount -o loop /tmp/disk /tmp/data
		mount -t tmpfs -o size=400M none /tmp/fast
		echo +io >/tmp/cgroup/cgroup.subtree_control; mkdir /tmp/cgroup/slow
		echo 7:0 wiops=10 >/tmp/cgroup/slow/io.max; echo $PPID >/tmp/cgroup/slow/cgroup.procs`)
	remedyOf(t, h.checkDisk, "fsync", "copy it to a faster disk with `cp -a`, and mount the copy at /tmp/data")
	shell(t, "cp -a /tmp/data /tmp/fast; mount --bind /tmp/fast/data /tmp/data")
	expectMended(t, h.checkDisk)
}

func TestKernelFailedDiskRemedy(t *testing.T) {
	h := onMachine(t)
	h.File.DataDir = "/tmp/failed"
	shell(t, `
		mkdir /tmp/failed; mkfs.ext4 -q /tmp/faulty 300M; mount -o loop,errors=remount-ro /tmp/faulty /tmp/failed
		device=$(grep ' /tmp/failed ' /proc/mounts | grep -o 'loop[0-9]*')
		echo 'bad sector' >/sys/fs/ext4/$device/trigger_fs_error`)
	diagnosis := remedyOf(t, h.checkDisk, "cannot write", "dmesg")
	shell(t, diagnosis+" | grep 'bad sector'; umount /tmp/failed; e2fsck -p /tmp/faulty || :; mount -o loop /tmp/faulty /tmp/failed")
	expectMended(t, h.checkDisk)
}

// The machine has its modules in /modules, where modprobe does not look.
func TestKernelModuleRemedies(t *testing.T) {
	h := onMachine(t)
	h.File = nodefile.File{Fence: nodefile.FenceNFTables, Bonds: make([]bond.Config, 1)}
	const directory = "d=/lib/modules/$(cat /proc/sys/kernel/osrelease); mkdir -p $d; "
	shell(t, directory+`: >$d/modules.dep
		while grep -q '^nf_tables ' /proc/modules; do for m in $(grep -o '^nf[a-z0-9_]*' /proc/modules); do rmmod $m || :; done; done
		rmmod bonding`)

	diagnosis := remedyOf(t, h.checkKernel, "nftables", "modprobe nf_tables")
	if out := shell(t, "! "+diagnosis); !strings.Contains(out, "not found in directory /lib/modules") {
		t.Errorf("%s says %q", diagnosis, out)
	}
	load := remedyOf(t, h.checkKernel, "no bonding driver", "modprobe .*")
	shell(t, directory+"cp /modules/* $d; depmod; "+diagnosis+"; "+load+"; ip link add bond7 type bond")
	expectMended(t, h.checkKernel)
}
