package doctor

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"vipd/bond"
	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/cmd/vipd/nodefile"
	"vipd/e2e/need"
)

// network creates a network namespace with the interfaces a0, which has 10.9.1.1/24, and b0, which the test configures.
func network(t *testing.T, b0 string) {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread, and its namespace, end with the test
	ns, err := netns.New()
	need.OK(t, err)
	t.Cleanup(func() { ns.Close() })
	for name, prefix := range map[string]string{"a0": "10.9.1.1/24", "b0": b0} {
		link := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}
		if err := netlink.LinkAdd(link); err != nil {
			t.Fatal(err)
		}
		addr, err := netlink.ParseAddr(prefix)
		if err != nil {
			t.Fatal(err)
		}
		if err := netlink.AddrAdd(link, addr); err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{"arp_ignore", "arp_announce", "rp_filter"} {
			set(t, name, key, "0")
		}
		set(t, name, "promote_secondaries", "1")
	}
	for _, key := range []string{"arp_ignore", "arp_announce", "rp_filter", "promote_secondaries"} {
		set(t, "all", key, "0")
	}
}

func set(t *testing.T, link, key, value string) {
	t.Helper()
	if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+link+"/"+key, []byte(value), 0); err != nil {
		t.Fatal(err)
	}
}

// hostWithGroup returns a host whose cluster has a group on a0.
func hostWithGroup() Host {
	return Host{
		Root: "/nowhere", File: nodefile.Defaults(), Status: &api.Status{Cluster: "c", Quorum: true},
		Spec: &spec.Spec{Groups: []state.Group{{Name: "web", Interface: "a0",
			Addresses: []state.Address{{Prefix: netip.MustParsePrefix("10.9.1.100/24"), Interface: "a0"}}}}},
	}
}

func texts(found []Finding) string {
	var b strings.Builder
	for _, f := range found {
		b.WriteString(string(f.Severity) + ": " + f.Text + "\n  " + f.Remedy + "\n")
	}
	return b.String()
}

func TestSettings(t *testing.T) {
	for _, tt := range []struct {
		name, b0, link, key, value string
		want                       string // the start of a finding
	}{
		{"no problem", "10.9.2.1/24", "a0", "rp_filter", "2", ""},
		{
			"loose ARP, one network", "10.9.1.2/24", "a0", "arp_ignore",
			"0", "warning: a0 and b0 are in the same network, 10.9.1.0/24",
		},
		{"strict routing", "10.9.2.1/24", "all", "rp_filter", "1", "warning: rp_filter is strict on a0"},
		{"ARP ignored", "10.9.2.1/24", "all", "arp_ignore", "8", "problem: arp_ignore is 8 on a0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			network(t, tt.b0)
			set(t, tt.link, tt.key, tt.value)
			found := texts(hostWithGroup().checkSysctls(t.Context()))
			if rest := strings.ReplaceAll(found, "note: net.ipv4.ip_nonlocal_bind", ""); tt.want == "" &&
				strings.Contains(rest, "warning") || !strings.Contains(found, tt.want) {
				t.Errorf("findings:\n%swant %q", found, tt.want)
			}
		})
	}
}

// The suggested commands fix the settings, also those of a VLAN.
func TestSysctlRemedies(t *testing.T) {
	need.Tools(t, "sysctl")
	network(t, "10.9.1.2/24")
	const vlan = "a0.7"
	link, err := netlink.LinkByName("a0")
	need.OK(t, err)
	need.OK(t, netlink.LinkSetName(link, vlan))
	h := hostWithGroup()
	h.Spec.Groups[0].Addresses = []state.Address{
		{Prefix: netip.MustParsePrefix("10.9.1.100/24"), Interface: vlan}, {Prefix: netip.MustParsePrefix("fd09::1/64"), Interface: vlan},
	}
	set(t, vlan, "arp_ignore", "8")
	set(t, "all", "arp_ignore", "8")
	set(t, vlan, "rp_filter", "1")
	set(t, "all", "arp_filter", "1")
	h.Spec.Groups[0].VRRP = &state.VRRP{VirtualMAC: true}
	need.OK(t, os.WriteFile("/proc/sys/net/ipv6/conf/"+vlan+"/disable_ipv6", []byte("1"), 0))
	found := h.checkSysctls(t.Context())
	if len(found) != 6 {
		t.Errorf("want 6 findings:\n%s", texts(found))
	}
	file := filepath.Join(t.TempDir(), "vipd.conf")
	for _, f := range found {
		command := strings.ReplaceAll(f.Remedy[strings.Index(f.Remedy, "printf"):], "/etc/sysctl.d/vipd.conf", file)
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", f.Remedy, err, out)
		}
	}
	if left := h.checkSysctls(t.Context()); len(left) > 0 {
		t.Errorf("after the remedies:\n%s", texts(left))
	}
}

