package systemd

// These tests run in a virtual machine, which has the bonding driver and lets each host run udev.

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
	"vipd/e2e/vm"
)

const tutorialFiles = "../../cmd/vipctl/importer/testdata/tutorial/"

func TestLongClassicSetup(t *testing.T) { runInMachine(t, "^TestHostsClassicSetup$") }

func TestLongBuildsABond(t *testing.T) { runInMachine(t, "^TestHostsBuildABond$") }

func TestLongBondRemedies(t *testing.T) { runInMachine(t, "^TestHostFollowsBondRemedies$") }

func runInMachine(t *testing.T, pattern string) {
	deb := builtPackage(t)
	vm.Run(t, vm.Options{
		Package: "vipd/e2e/systemd", Pattern: pattern, Root: debianNetworks, MemoryMiB: 2048,
		Files: []string{debianNetworks + ".packages", deb, "../../docs/bonds.md", tutorialFiles + "web1.conf", tutorialFiles + "web2.conf"},
		// The machine has every prerequisite, so a test that misses one must fail rather than skip.
		Env: []string{"VIPD_BIN=" + filepath.Dir(deb), "CI=true"},
	})
}

// newBondScenario creates hosts with two interfaces, of which no program configures any.
func newBondScenario(t *testing.T) *scenario {
	t.Helper()
	if !vm.Inside() {
		t.Skip("runs in the virtual machine")
	}
	s := newScenario(t, debianNetworks, builtPackage(t))
	for _, h := range s.hosts {
		_, err := h.AddPort("eth1")
		s.Must(errors.Join(err, os.RemoveAll(filepath.Join(h.Dir, "disk/etc/systemd/network"))))
		h.write("etc/nftables.conf", "")
		h.mask("systemd-networkd-wait-online", "NetworkManager-wait-online")
	}
	return s
}

// write writes a file to the disk of a host that is off.
func (h *host) write(name, text string) {
	h.Helper()
	path := filepath.Join(h.Dir, "disk", name)
	h.Must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)))
}

// mask keeps services from running on a host that is off.
func (h *host) mask(services ...string) {
	h.Helper()
	dir := filepath.Join(h.Dir, "disk/etc/systemd/system")
	for _, service := range services {
		h.Must(errors.Join(os.MkdirAll(dir, 0o755), os.Symlink("/dev/null", filepath.Join(dir, service+".service"))))
	}
}

// redHatSysctls are the defaults of RHEL 9 and 10, which udev applies to every new interface.
const redHatSysctls = `net.ipv4.conf.default.rp_filter = 1
net.ipv4.conf.*.rp_filter = 1
-net.ipv4.conf.all.rp_filter
`

