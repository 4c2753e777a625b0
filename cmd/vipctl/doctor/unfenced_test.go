package doctor

import (
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/e2e/need"
)

func TestUnfencedPaths(t *testing.T) {
	need.Tools(t, "nft", "ip", "tc", "iptables-nft")
	runtime.LockOSThread() // Never unlocked, because the thread changes its namespace.
	need.OK(t, unix.Unshare(unix.CLONE_NEWNET))
	group := state.Group{Name: "web"}
	for _, prefix := range []string{"192.0.2.10/24", "192.0.2.11/24", "2001:db8::10/64"} {
		group.Addresses = append(group.Addresses, state.Address{Prefix: netip.MustParsePrefix(prefix), Interface: "lo"})
	}
	h := Host{Status: &api.Status{}, Spec: &spec.Spec{Groups: []state.Group{group}}}
	rule := func(kind, text string) string {
		return "nft 'flush ruleset; table ip t { chain c { type " + kind + " hook prerouting priority -100; " + text + "; }; }'"
	}
	const (
		addProxy = "ip link add pod up type veth; ip address add 172.17.0.1/24 dev pod; " +
			"ip route add default via 172.17.0.2 table 7; ip rule add pref 10 fwmark 7 lookup 7"
		classify = "nft 'flush ruleset; table ip t { chain c { type filter hook output priority -150; }; }'; nft add rule t c "
	)
	for _, tt := range []struct{ command, want string }{
		{rule("nat", "ip daddr 192.0.2.10 dnat to 172.16.0.2"), ""},
		{rule("nat", "ip daddr 192.0.2.10 tcp dport 80 dnat to 192.0.2.10:8080"), ""},
		{rule("nat", "ip daddr 192.0.2.10 dnat to 192.0.2.11"), "translates the virtual IP 192.0.2.10 to"},
		{rule("filter", "ip saddr 172.16.0.2 ip saddr set 192.0.2.10"), "writes 192.0.2.10 into packets"},
		{strings.Replace(rule("nat", "ip saddr 172.16.0.2 snat to 192.0.2.10"), "prerouting priority -100", "postrouting priority 100", 1), ""},
		{rule("filter", "meta priority set 0x10010"), "classifies packets"},
		{strings.Replace(rule("filter", "meta priority set 0x10010"), "-100", "mangle", 1), ""},
		{rule("filter", "ct status & (snat | dnat) == 0 counter"), ""}, // The remedy for flowtables has this test.
		{"nft flush ruleset; ip -6 neighbour add proxy 2001:db8::10 dev lo", "proxies neighbour discovery for 2001:db8::10"},
		{"ip -6 neighbour delete proxy 2001:db8::10 dev lo; " + addProxy, ""},
		{"ip rule add pref 20 lookup local; ip rule delete pref 0", "routing rule 10 can send the packets of 192.0.2.10"},
		{"ip rule delete pref 10; ip rule add pref 10 from 172.17.0.1 lookup 7", ""},
		{"ip rule delete pref 10; ip address add 192.0.2.11/32 dev lo", "its machine has the virtual IP 192.0.2.11"},
		{"ip address flush dev lo; tc qdisc add dev pod root handle fffe: pfifo", ""},
		{"tc qdisc replace dev pod root handle 7800: pfifo", "the qdisc pfifo on pod uses the handle 7800:"},
		{"ip link delete pod; " + classify + "'meta priority set 7fff:1'", "chain c of table t uses the handle 7fff:"},
		{"nft flush ruleset; iptables-nft -t mangle -A OUTPUT -j CLASSIFY --set-class 7c00:1", "uses the handle 7c00:"},
		{classify + "'meta priority set 8001:1'", ""},
	} {
		shell(t, tt.command)
		var got string
		for _, finding := range slices.Concat(h.checkUnfenced(t.Context()), h.checkWitnessAddresses(t.Context()), h.checkClasses(t.Context())) {
			got += finding.Text
		}
		if !strings.Contains(got, tt.want) || (got != "" && tt.want == "") {
			t.Errorf("after %s: found %q, want %q", tt.command, got, tt.want)
		}
	}
}

// Many kernels lack flowtables, so these rules are not loaded.
func TestFlowtableRules(t *testing.T) {
	offload := &expr.FlowOffload{Name: "fast"}
	if !summarize([]expr.Any{offload}, nil).offloads {
		t.Error("a rule that offloads every connection is not reported")
	}
	if summarize([]expr.Any{&expr.Ct{Key: expr.CtKeySTATUS}, offload}, nil).offloads {
		t.Error("a rule that follows the remedy is reported")
	}
}
