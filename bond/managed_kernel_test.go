package bond

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// ip runs ip(8) commands on the host, and returns their output.
func (h *host) ip(commands ...string) (output string) {
	h.t.Helper()
	for _, command := range commands {
		h.must("ip "+command, func() error {
			out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput()
			if output += string(out); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	}
	return output
}

// routesOn returns what ip(8) shows of the routes through a link, sorted and without the link's name.
func (h *host) routesOn(link string) []string {
	h.t.Helper()
	lines := strings.Split(h.ip("-4 route show table all dev "+link, "-6 route show table all dev "+link), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool {
		return strings.Contains(line, "table local") || strings.HasPrefix(line, "fe80")
	})
	for i := range lines {
		lines[i] = strings.Join(strings.Fields(strings.ReplaceAll(lines[i], "linkdown", "")), " ")
	}
	slices.Sort(lines)
	return lines
}

// configurations are the commands that give eth0 the state in which each program leaves it.
var configurations = map[string][]string{
	"NetworkManager": {
		"address add 10.0.0.9/24 dev eth0 noprefixroute",
		"route add 10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.9 metric 100",
		"route add default via 10.0.0.1 proto static metric 100",
		"address add 2001:db8::9/64 dev eth0 noprefixroute nodad mngtmpaddr",
		"route add 2001:db8::/64 dev eth0 proto ra metric 100",
		"route add ::/0 via fe80::1 dev eth0 proto ra metric 100",
	},
	"systemd-networkd with DHCP": {
		"address add 10.0.0.9/24 dev eth0 metric 1024 valid_lft 3600 preferred_lft 3600",
		"route add default via 10.0.0.1 proto dhcp src 10.0.0.9 metric 1024",
	},
	"ifupdown": {
		"address add 10.0.0.9/24 dev eth0",
		"route add default via 10.0.0.1 dev eth0 onlink",
		"route add 10.5.0.0/16 via 10.0.0.2 table 7 mtu 1400",
	},
}

// Whichever program has configured a member, the bond gets the same routes, and a rollback gives them back.
func TestKernelMovesWhatProgramsConfigure(t *testing.T) {
	for program, commands := range configurations {
		t.Run(program, func(t *testing.T) {
			h, _ := boot(t, Store{})
			h.up("eth0")
			h.ip(commands...)
			before := h.routesOn("eth0")
			_, undo := h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1]}"))
			if got := h.routesOn("bond0"); !slices.Equal(got, before) {
				t.Errorf("the bond has the routes %q, want %q", got, before)
			}
			h.must("undo", undo.Run)
			if got := h.routesOn("eth0"); !slices.Equal(got, before) {
				t.Errorf("after the rollback, eth0 has the routes %q, want %q", got, before)
			}
		})
	}
}

func TestKernelRefusesARouteThatCannotMove(t *testing.T) {
	h, _ := boot(t, Store{})
	h.up("eth0")
	h.ip("address add 10.0.0.9/24 dev eth0", "route add default nexthop via 10.0.0.1 nexthop via 10.0.0.2")
	if _, _, err := h.apply(parse(t, "{name: bond0, members: [eth0, eth1]}")); err == nil || !strings.Contains(err.Error(), "next hops") {
		t.Errorf("Apply = %v, want an error about the route", err)
	}
}

// The program that configured a member comes too late at the next boot, so the bond has to remember what it took over.
func TestKernelBootKeepsWhatTheBondInherited(t *testing.T) {
	store := Store{Dir: t.TempDir()}
	configs := []Config{parse(t, "{name: bond0, members: [eth0, eth1]}")}
	h, monitor := boot(t, store)
	h.up("eth0")
	h.ip(configurations["ifupdown"]...)
	h.must("build", func() error { return monitor.Build(t.Context(), configs) })
	want := describe(h.observe("bond0").Link)

	for _, removal := range []string{"route flush table 7", "route delete default"} {
		h, monitor = boot(t, store)
		h.must("restore", func() error { return monitor.Restore(t.Context()) })
		if got := describe(h.observe("bond0").Link); got != want {
			t.Errorf("after a boot, the bond has %s, want %s", got, want)
		}
		// What the operator removes stays away.
		h.ip(removal)
		want = describe(h.observe("bond0").Link)
		h.must("build", func() error { return monitor.Build(t.Context(), configs) })
	}
}

// The bond has the address of its first member from the start, so udev leaves it alone, and the order of joining does not matter.
func TestKernelMACIsThatOfTheFirstMember(t *testing.T) {
	for _, inUse := range []string{"eth0", "eth1"} {
		h, _ := boot(t, Store{})
		h.up(inUse)
		h.address(inUse, "10.0.0.9/24")
		want := h.observe("bond0", "eth0").Links["eth0"].MAC
		h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1]}"))
		if got := h.observe("bond0").Link.MAC; got != want {
			t.Errorf("with %s in use, the bond has %s, want %s", inUse, got, want)
		}
	}
}