// The setup that vipd was made for: a bond that nmcli has built, and the instance of keepalived's usual tutorial on it.
func TestHostsClassicSetup(t *testing.T) {
	s := newBondScenario(t)
	commands := s.document("docs/bonds.md", "## Keep the bond that you have").block("nmcli")
	for _, h := range s.hosts {
		h.mask("systemd-networkd", "networking")
	}
	s.hosts[0].write("usr/lib/sysctl.d/50-redhat.conf", redHatSysctls)
	s.each(func(h *host) {
		h.boot()
		h.run("set -e; dpkg -i /vipd_*.deb; " + strings.ReplaceAll(commands, "192.168.1.11", h.own))
		h.run("until [ $(ip -o link show master bond0 | wc -l) = 2 ]; do sleep .2; done; ip link show bond0 | grep " + h.MAC.String())
		h.run("systemctl enable --now vipd")
	})
	holder := s.hosts[0]
	holder.run("vipctl init --profile wan")
	for _, h := range s.hosts[1:] {
		h.input("vipctl join -", joinToken.FindString(holder.run("vipctl token")))
	}
	for _, name := range []string{"web1.conf", "web2.conf"} {
		text, err := os.ReadFile(tutorialFiles + name)
		s.Must(err)
		holder.input("cat >/"+name, string(text))
	}
	holder.run("vipctl import --node host1=/web1.conf --node host2=/web2.conf --out /vips.yaml && vipctl apply -f /vips.yaml")

	w := s.watchSlowly(virtual)
	step := func(name string, limit time.Duration, do func()) {
		s.part(name, func() {
			w.awaitHolder(holder.Name)
			holder.run("until vipctl status | grep 'One node can fail without an outage'; do sleep 1; done")
			before := time.Now()
			do()
			w.awaitHolder(holder.Name)
			w.checkDowntime(before, limit)
		})
	}
	// The times are those of the profile wan on one slow CPU. Waiting for a VRRP master would add 3.6 s.
	const move, failover = 700 * time.Millisecond, 3700 * time.Millisecond
	step("one member pulled", move, func() {
		for _, port := range holder.ports() {
			s.Must(port.CutCarrier())
			holder.run("until vipctl bond | grep '1 of 2'; do sleep .2; done")
			w.awaitHolder(holder.Name)
			s.Must(port.Repair())
			holder.run("until vipctl bond | grep '2 of 2'; do sleep .2; done; sleep 2")
		}
		holder.run("! vipctl events | grep 'host1 → '")
	})
	step("routine use of NetworkManager", move, s.reapplyConnections)
	step("both members pulled", failover, func() {
		s.Must(errors.Join(holder.CutCarrier(), holder.ExtraPorts[0].CutCarrier()))
		w.awaitHolder("host2")
		time.Sleep(5 * time.Second)
		s.Must(errors.Join(holder.Repair(), holder.ExtraPorts[0].Repair()))
	})
	step("check fails", move, func() {
		holder.run("systemctl stop nginx")
		w.awaitHolder("host2")
		holder.run("systemctl start nginx")
	})
	step("reboot", move, holder.reboot)
	holder.run("vipctl bond | grep '2 of 2' && ! journalctl -b -u NetworkManager | grep 'was detached'")
	s.part("virtual MAC with RHEL's defaults", func() {
		holder.input("sed '/^groups:/r /dev/stdin' /vips.yaml >/more.yaml && vipctl apply -f /more.yaml", `
- {name: mac, interface: bond0, addresses: [192.168.1.102/24], nodes: [host1], vrrp: {virtual_router_id: 53, virtual_mac: true}}
`)
		holder.run("until ip link show vrrp.53; do sleep .2; done; udevadm settle; grep 1 /proc/sys/net/ipv4/conf/default/rp_filter")
		s.hosts[1].run("until curl -sm2 http://192.168.1.102/; do sleep .2; done")
	})
}

// reapplyConnections checks that groups with IPv6 addresses stay, although NetworkManager turns IPv6 off for a moment.
func (s *scenario) reapplyConnections() {
	h := s.hosts[0]
	h.input("sed '/^groups:/r /dev/stdin' /vips.yaml >/more.yaml && vipctl apply -f /more.yaml", `
- {name: both, interface: bond0, addresses: [192.168.1.101/24, "fd09::101/64"], priorities: {host1: 150}}
- {name: six, interface: bond0, addresses: ["fd09::102/64"], priorities: {host1: 150}, vrrp: {virtual_router_id: 52, version: 3}}
`)
	hasAddresses := "until [ $(ip -6 address show dev bond0 | grep -c 'fd09::10[12]/') = 2 ]; do sleep .2; done"
	h.run(hasAddresses)
	for i := range 5 {
		h.run(fmt.Sprintf("nmcli connection modify bond0 ipv4.dns 192.168.1.%d ipv6.dns fd09::%[1]d && nmcli device reapply bond0 && sleep 4", i+1))
		h.run(hasAddresses)
	}
	h.run("! vipctl events | grep 'host1 → '")
	h.run("vipctl apply -f /vips.yaml --prune")
}

// watchSlowly is watch for a machine in which every request costs emulation time.
func (s *scenario) watchSlowly(address netip.Addr) *watch {
	s.Helper()
	o := s.ProbeOptions(address)
	o.Source4 = client
	o.Interval, o.Threshold, o.CensusInterval = 50*time.Millisecond, 100*time.Millisecond, 200*time.Millisecond
	p, err := probe.Start(o)
	s.Must(err)
	w := &watch{s, p}
	s.Cleanup(w.stop)
	return w
}

