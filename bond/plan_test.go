package bond

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"pgregory.net/rapid"
)

// matchingHost returns a host with a bond that matches cfg and was created by this package, and the interfaces in
// others.
func matchingHost(cfg Config, others ...string) Actual {
	a := Actual{
		Options: cfg.wanted(), Members: cfg.MemberNames(), Links: make(map[string]Link),
		Link: Link{Name: cfg.Name, Kind: "bond", Ours: true, Up: true, MTU: 1500, MAC: "02:00:00:00:00:01"},
	}
	for _, p := range cfg.Addresses {
		a.Link.Addresses = append(a.Link.Addresses, address(p.String()))
	}
	if cfg.Gateway.IsValid() {
		a.Link.Routes = append(a.Link.Routes, defaultRoute(cfg.Gateway))
	}
	for _, m := range a.Members {
		a.Links[m] = Link{Name: m, Up: true, MTU: 1500, Master: cfg.Name}
	}
	for _, name := range others {
		a.Links[name] = Link{Name: name, MTU: 1500}
	}
	return a
}

func TestPlan(t *testing.T) {
	const base = "{name: bond0, members: [eth0, eth1], addresses: [10.0.0.9/24], gateway: 10.0.0.1, "
	cfg := parse(t, base+"miimon: 100}")
	for name, tt := range map[string]struct {
		cfg    Config
		actual Actual
		want   []string
	}{
		"as configured": {cfg, matchingHost(cfg), nil},
		"one option": {
			parse(t, base+"num_grat_arp: 3}"), matchingHost(cfg), []string{"set num_grat_arp of bond0 from 1 to 3"},
		},
		"back to the default": {cfg, matchingHost(parse(t, base+"num_grat_arp: 3}")),
			[]string{"set num_grat_arp of bond0 from 3 to 1"}},
		"other monitor": {parse(t, base+"arp_interval: 200, arp_ip_targets: [10.0.0.1]}"), matchingHost(cfg), []string{
			"set arp_ip_targets of bond0 from none to 10.0.0.1",
			"set arp_interval of bond0 from 0 to 200",
			"set miimon of bond0 from 100 to 0",
		}},
		"needs the bond down": {parse(t, base+"mode: 802.3ad, lacp_rate: fast}"),
			matchingHost(parse(t, base+"mode: 802.3ad}")), []string{
				"remove route default via 10.0.0.1 dev bond0",
				"bring bond0 down",
				"set lacp_rate of bond0 from slow to fast",
				"bring bond0 up",
				"add route default via 10.0.0.1 dev bond0",
			}},
		"routes and VLAN addresses are restored": {parse(t, base+"mode: 802.3ad, lacp_rate: fast}"),
			change(matchingHost(parse(t, base+"mode: 802.3ad}")), func(a *Actual) {
				a.Link.Routes = append(a.Link.Routes, route("10.9.0.0/16", 0))
				a.Uppers = []Link{
					{
						Name: "vlan7", Addresses: []netlink.Addr{address("fd00::7/64")},
						Routes: []netlink.Route{route("10.8.0.0/16", 0)},
					},
				}
			}), []string{
				"remove route 10.8.0.0/16 dev vlan7",
				"remove address fd00::7/64 from vlan7",
				"remove route 10.9.0.0/16 dev bond0",
				"remove route default via 10.0.0.1 dev bond0",
				"bring bond0 down",
				"set lacp_rate of bond0 from slow to fast",
				"bring bond0 up",
				"add route default via 10.0.0.1 dev bond0",
				"add route 10.9.0.0/16 dev bond0",
				"add address fd00::7/64 to vlan7",
				"add route 10.8.0.0/16 dev vlan7",
			}},
		"bond taken down by hand": {cfg,
			change(matchingHost(cfg), func(a *Actual) {
				a.Link.Up = false
				a.Link.Routes = nil
			}), []string{
				"bring bond0 up",
				"add route default via 10.0.0.1 dev bond0",
			}},
		"other gateway": {
			parse(t, "{name: bond0, members: [eth0, eth1], gateway: 10.0.0.2}"), matchingHost(cfg), []string{
				"remove route default via 10.0.0.1 dev bond0",
				"add route default via 10.0.0.2 dev bond0",
			},
		},
		"address dropped from the file stays": {parse(t, "{name: bond0, members: [eth0, eth1]}"), matchingHost(cfg), nil},
		"member added": {
			parse(t, base+"mtu: 1500, miimon: 100}"), change(matchingHost(cfg, "eth1"),
				func(a *Actual) { a.Members = a.Members[:1] }), []string{"add member eth1 to bond0"},
		},
		"member that is up and unused": {cfg, change(matchingHost(cfg, "eth1"), func(a *Actual) {
			a.Members = a.Members[:1]
			a.Links["eth1"] = Link{Name: "eth1", Up: true}
		}), []string{"bring eth1 down", "add member eth1 to bond0"}},
		"member missing": {
			cfg, change(matchingHost(cfg), func(a *Actual) {
				a.Members = a.Members[:1]
				delete(a.Links, "eth1")
			}), nil,
		},
		"member removed": {
			parse(t, "{name: bond0, members: [eth1]}"), matchingHost(cfg), []string{"remove member eth0 from bond0"},
		},
		"prio": {
			parse(t, "{name: bond0, members: [eth0, {name: eth1, prio: 9}]}"), matchingHost(cfg),
			[]string{"set prio of eth1 from 0 to 9"},
		},
		"foreign bond": {
			parse(t, base+"num_grat_arp: 3}"), change(matchingHost(cfg), func(a *Actual) { a.Link.Ours = false }), nil,
		},
		"foreign bond, managed": {parse(t, base+"num_grat_arp: 3, manage: true}"),
			change(matchingHost(cfg), func(a *Actual) { a.Link.Ours = false }),
			[]string{"set num_grat_arp of bond0 from 1 to 3"}},
		"monitored only": {parse(t, "{name: bond0}"), matchingHost(cfg), nil},
		"option unknown to the kernel": {
			cfg, change(matchingHost(cfg), func(a *Actual) { delete(a.Options, "peer_notif_delay") }), nil,
		},
		"new, one member in use": {parse(t, "{name: bond0, members: [eth0, eth1]}"), Actual{Links: map[string]Link{
			"eth0": {
				Name: "eth0", Up: true, MTU: 1500, MAC: "02:00:00:00:00:0a",
				Addresses: []netlink.Addr{address("10.0.0.9/24")},
			},
			"eth1": {Name: "eth1", MTU: 1500, MAC: "02:00:00:00:00:0b"},
		}}, []string{
			"create bond bond0, mode active-backup",
			"set miimon of bond0 from 0 to 100",
			"add member eth1 to bond0",
			"bring bond0 up",
			"wait up to 5s for bond0 to carry traffic",
			"remove address 10.0.0.9/24 from eth0",
			"bring eth0 down",
			"add member eth0 to bond0",
			"add address 10.0.0.9/24 to bond0",
			"announce the addresses of bond0",
		}},
		"a default route of another table": {parse(t, "{name: bond0, members: [eth0, eth1], gateway: 10.0.0.1}"),
			change(matchingHost(cfg), func(a *Actual) { a.Link.Routes = append(a.Link.Routes, route("0.0.0.0/0", 7)) }),
			nil},
		"new, all members in use": {parse(t, "{name: bond0, members: [eth0]}"), Actual{Links: map[string]Link{
			"eth0": {Name: "eth0", Up: true, MTU: 9000, Addresses: []netlink.Addr{address("10.0.0.9/24")}},
		}}, []string{
			"create bond bond0, mode active-backup",
			"set miimon of bond0 from 0 to 100",
			"set mtu of bond0 from 1500 to 9000",
			"remove address 10.0.0.9/24 from eth0",
			"bring eth0 down",
			"add member eth0 to bond0",
			"bring bond0 up",
			"add address 10.0.0.9/24 to bond0",
			"announce the addresses of bond0",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if problems := tt.cfg.validate(); len(problems) > 0 {
				t.Fatal(problems)
			}
			changes, _, err := next(tt.cfg, tt.actual)
			if err != nil {
				t.Fatal(err)
			}
			got := texts(changes)
			if diff := cmp.Diff(tt.want,
				got, cmp.Transformer("nil", func(s []string) []string { return append([]string{}, s...) })); diff != "" {
				t.Errorf("plan (-want +got):\n%s", diff)
			}
		})
	}
}

