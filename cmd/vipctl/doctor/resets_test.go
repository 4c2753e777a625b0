package doctor

import (
	"net/netip"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/e2e/need"
)

// A finding's remedy must make it go away.
func TestRulesThatDropResets(t *testing.T) {
	need.Tools(t, "nft", "ip", "iptables-nft")
	runtime.LockOSThread() // Never unlocked, because the thread changes its namespace.
	need.OK(t, unix.Unshare(unix.CLONE_NEWNET))
	shell(t, "ip link add eth0 type veth")
	address := state.Address{Prefix: netip.MustParsePrefix("192.0.2.10/24"), Interface: "eth0"}
	h := Host{Spec: &spec.Spec{Groups: []state.Group{{Name: "web", Addresses: []state.Address{address}}}}}
	output := func(rules string) string {
		return "nft 'table inet f { chain out { type filter hook output priority 0; policy drop; oif lo accept; " + rules + "; }; }'"
	}
	const redirect = "; nft 'table ip n { chain c { type nat hook prerouting priority -100; tcp dport 80 redirect to 8080; }; }'"
	for command, wantFinding := range map[string]bool{
		output("ct state established accept"):                               false,
		output("ct state established accept") + redirect:                    false,
		output("tcp flags rst drop; ct state established accept"):           true,
		output("tcp flags syn / syn,ack drop; ct state established accept"): false,
		output("tcp sport 8080 accept"):                                     false,
		output("tcp sport 8080 accept") + redirect:                          true,
		output("meta skuid 33 accept; tcp dport 7956-7957 accept"):          true,

		"iptables-nft -P OUTPUT DROP; iptables-nft -A OUTPUT -p tcp --dport 7956:7957 -j ACCEPT":           true,
		"iptables-nft -P INPUT DROP; iptables-nft -A INPUT -p tcp --dport 8080 -j ACCEPT":                  false,
		"iptables-nft -P INPUT DROP; iptables-nft -A INPUT -p tcp --dport 8080 -j ACCEPT" + redirect:       true,
		"iptables-nft -P OUTPUT DROP; iptables-nft -A OUTPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT": false,
		"iptables-nft -A OUTPUT -p tcp --tcp-flags RST RST -j DROP":                                        true,
		"iptables-nft -P OUTPUT DROP; iptables-nft -A OUTPUT -m owner --uid-owner 33 -j ACCEPT":            true,
	} {
		shell(t, "nft flush ruleset; "+command)
		found := h.checkResets(t.Context())
		if (len(found) > 0) != wantFinding {
			t.Errorf("after %s: found %v", command, found)
		}
		for _, finding := range found {
			remedy, _, _ := strings.Cut(finding.Remedy, ", and")
			shell(t, strings.Replace(remedy, "iptables", "iptables-nft", 1)+"; iptables-nft -S")
			if left := h.checkResets(t.Context()); len(left) > 0 {
				t.Errorf("after %s and %s: found %v", command, remedy, left)
			}
		}
	}
}