// networkPrograms has, for each program, the services that it does not use and a file that makes it configure eth0. Each adds an
// address and a route that the node file lacks.
var networkPrograms = []struct {
	service    string
	others     []string
	file, text string
}{
	{"NetworkManager", []string{"systemd-networkd", "networking"}, "etc/NetworkManager/system-connections/eth0.nmconnection", `
[connection]
id=eth0
type=ethernet
interface-name=eth0
[ipv4]
method=manual
address1=192.168.1.11/24,192.168.1.1
route1=10.5.0.0/16,192.168.1.200
[ipv6]
method=manual
address1=fd09::11/64,fd09::1
`},
	{"systemd-networkd", []string{"NetworkManager", "networking"}, "etc/netplan/50-eth0.yaml", `
network:
  version: 2
  ethernets:
    eth0:
      addresses: [192.168.1.11/24, "fd09::11/64"]
      routes: [{to: default, via: 192.168.1.1}, {to: 10.5.0.0/16, via: 192.168.1.200}, {to: "::/0", via: "fd09::1"}]
    eth1: {dhcp4: true, optional: true}
`},
	{"networking", []string{"NetworkManager", "systemd-networkd"}, "etc/network/interfaces", `
auto eth0
iface eth0 inet static
	address 192.168.1.11/24
	gateway 192.168.1.1
	up ip route replace 10.5.0.0/16 via 192.168.1.200
iface eth0 inet6 static
	address fd09::11/64
	gateway fd09::1
`},
}

// vipd builds the bond of docs/bonds.md on a host that NetworkManager, netplan or ifupdown has configured. The host keeps its
// network, also after a restart of that program, a reboot, and without vipd.
func TestHostsBuildABond(t *testing.T) {
	for _, program := range networkPrograms {
		t.Run(program.service, func(t *testing.T) {
			s := newBondScenario(t)
			h := s.hosts[0]
			h.mask(append(program.others, "nginx")...)
			h.write(program.file, program.text)
			h.write("etc/systemd/system/networking.service.d/bond.conf", "[Service]\nSuccessExitStatus=1\n") // Its routes will exist already.
			h.boot()
			h.run("until ip route | grep 10.5.0.0; do sleep .2; done; dpkg -i /vipd_*.deb")
			h.input("cat >/etc/vipd/vipd.yaml", s.document("docs/bonds.md", "## Let vipd build a bond").block("bonds:"))

			h.run("systemctl enable --now vipd")
			h.checkBond("at first")
			time.Sleep(time.Minute)              // NetworkManager gives up on DHCP after 45 s.
			if program.service != "networking" { // ifupdown has no setting that could keep it away from the members.
				h.run("systemctl restart " + program.service + "; sleep 5")
			}
			h.checkBond("later")
			h.run("systemctl disable vipd && ! dpkg -r vipd")
			h.reboot()
			h.checkBond("after a reboot without the daemon")

			h.run("rm /var/lib/vipd/bonds.json && dpkg -r vipd")
			h.reboot()
			h.run("until ip route get " + gateway + " | grep eth0; do sleep .2; done")
		})
	}
}

// checkBond checks that bond0 has both members and everything that eth0 had, and that it reaches the gateway over either link.
func (h *host) checkBond(when string) {
	h.Helper()
	state := h.run("ip -o link show master bond0 up; ip address show dev bond0; ip route get 10.5.0.1; ip route get 198.51.100.1; ip route get fd09::1; " +
		"ip route get 2001:db8::1")
	for _, want := range []string{
		": eth0@", ": eth1@", "link/ether " + h.MAC.String() + " brd ff:ff:ff:ff:ff:ff\n    inet ", "192.168.1.11/24", "fd09::11/64",
		"via 192.168.1.200 dev bond0", "via 192.168.1.1 dev bond0", "dev bond0 proto kernel src fd09::11", "via fd09::1 dev bond0",
	} {
		if !strings.Contains(state, want) {
			h.Fatalf("%s, there is no %q in\n%s", when, want, state)
		}
	}
	for _, port := range h.ports() {
		h.Must(port.CutCarrier())
		// The gateway refuses the connection, for which curl exits with 7.
		h.runWithin(10*time.Second, "sleep .5; until curl -sm1 "+gateway+":1; [ $? = 7 ]; do :; done")
		h.Must(port.Repair())
		time.Sleep(2 * time.Second) // The switch takes a moment to use the port again.
	}
}

func (h *host) ports() []*lab.Port { return []*lab.Port{h.Port, h.ExtraPorts[0]} }
