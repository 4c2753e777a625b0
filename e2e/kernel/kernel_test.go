// Package kernel runs other packages' tests in a virtual machine, if they need drivers that the host may lack or change
// the clock's rate. Outside the machine, those tests skip themselves.
package kernel

import (
	"strings"
	"testing"

	"vipd/e2e/vm"
)

func TestBondingDriver(t *testing.T) {
	t.Parallel()
	vm.Run(t, vm.Options{
		Package:  "vipd/bond",
		Pattern:  "^TestKernel",
		Modules:  []string{"bonding", "veth", "bridge", "8021q", "macvlan", "team", "team_mode_activebackup"},
		Programs: []string{"ip"},
	})
}

func TestFenceWithIPVS(t *testing.T) {
	t.Parallel()
	vm.Run(t, vm.Options{
		Package:  "vipd/vip/fence",
		Pattern:  "^TestEveryPathInEveryState$/^IPVS",
		Modules:  []string{"veth", "nf_tables", "nft_*", "ip_vs", "ip_vs_rr"},
		Programs: []string{"ip", "nft", "ipvsadm"},
	})
}

// The fence depends on details of nftables, so its renewals are tested on Debian's older kernel too.
func TestLongFence(t *testing.T) {
	t.Parallel()
	vm.Run(t, vm.Options{
		Package:  "vipd/vip/fence",
		Pattern:  "^Test(SlowClock|FastClock|Renewal|Forged|SavedRuleset|FenceShuts)",
		Programs: []string{"ip", "nft"},
	})
}

func TestLongWholeFence(t *testing.T) {
	vm.Run(t, vm.Options{
		Package:  "vipd/vip/fence",
		Pattern:  "^Test",
		Args:     []string{"-test.skip=^TestLong"},
		Modules:  append([]string{"ip_vs", "ip_vs_rr", "br_netfilter"}, vm.DefaultModules...),
		Programs: []string{"ip", "nft", "ipvsadm"},
	})
}

// The netlink interface of conntrack differs between kernels.
func TestLongConnections(t *testing.T) {
	vm.Run(t, vm.Options{
		Package:  "vipd/vip/connections",
		Pattern:  "^Test(Clients|Connections|Forget|Conntrack)",
		Args:     []string{"-test.parallel=1"},
		Modules:  []string{"veth", "nf_tables", "nft_*", "nf_conntrack_netlink", "inet_diag", "tcp_diag"},
		Programs: []string{"ip", "nft"},
	})
}

func TestLongVirtualMACInVRF(t *testing.T) {
	vm.Run(t, vm.Options{
		Package:  "vipd/vrrp",
		Pattern:  "^TestKernel",
		Modules:  []string{"veth", "macvlan", "vrf"},
		Programs: []string{"ip"},
	})
}

// Some findings of `vipctl doctor` need a kernel with flowtables, loadable modules and cgroups of its own.
func TestLongDoctorRemedies(t *testing.T) {
	vm.Run(t, vm.Options{
		Package:   "vipd/cmd/vipctl/doctor",
		Pattern:   "^TestKernel",
		Modules:   []string{"veth", "loop", "bonding", "nf_tables", "nft_ct", "nft_nat", "nft_chain_nat", "nft_flow_offload", "nf_flow_table_inet"},
		Programs:  strings.Fields("sh cat cp grep mkdir mount umount mkfs.ext4 e2fsck dmesg ip nft ping modprobe depmod rmmod"),
		MemoryMiB: 1024,
	})
}
