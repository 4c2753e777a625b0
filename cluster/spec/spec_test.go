package spec

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
	"vipd/vip/iproute"
)

var equateAddresses = cmpopts.EquateComparable(netip.Prefix{}, netip.Addr{})

const example = `groups:
- name: web
  interface: bond0
  addresses:
  - 192.168.1.100/24
  - {address: 192.168.1.101/24, interface: bond1, label: "bond1:0"}
  - 2001:DB8:0::7
  - 10.0.0.9
  priorities: {node2: 90, node1: 110}
  preempt: false
  preempt_delay: 90s
  link_weight: 0
  vrrp: {virtual_router_id: 51, auth_pass: "1234", unicast_peers: [192.168.1.2], excluded: ["2001:db8::7"]}
- name: db
  priority: 100
  preempt: true
  addresses: [{address: 10.0.0.7/31, interface: eth0}, {address: "fe80::1/64", interface: eth0}]
`

// `on_quorum_loss: vrrp` needs no vrrp section, whatever addresses the groups have.
func TestFallbackNeedsNoConfiguration(t *testing.T) {
	s, err := Parse("f", []byte(`groups:
- {name: a, interface: eth0, addresses: [10.0.0.50/24], on_quorum_loss: vrrp}
- {name: b, interface: eth0, addresses: [10.0.1.50/24, "fd00::50/64"], on_quorum_loss: vrrp}
- {name: c, interface: eth0, addresses: ["fd00::100/64"], on_quorum_loss: vrrp}
- {name: d, interface: eth0, addresses: [10.0.0.9/24], vrrp: {virtual_router_id: 51}}
`))
	if err != nil {
		t.Fatal(err)
	}
	var ids []uint8
	for _, g := range s.Groups {
		ids = append(ids, g.VRRP.RouterID)
	}
	if diff := cmp.Diff([]uint8{50, 52, 1, 51}, ids); diff != "" {
		t.Errorf("router IDs (-want +got):\n%s", diff)
	}
	printed, err := Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Parse("f", printed); err != nil || cmp.Diff(s, again, equateAddresses) != "" {
		t.Errorf("%v, read again:\n%s", err, printed)
	}
}

func TestGroupWithPrepareDoesNotPreemptByDefault(t *testing.T) {
	const group = "groups:\n- name: a\n  interface: eth0\n  addresses: [10.0.0.1/24]\n  prepare: /etc/vipd/scripts/a\n"
	for line, want := range map[string]bool{"": false, "  preempt: true\n": true} {
		s, err := Parse("f", []byte(group+line))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Groups[0].Preempt; got != want {
			t.Errorf("with %q, preempt = %t, want %t", line, got, want)
		}
	}
}