func TestVirtualIPAsSourceAddress(t *testing.T) {
	network(t, "10.9.2.1/24")
	link, err := netlink.LinkByName("a0")
	if err != nil {
		t.Fatal(err)
	}
	change := func(do func(netlink.Link, *netlink.Addr) error, prefix string) {
		t.Helper()
		addr, err := netlink.ParseAddr(prefix)
		if err != nil {
			t.Fatal(err)
		}
		if err := do(link, addr); err != nil {
			t.Fatal(err)
		}
	}
	if err := netlink.LinkSetUp(link); err != nil {
		t.Fatal(err)
	}
	if err := netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Gw: net.IPv4(10, 9, 1, 254)}); err != nil {
		t.Fatal(err)
	}
	change(netlink.AddrAdd, "10.9.1.100/24")
	if found := hostWithGroup().checkSourceAddress(t.Context()); len(found) > 0 {
		t.Errorf("with a permanent primary address: findings = %+v, want none", found)
	}
	change(netlink.AddrDel, "10.9.1.1/24")
	change(netlink.AddrAdd, "10.9.1.1/24")
	if found := texts(hostWithGroup().checkSourceAddress(t.Context())); !strings.Contains(found,
		"use the virtual IP 10.9.1.100") {
		t.Errorf("with the virtual IP as primary address: findings = %q, want a warning", found)
	}
}

func TestAddressOutsideTheNetwork(t *testing.T) {
	network(t, "192.168.1.100/24")
	h := hostWithGroup()
	if found := h.checkSubnets(t.Context()); len(found) > 0 {
		t.Errorf("an address of the interface's network: %+v", found)
	}
	h.Spec.Groups[0].Addresses[0].Prefix = netip.MustParsePrefix("192.168.1.100/24")
	want := "192.168.1.100/24 of group web is outside the subnet of a0 (10.9.1.0/24)"
	if found := texts(h.checkSubnets(t.Context())); !strings.Contains(found, want) {
		t.Errorf("findings = %q, want %q", found, want)
	}
	h.Spec.Groups[0].Addresses[0].Interface = "b0"
	if found := h.checkSubnets(t.Context()); len(found) > 0 {
		t.Errorf("an interface without an address of its own: %+v", found)
	}
}