// route returns a route in the main table, or a route with a gateway in another table.
func route(to string, table int) netlink.Route {
	r := netlink.Route{Dst: ipNet(netip.MustParsePrefix(to)), Table: unix.RT_TABLE_MAIN}
	if table != 0 {
		r.Table = table
		r.Gw = net.IPv4(10, 0, 0, 99).To4()
	}
	return r
}

// recordedChange returns a change that only records that it was made.
func recordedChange(what string, log *[]string, fails error) Change {
	record := func(text string) step {
		return step{text, func() error {
			if fails == nil {
				*log = append(*log, text)
			}
			return fails
		}}
	}
	return Change{record(what), record("undo " + what)}
}

// If a change fails, the earlier ones are reverted.
func TestExecuteRollsBack(t *testing.T) {
	var log []string
	failed := errors.New("busy")
	var undo Undo
	err := undo.execute(t.Context(),
		[]Change{recordedChange("a", &log, nil), recordedChange("b", &log, nil), recordedChange("c", &log, failed)})
	if !errors.Is(err, failed) {
		t.Errorf("error: %v", err)
	}
	if err := undo.Run(); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{"a", "b", "undo b", "undo a"}, log); diff != "" {
		t.Errorf("changes (-want +got):\n%s", diff)
	}
}

func change(a Actual, how func(*Actual)) Actual {
	how(&a)
	return a
}