// Validation needs an address to which the target can reply. Without one, it would take all links down.
func TestKernelValidatesRepliesByDefault(t *testing.T) {
	for addresses, want := range map[string]string{"[10.0.0.9/24]": "all", "[]": "none"} {
		h, _ := boot(t, Store{})
		h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1], arp_interval: 100, arp_ip_targets: [10.0.0.1], addresses: "+addresses+"}"))
		if got := h.observe("bond0").Options["arp_validate"]; got != want {
			t.Errorf("with the addresses %s, arp_validate is %s, want %s", addresses, got, want)
		}
	}
}

// The driver sets fail_over_mac for cards that cannot change their address. Resetting it would remove all members at each start.
func TestKernelKeepsTheDriversFailOverMAC(t *testing.T) {
	h, _ := boot(t, Store{})
	h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1], fail_over_mac: active}"))
	if changes, _ := h.mustApply(parse(t, "{name: bond0, members: [eth0, eth1]}")); len(changes) > 0 {
		t.Errorf("the changes are %q, want none", changes)
	}
}

// The host is as reachable after a boot as it was when the bond had been built, although the node file says nothing about these settings.
func TestKernelBootGivesTheSameBond(t *testing.T) {
	for name, tt := range map[string]struct {
		keys     string
		commands []string
		want     string
	}{
		"MTU": {"", []string{"link set eth0 mtu 9000", "address add 10.0.0.9/24 dev eth0"}, "mtu 9000"},
		"MTU of the member in use": {
			"", []string{"link set eth1 up mtu 1450", "address add 10.0.0.9/24 dev eth1"}, "mtu 1450",
		},
		"point-to-point address": {
			"", []string{"address add 10.0.0.9 peer 10.0.0.1 dev eth0", "route add default via 10.0.0.1"}, "10.0.0.9 peer 10.0.0.1/32",
		},
		"gateway from DHCP": {"addresses: [10.0.0.9/24]", configurations["systemd-networkd with DHCP"], "default via 10.0.0.1"},
		"ARP validation":    {"arp_interval: 100, arp_ip_targets: [10.0.0.1]", configurations["ifupdown"], "arp_validate all"},
	} {
		t.Run(name, func(t *testing.T) {
			store := Store{Dir: t.TempDir()}
			configs := []Config{parse(t, "{name: bond0, members: [eth0, eth1], "+tt.keys+"}")}
			h, monitor := boot(t, store)
			check := func(when string) {
				t.Helper()
				if got := h.ip("-d address show dev bond0", "route show dev bond0"); !strings.Contains(got, tt.want) {
					t.Fatalf("%s, there is no %q in\n%s", when, tt.want, got)
				}
			}
			h.up("eth0")
			h.ip(tt.commands...)
			h.must("build", func() error { return monitor.Build(t.Context(), configs) })
			check("at first")
			for _, when := range []string{"after a boot", "after another boot"} {
				h.must("restart", func() error { return monitor.Build(t.Context(), configs) })
				h, monitor = boot(t, store)
				h.must("restore", func() error { return monitor.Restore(t.Context()) })
				check(when)
			}
		})
	}
}

// A card may have failed, or its driver may load after the bond has been created.
func TestKernelBootWithoutTheFirstMemberKeepsTheMAC(t *testing.T) {
	store := Store{Dir: t.TempDir()}
	build := func(members string, commands ...string) (bond, eth1 string) {
		h, monitor := boot(t, store)
		h.ip(commands...)
		h.must("build", func() error {
			return monitor.Build(t.Context(), []Config{parse(t, "{name: bond0, members: "+members+"}")})
		})
		actual := h.observe("bond0")
		return actual.Link.MAC, actual.Links["eth1"].PermMAC
	}
	want, _ := build("[eth0, eth1]")
	for range 2 {
		if got, _ := build("[eth0, eth1]", "link delete eth0"); got != want {
			t.Errorf("without eth0, the bond has %s, want %s", got, want)
		}
	}
	// A card that is no longer a member needs its address for itself.
	if got, want := build("[eth7, eth1]"); got != want {
		t.Errorf("with other members, the bond has %s, want %s", got, want)
	}
}

// A bond that was deleted from the node file keeps working, so nothing else shows that the host will boot without it.
func TestKernelReportsABondThatWillNotReturn(t *testing.T) {
	h, monitor := boot(t, Store{Dir: t.TempDir()})
	h.must("build", func() error {
		return monitor.Build(t.Context(), []Config{parse(t, "{name: bond0, members: [eth0, eth1]}")})
	})
	var planned, applied []PlannedBond
	h.must("apply", func() (err error) {
		planned = PlanAll(nil)
		applied, err = monitor.Apply(t.Context(), nil, func(string) {}, func() error { return nil })
		return err
	})
	for command, report := range map[string]any{"plan": planned, "apply": applied, "bond": monitor.Links()} {
		if got := fmt.Sprint(report); !strings.Contains(got, "next boot") {
			t.Errorf("%s reports %s, want a warning about the next boot", command, got)
		}
	}
}