// These are the files in which systemd-networkd and NetworkManager describe links, and the setting that prevents
// networkd from removing addresses.
func TestManagers(t *testing.T) {
	network(t, "10.9.2.1/24")
	link, err := netlink.LinkByName("a0")
	if err != nil {
		t.Fatal(err)
	}
	h := hostWithGroup()
	h.Root = t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(h.Root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	index := "/" + strconv.Itoa(link.Attrs().Index)
	if found := h.checkNetworkManagers(t.Context()); len(found) > 0 {
		t.Errorf("without network managers: findings = %+v, want none", found)
	}
	write("run/systemd/netif/links"+index, "ADMIN_STATE=configured\nNETWORK_FILE=/etc/systemd/network/a.network\n")
	write("run/NetworkManager/devices"+index, "[device]\nmanaged=true\n")
	found := texts(h.checkNetworkManagers(t.Context()))
	for _, want := range []string{
		"systemd-networkd configures a0", "NetworkManager configures a0",
	} {
		if !strings.Contains(found, want) {
			t.Errorf("no %q in\n%s", want, found)
		}
	}
	h.File.Bonds = []bond.Config{{Name: "bond0", Members: []bond.Member{{Name: "a0"}}}}
	found = texts(h.checkBondMembers(t.Context()))
	for _, want := range []string{
		"systemd-networkd configures a0, and will remove it from bond0",
		"NetworkManager configures a0", "vipctl bond apply",
	} {
		if !strings.Contains(found, want) {
			t.Errorf("no %q in\n%s", want, found)
		}
	}
	write("run/systemd/netif/links"+index, "ADMIN_STATE=unmanaged\n")
	write("run/NetworkManager/devices"+index, "[device]\nmanaged=false\n")
	if found := h.checkNetworkManagers(t.Context()); len(found) > 0 {
		t.Errorf("with unmanaged links: findings = %+v, want none", found)
	}
}

// If systemd-networkd manages no interface, network-online.target is delayed by two minutes.
func TestNetworkOnlineIsLate(t *testing.T) {
	h := Host{Root: t.TempDir()}
	write := func(name, text string) {
		path := filepath.Join(h.Root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	finds := func(want string) {
		t.Helper()
		if found := texts(h.checkWaitOnline(t.Context())); !strings.Contains(found, want) || want == "" && found != "" {
			t.Errorf("findings = %q, want %q", found, want)
		}
	}
	write("etc/systemd/system/network-online.target.wants/systemd-networkd-wait-online.service", "")
	write("run/systemd/netif/links/1", "ADMIN_STATE=unmanaged\n")
	finds("")
	h.File.Bonds = []bond.Config{{Name: "bond0"}}
	finds("systemctl disable systemd-networkd-wait-online")
	write("run/systemd/netif/links/2", "ADMIN_STATE=configured\n")
	finds("")
}

func TestMissingCapabilities(t *testing.T) {
	file := nodefile.Defaults()
	all := uint64(1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW | 1<<unix.CAP_SYS_NICE | 1<<unix.CAP_SETUID |
		1<<unix.CAP_SETGID | 1<<unix.CAP_KILL)
	if found := missingCapabilities(all, file); len(found) > 0 {
		t.Errorf("with all capabilities: findings = %+v, want none", found)
	}
	found := texts(missingCapabilities(1<<unix.CAP_NET_ADMIN, file))
	for _, want := range []string{
		"problem: the daemon runs without CAP_NET_RAW", "warning: the daemon runs without CAP_SYS_NICE", "CAP_SETUID",
		"CAP_SETGID", "CAP_KILL",
	} {
		if !strings.Contains(found, want) {
			t.Errorf("no %q in\n%s", want, found)
		}
	}
}

func TestOldKernel(t *testing.T) {
	for release, want := range map[string]int{"4.18.0-553.el8_10.x86_64": 1, "5.10.0-33-amd64": 1, "5.14.0-503.el9": 0, "6.1.0-28-arm64": 0} {
		if found := checkRelease(release); len(found) != want {
			t.Errorf("Linux %s: findings = %+v, want %d", release, found, want)
		}
	}
}

func TestClockRate(t *testing.T) {
	for _, tt := range []struct {
		tick, freq float64
		bad        bool
	}{
		{10000, 0, false}, {10000, 500 << 16, false}, {10049, 0, false}, {10051, 0, true}, {9949, 0, true},
		{9952, -300 << 16, true},
	} {
		if got := len(checkClockRate(tt.tick, tt.freq)) > 0; got != tt.bad {
			t.Errorf("tick %v, frequency %v: found %v", tt.tick, tt.freq, got)
		}
	}
}

func TestDiskAndScripts(t *testing.T) {
	dir := t.TempDir()
	if took, err := syncTime(dir); err != nil || took < 0 {
		t.Errorf("syncTime = %v, %v", took, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("syncTime left files behind: %v, %v", left, err)
	}
	h := Host{File: nodefile.Defaults()}
	h.File.ScriptDirs = []string{dir, "/nowhere", "/etc"}
	found := texts(h.checkScriptDirs(t.Context())) // The parent of a temporary directory is world-writable.
	if !strings.Contains(found, "scripts in "+dir+" do not run") || strings.Contains(found, "nowhere") ||
		strings.Contains(found, "/etc") {
		t.Errorf("findings:\n%swant only the untrusted directory", found)
	}
}

// Without a daemon, doctor uses the node file and lists the checks that were not possible.
func TestWithoutDaemon(t *testing.T) {
	h := Host{Root: "/", File: nodefile.Defaults(), FileErr: os.ErrInvalid, DaemonErr: api.ErrUnreachable}
	h.File.DataDir = t.TempDir()
	found := Examine(t.Context(), h)
	if len(found) == 0 || found[0].Severity != Problem || found[0].About != "node file" {
		t.Errorf("findings = %+v, want the node file's problem first", found)
	}
	if !strings.Contains(texts(found), "problem: vipd is not responding") {
		t.Errorf("no finding about the unreachable daemon:\n%s", texts(found))
	}
}