// Defaults that follow from `routed` and `attach` are omitted from the output.
func TestDerivedDefaults(t *testing.T) {
	for text, want := range map[string]state.Group{
		"- name: a\n  addresses: [10.99.0.1]\n  routed: true\n": {Routed: true, Interface: "lo"},
		"- name: a\n  interface: eth0\n  addresses: [10.99.0.1]\n  attach: /etc/vipd/scripts/a\n": {Interface: "eth0",
			Attach: &state.Attach{Path: "/etc/vipd/scripts/a"}},
	} {
		s, err := Parse("f", []byte("groups:\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		want.Name = "a"
		want.Priority = DefaultPriority
		want.Preempt = want.Attach == nil
		want.Addresses = []state.Address{{Prefix: netip.MustParsePrefix("10.99.0.1/32"), Interface: want.Interface}}
		if diff := cmp.Diff([]state.Group{want}, s.Groups, equateAddresses); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		printed, err := Marshal(s)
		if err != nil || strings.Contains(string(printed), "probe") || strings.Contains(string(printed), "lo\n") {
			t.Errorf("%v\n%s", err, printed)
		}
		if again, err := Parse("f", printed); err != nil || cmp.Diff(s, again, equateAddresses) != "" {
			t.Errorf("%v, read again:\n%s", err, printed)
		}
	}
}

func TestParse(t *testing.T) {
	got, err := Parse("vips.yaml", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	want := Spec{Groups: []state.Group{
		{
			Name: "db", Priority: 100, Preempt: true, Probe: true,
			Addresses: []state.Address{
				{Prefix: netip.MustParsePrefix("10.0.0.7/31"), Interface: "eth0"},
				{Prefix: netip.MustParsePrefix("fe80::1/64"), Interface: "eth0"},
			},
		},
		{
			Name: "web", Interface: "bond0", Priority: 100, Probe: true, PreemptDelay: 90 * time.Second,
			LinkWeight: new(int),
			Priorities: map[string]int{"node1": 110, "node2": 90},
			VRRP: &state.VRRP{
				RouterID: 51, Version: 2, AdvertInt: time.Second, AuthPass: "1234",
				UnicastPeers: []netip.Addr{netip.MustParseAddr("192.168.1.2")},
				Excluded:     []netip.Addr{netip.MustParseAddr("2001:db8::7")},
			},
			Addresses: []state.Address{
				{Prefix: netip.MustParsePrefix("192.168.1.100/24"), Interface: "bond0"},
				{Prefix: netip.MustParsePrefix("192.168.1.101/24"), Interface: "bond1", Label: "bond1:0"},
				{Prefix: netip.MustParsePrefix("2001:db8::7/128"), Interface: "bond0"},
				{Prefix: netip.MustParsePrefix("10.0.0.9/32"), Interface: "bond0"},
			},
		},
	}}
	if diff := cmp.Diff(want, got, equateAddresses); diff != "" {
		t.Errorf("Parse (-want +got):\n%s", diff)
	}
}

func TestParseNoGroups(t *testing.T) {
	got, err := Parse("vips.yaml", []byte("groups: []"))
	if err != nil || got.Groups != nil {
		t.Errorf("Parse = %+v, %v; want no groups", got, err)
	}
}

func TestMarshalIsCanonical(t *testing.T) {
	s, err := Parse("vips.yaml", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	got, err := Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	const want = `groups:
- name: db
  addresses:
  - {address: 10.0.0.7/31, interface: eth0}
  - {address: 'fe80::1/64', interface: eth0}
- name: web
  interface: bond0
  addresses:
  - 192.168.1.100/24
  - {address: 192.168.1.101/24, interface: bond1, label: 'bond1:0'}
  - 2001:db8::7/128
  - 10.0.0.9/32
  priorities: {node1: 110, node2: 90}
  preempt: false
  preempt_delay: 1m30s
  link_weight: 0
  vrrp: {virtual_router_id: 51, auth_pass: "1234", unicast_peers: [192.168.1.2], excluded: ['2001:db8::7']}
`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("Marshal (-want +got):\n%s", diff)
	}
}

func TestMarshalEmptySpec(t *testing.T) {
	got, err := Marshal(Spec{})
	if err != nil || string(got) != "groups: []\n" {
		t.Errorf("Marshal = %q, %v", got, err)
	}
}

func TestOfSorts(t *testing.T) {
	view := state.New()
	view.Checks = map[string]*state.Check{"z": {Name: "z"}, "y": {Name: "y"}}
	for _, name := range []string{"c", "a", "b"} {
		view.Groups[name] = &state.Group{Name: name, Priorities: map[string]int{}}
	}
	want := Spec{
		Groups: []state.Group{{Name: "a"}, {Name: "b"}, {Name: "c"}}, Checks: []state.Check{{Name: "y"}, {Name: "z"}},
	}
	if diff := cmp.Diff(want, Of(view)); diff != "" {
		t.Errorf("Of (-want +got):\n%s", diff)
	}
}

// specs draws valid specifications.
func specs() *rapid.Generator[Spec] {
	return rapid.Custom(func(t *rapid.T) Spec {
		s := Spec{Revision: rapid.Uint64Max(1<<62).Draw(t, "revision")}
		next := 0
		s.Checks = drawChecks(t)
		names := rapid.SliceOfNDistinct(rapid.StringMatching(`[a-zA-Z0-9][a-zA-Z0-9_.-]{0,9}`), 0, 4,
			rapid.ID[string]).Draw(t, "names")
		for _, name := range names {
			g := drawGroup(t, name, &next)
			g.Checks = drawUses(t, s.Checks)
			if g.Apart.Set == "" {
				g.Together = rapid.SampledFrom([]string{"", "set-1"}).Draw(t, "together")
			}
			s.Groups = append(s.Groups, g)
		}
		return s.Normal()
	})
}

func drawGroup(t *rapid.T, name string, next *int) state.Group {
	device := rapid.StringMatching(`[!-.0-9;-~]{3,15}`)
	g := state.Group{
		Name:      name,
		Interface: rapid.OneOf(rapid.Just(""), device).Draw(t, "interface"),
		Priority:  rapid.IntRange(1, 254).Draw(t, "priority"),
		Priorities: rapid.MapOfN(rapid.StringMatching(`[a-z0-9]([a-z0-9-]{0,8}[a-z0-9])?`), rapid.IntRange(0, 254), 0,
			12).Draw(t, "priorities"),
		Preempt:      rapid.Bool().Draw(t, "preempt"),
		Probe:        rapid.Bool().Draw(t, "probe"),
		PreemptDelay: time.Duration(rapid.Int64Range(0, int64(1000*time.Second)).Draw(t, "delay")),
	}
	g.Apart.Set = rapid.SampledFrom([]string{"", "apart-1", "apart-2"}).Draw(t, "apart")
	g.Apart.Strict = g.Apart.Set == "apart-2"
	if rapid.Bool().Draw(t, "damping") {
		damping := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "for"))
		g.Damping = &damping
	}
	g.Balance = g.Preempt && rapid.Bool().Draw(t, "balance")
	g.Selector = rapid.MapOfN(rapid.StringMatching(`[a-z]{1,3}`), rapid.StringMatching(`[a-z0-9]{1,3}`), 0, 2).Draw(t,
		"selector")
	if rapid.Bool().Draw(t, "nodes") {
		g.Nodes = append(slices.Sorted(maps.Keys(g.Priorities)), "one-more-node")
	}
	if rapid.Bool().Draw(t, "routes") {
		*next++
		g.Routes = []iproute.Route{
			{To: netip.MustParsePrefix("::/0"), Metric: uint32(*next),
				Hops: []iproute.Hop{{Via: netip.MustParseAddr("fe80::1"), Interface: "eth0", OnLink: true}}},
			{
				To: netip.MustParsePrefix("0.0.0.0/0"), Source: netip.MustParseAddr("10.0.0.1"),
				Table: uint32(1000 + *next), Hops: []iproute.Hop{
					{Via: netip.MustParseAddr("10.0.0.1"), Interface: "eth0", Weight: 5, OnLink: true},
					{Interface: "eth1"},
				},
			},
		}
		g.Rules = []iproute.Rule{
			{IPv6: true, Mark: 7, Interface: "eth0", Table: 254, Priority: uint32(*next)},
			{From: netip.MustParsePrefix("10.0.0.1/32"), To: netip.MustParsePrefix("10.9.0.0/16"), Table: 100,
				Priority: uint32(*next)},
		}
	}
	if rapid.Bool().Draw(t, "notify") {
		g.Notify = &state.Notify{
			Any: &state.ScriptCheck{Path: "/bin/any"},
			Stop: &state.ScriptCheck{Path: "/bin/stop",
				Args: rapid.SliceOfN(rapid.StringMatching(`[ -~]{0,5}`), 1, 3).Draw(t, "args")},
			Timeout: time.Duration(rapid.Int64Range(int64(time.Millisecond), int64(time.Hour)).Draw(t, "timeout")),
		}
	}
	if rapid.Bool().Draw(t, "attach") {
		g.Attach = &state.Attach{Path: "/bin/attach"}
	}
	if rapid.Bool().Draw(t, "hooks") {
		g.Prepare = &state.Hook{Path: "/bin/prepare", Timeout: 30 * time.Second}
		g.Release = &state.Hook{Path: "/bin/release", Args: []string{"now"}, Timeout: time.Second}
		g.KeepConnections = true
	}
	count := rapid.IntRange(1, 4).Draw(t, "addresses")
	if g.Interface != "" && rapid.Bool().Draw(t, "vrrp") {
		*next++
		g.OnQuorumLoss = rapid.SampledFrom([]state.QuorumLoss{state.QuorumLossRelease, state.QuorumLossVRRP}).Draw(t,
			"on_quorum_loss")
		g.Guard = rapid.SampledFrom([]state.Guard{state.GuardAll, state.GuardARP}).Draw(t, "guard")
		g.VRRP = drawVRRP(t, *next) // These addresses have no labels, which virtual_mac forbids.
		g.Addresses = append(g.Addresses,
			state.Address{Prefix: netip.MustParsePrefix(fmt.Sprintf("10.0.%d.1/24", *next)), Interface: g.Interface})
		count = 0
	}
	if g.VRRP == nil && rapid.Bool().Draw(t, "options") {
		*next++
		four := netip.AddrFrom4([4]byte{172, 16, byte(*next), 1})
		six := netip.AddrFrom16([16]byte{0xfd, 15: byte(*next)})
		g.Addresses = append(g.Addresses,
			state.Address{Prefix: netip.PrefixFrom(four, 24), Interface: "eth0", Peer: four.Next(),
				Broadcast: BroadcastOf(netip.PrefixFrom(four, 24)),
				Scope:     rapid.SampledFrom([]string{"", "link", "77"}).Draw(t, "scope"), PreferredLft: "0"},
			state.Address{
				Prefix: netip.PrefixFrom(six, 64), Interface: "eth0", NoPrefixRoute: true, PreferredLft: "forever",
			})
	}
	for range count {
		*next++
		a := state.Address{Prefix: netip.MustParsePrefix(fmt.Sprintf("10.0.%d.1/%d", *next,
			rapid.IntRange(17, 32).Draw(t, "bits"))), Interface: g.Interface}
		if a.Interface == "" || rapid.Bool().Draw(t, "own interface") {
			a.Interface = device.Draw(t, "address interface")
		}
		if rapid.Bool().Draw(t, "IPv6") {
			a.Prefix = netip.MustParsePrefix(fmt.Sprintf("2001:db8::%d/64", *next))
		} else if rapid.Bool().Draw(t, "label") {
			a.Label = a.Interface
		}
		g.Addresses = append(g.Addresses, a)
	}
	return g
}

func drawVRRP(t *rapid.T, next int) *state.VRRP {
	v := &state.VRRP{
		RouterID:  uint8(next),
		Version:   uint8(rapid.IntRange(2, 3).Draw(t, "version")),
		AdvertInt: time.Duration(rapid.IntRange(1, 40).Draw(t, "advert_int")) * time.Second,
		Priority:  rapid.IntRange(0, 255).Draw(t, "vrrp priority"),
	}
	if v.Version == 2 {
		v.AuthPass = rapid.StringMatching(`[ -~]{0,8}`).Draw(t, "auth_pass")
	} else {
		v.ChecksumAsV2 = rapid.Bool().Draw(t, "checksum")
	}
	v.VirtualMAC = rapid.Bool().Draw(t, "virtual MAC")
	if rapid.Bool().Draw(t, "unicast") {
		v.UnicastPeers = []netip.Addr{netip.MustParseAddr("10.0.0.7")}
		v.MinTTL = uint8(rapid.IntRange(0, 255).Draw(t, "min_ttl"))
	}
	return v
}

func TestMarshalRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := specs().Draw(t, "spec")
		data, err := Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Parse("f", data)
		if err != nil {
			t.Fatalf("%v\n%s", err, data)
		}
		if diff := cmp.Diff(want, got, equateAddresses); diff != "" {
			t.Fatalf("(-want +got):\n%s\n%s", diff, data)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(example))
	f.Add([]byte("groups: [&a {name: x, addresses: [*a]}, *a]\n"))
	f.Add([]byte("groups:\n- name: !!binary aGk=\n  <<: {}\n\t? [a]: b\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := Parse("f", data)
		if err != nil {
			var problems Errors
			if !errors.As(err, &problems) || len(strings.Split(err.Error(), "\n")) != len(problems) {
				t.Fatalf("want one line for each of %d problems:\n%s", len(problems), err)
			}
			return
		}
		again, err := Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Parse("f", again); err != nil {
			t.Fatalf("%v\n%s", err, again)
		}
	})
}