// conflicts returns the error text for applying cfg to a host, or "".
func conflicts(cfg Config, actual Actual) string {
	if _, _, err := next(cfg, actual); err != nil {
		return err.Error()
	}
	return ""
}

func TestCheck(t *testing.T) {
	cfg := parse(t, "{name: bond0, members: [eth0, eth1]}")
	link := func(l Link) func(*Actual) { return func(a *Actual) { a.Links["eth1"] = l } }
	for name, tt := range map[string]struct {
		how  func(*Actual)
		want string
	}{
		"no conflict": {func(*Actual) {}, ""},
		"other kind": {
			func(a *Actual) { a.Link.Kind = "dummy" },
			"name: bond0 exists and is not a bond (dummy); give the bond another name",
		},
		"no members": {
			func(a *Actual) { clear(a.Links) }, "members: none of these interfaces exists; check the names with ip link",
		},
		"member of a bridge": {link(Link{Master: "br0"}), "members: eth1 belongs to br0; remove it from br0 first"},
		"a team":             {link(Link{Kind: "team"}), "members: eth1 is a team; list its interfaces instead"},
		"a VLAN on it": {
			link(Link{Uppers: []string{"eth1.7"}}),
			"members: eth1 is the parent of eth1.7, which would stop working; move it to bond0 first, or remove it",
		},
		"one missing": {func(a *Actual) { delete(a.Links, "eth1") }, ""},
		"foreign bond": {func(a *Actual) {
			a.Link.Ours = false
			clear(a.Links)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, conflicts(cfg, change(matchingHost(cfg), tt.how))); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

// If the configuration does not contain a mode, taking over a bond must not change it.
func TestCheckAdoptedMode(t *testing.T) {
	actual := change(matchingHost(parse(t, "{name: bond0, mode: 802.3ad, members: [eth0]}")),
		func(a *Actual) { a.Link.Ours = false })
	for text, want := range map[string]string{
		"{name: bond0, members: [eth0]}":                              "",
		"{name: bond0, members: [eth0], manage: true, mode: 802.3ad}": "",
		"{name: bond0, members: [eth0], manage: true}": "mode: bond0 already has mode 802.3ad, " +
			"but the node file sets no mode; " +
			"set it explicitly",
	} {
		if diff := cmp.Diff(want, conflicts(parse(t, text), actual)); diff != "" {
			t.Errorf("%s: problems (-want +got):\n%s", text, diff)
		}
	}
}

// For every state of the kernel, a plan contains no option that the mode does not use, and sets each option only once.
func TestPlanOptionsProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{Name: "bond0", Mode: rapid.SampledFrom(modes).Draw(t, "mode"), Members: []Member{{Name: "eth0"}}}
		actual := matchingHost(cfg)
		for _, o := range options[1:] {
			if o.names != nil && o.kind != addressList {
				actual.Options[o.key] = rapid.SampledFrom(o.names).Draw(t, o.key)
			}
		}
		actual.Options["mode"] = rapid.SampledFrom(modes).Draw(t, "current mode")
		var keys []string
		for _, c := range plan(cfg, actual) {
			var key string
			if n, _ := fmt.Sscanf(c.String(), "set %s of "+cfg.Name, &key); n == 0 || key == "mtu" {
				continue
			}
			if !slices.Contains(findOption(key).modes, cfg.mode()) {
				t.Fatalf("%s in mode %s", c, cfg.Mode)
			}
			if slices.Contains(keys, key) {
				t.Fatalf("%s set twice", key)
			}
			keys = append(keys, key)
		}
	})
}
