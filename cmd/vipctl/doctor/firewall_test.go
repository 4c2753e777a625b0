package doctor

import (
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"vipd/cluster/api"
	"vipd/cmd/vipd/nodefile"
	"vipd/e2e/need"
)

// firewalld is the input side of the ruleset that firewalld 1.3 generates by default.
const firewalld = `table inet firewalld {
	chain filter_IN_public_allow {
		tcp dport 22 accept
		ip6 daddr fe80::/64 udp dport 546 accept
	}
	chain filter_IN_public {
		jump filter_IN_public_allow
		meta l4proto { icmp, ipv6-icmp } accept
		reject with icmpx admin-prohibited
	}
	chain filter_INPUT_ZONES {
		iifname "eth0" goto filter_IN_public
		goto filter_IN_public
	}
	chain filter_INPUT {
		type filter hook input priority filter + 10; policy accept;
		ct state { established, related } accept
		ct status dnat accept
		iifname "lo" accept
		ct state invalid drop
		jump filter_INPUT_ZONES
		reject with icmpx admin-prohibited
	}
}`

// Each case is a ruleset in nft(8) syntax, with the packets from other nodes that it definitely drops.
func TestFirewall(t *testing.T) {
	need.Tools(t, "nft")
	runtime.LockOSThread() // Never unlocked, because the thread changes its namespace.
	need.OK(t, unix.Unshare(unix.CLONE_NEWNET))
	const head = "table inet f { chain input { type filter hook input priority 0; policy drop; "
	for _, tt := range []struct{ rules, want string }{
		{"table inet f { chain input { type filter hook input priority 0; }; }", ""},
		{head + "}; }", "udp tcp"},
		{head + "ct state established,related accept; iif lo accept; tcp dport 22 accept; }; }", "udp tcp"},
		{head + "udp dport 7900 counter accept; tcp dport { 22, 7901 } accept; }; }", ""},
		{head + "meta l4proto { tcp, udp } th dport 7900 accept; }; }", "tcp"},
		{head + "meta l4proto . th dport { tcp . 7901, udp . 7900 } accept; }; }", ""},
		{head + "meta l4proto . th dport vmap { tcp . 7901 : accept, udp . 7900 : accept }; }; }", ""},
		{head + "meta l4proto . th dport { tcp . 7901, udp . 7900 } drop; accept; }; }", ""}, // not certain
		{head + "ip saddr 10.0.0.0/24 accept; }; }", ""},
		{
			"table inet f { chain more { }; chain input { type filter hook input priority 0; policy drop; " +
				"jump more; }; }", "udp tcp",
		},
		{
			"table inet f { chain more { tcp dport 7901 accept; return; accept; }; " +
				"chain input { type filter hook input priority 0; jump more; drop; }; }", "udp",
		},
		{
			"table inet f { chain more { }; chain input { type filter hook input priority 0; " +
				"policy drop; goto more; accept; }; }", "udp tcp",
		},
		{
			"table inet f { chain more { drop; }; chain input { type filter hook input priority 0; " +
				"ip saddr 10.0.0.0/24 jump more; }; }", "",
		},
		{
			"table inet f { chain more { return; }; chain input { type filter hook input priority 0; policy drop; " +
				"ip saddr 10.0.0.0/24 goto more; accept; }; }", "",
		},
		{
			"table inet f { chain more { fib daddr type local return; drop; }; " +
				"chain input { type filter hook input priority 0; policy drop; jump more; }; }", "udp tcp",
		},
		{
			"table inet f { chain more { fib daddr type local return; drop; }; " +
				"chain input { type filter hook input priority 0; jump more; }; }", "",
		},
		{head + "iifname \"eth*\" tcp dport 7901 accept; iifname \"wg*\" accept; }; }", "udp"},
		{
			head + "ct state vmap { established : accept, related : accept, invalid : drop }; " +
				"tcp dport vmap { 7901 : accept }; }; }", "udp",
		},
		{
			"table inet f { chain more { drop; }; chain input { type filter hook input priority 0; " +
				"iifname vmap { eth0 : jump more }; }; }", "udp tcp",
		},
		{head + "ip saddr vmap { 10.0.0.1 : accept }; }; }", ""},
		{head + "th dport { 22, 7000-7900, 7902-65535 } accept; }; }", "tcp"},
		{head + "th dport vmap { 0-7900 : drop, 7901-65535 : accept }; }; }", "udp"},
		{head + "iifname { \"wg*\", \"eth*\" } tcp dport 7901 accept; }; }", "udp"},
		{firewalld, "udp tcp"},
		{head + "udp sport 67 udp dport 68 accept; }; }", "udp tcp"},
		{
			"table ip f { chain input { type filter hook input priority 0; udp dport 7900 drop; " +
				"ip saddr 10.0.0.0/24 tcp dport 7901 drop; }; }", "udp",
		},
		{"table ip6 f { chain input { type filter hook input priority 0; policy drop; }; }", ""},
		{head + "ct state new tcp dport 7901 reject; accept; }; }", "tcp"},
	} {
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = strings.NewReader("flush ruleset\n" + tt.rules + "\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", tt.rules, err, out)
		}
		var dropped []string
		for _, p := range []packet{
			{what: "udp", protocol: unix.IPPROTO_UDP, port: 7900, sourcePort: 7900, link: &net.Interface{Index: 2, Name: "eth0"}},
			{what: "tcp", protocol: unix.IPPROTO_TCP, port: 7901, link: &net.Interface{Index: 2, Name: "eth0"}},
		} {
			if dropsNow(t, p) {
				dropped = append(dropped, p.what)
			}
		}
		if got := strings.Join(dropped, " "); got != tt.want {
			t.Errorf("%s: drops %q, want %q", tt.rules, got, tt.want)
		}
	}
}

// These iptables rules use extensions that are not translated to native nftables expressions.
func TestFirewallWithIptables(t *testing.T) {
	policy := nftables.ChainPolicyDrop
	input := &nftables.Chain{Name: "INPUT", Policy: &policy}
	accept := &expr.Verdict{Kind: expr.VerdictAccept}
	states := func(mask, invert uint16) *expr.Match {
		info := &xt.ConntrackMtinfo3{}
		info.MatchFlags = uint16(xt.ConntrackState)
		info.StateMask = mask
		info.InvertFlags = invert
		return &expr.Match{Name: "conntrack", Rev: 3, Info: info}
	}
	for name, tt := range map[string]struct {
		rule  []expr.Any
		drops bool
	}{
		"--ctstate RELATED,ESTABLISHED": {[]expr.Any{states(6, 0), accept}, true},
		"--ctstate NEW":                 {[]expr.Any{states(8, 0), accept}, false},
		"! --ctstate INVALID":           {[]expr.Any{states(1, 1), accept}, false},
		"--comment, of a jump": {[]expr.Any{&expr.Match{Name: "comment"},
			&expr.Verdict{Kind: expr.VerdictJump, Chain: "none"}}, true},
		"-m recent": {[]expr.Any{&expr.Match{Name: "recent"}, accept}, false},
	} {
		rules := ruleset{rules: map[string][]*nftables.Rule{"INPUT": {{Exprs: tt.rule}}}}
		if got := rules.drops(input, packet{protocol: unix.IPPROTO_TCP, port: 7901}); got != tt.drops {
			t.Errorf("%s: drops %t, want %t", name, got, tt.drops)
		}
	}
}

func dropsNow(t *testing.T, p packet) bool {
	t.Helper()
	conn, err := nftables.New()
	if err != nil {
		t.Fatal(err)
	}
	return len(droppedPackets(conn, []packet{p})) > 0
}

// The daemon may have been started with a node file that doctor does not know.
func TestFirewallWithoutANodeFile(t *testing.T) {
	need.Tools(t, "nft", "ip")
	runtime.LockOSThread() // Never unlocked, because the thread changes its namespace.
	need.OK(t, unix.Unshare(unix.CLONE_NEWNET))
	shell(t, `ip link add eth0 up type veth; ip address add 10.0.0.1/24 dev eth0
		nft 'table inet f { chain input { type filter hook input priority 0; udp dport 7900 drop; }; }'`)
	self := api.NodeStatus{Name: "n1", Address: "10.0.0.1:7901", Gossip: "10.0.0.1:7900"}
	h := Host{File: nodefile.Defaults(), Status: &api.Status{Node: "n1", Nodes: []api.NodeStatus{self}}}
	h.findListenAddress()
	remedyOf(t, h.checkFirewall, "UDP port 7900", "udp dport 7900 accept")
}

// The usual firewall admits each peer by its address, and the usual mistake is to forget one.
func TestFirewallForgetsAPeer(t *testing.T) {
	need.Tools(t, "nft", "ip", "iptables-nft")
	const input = "nft 'table inet f { chain input { type filter hook input priority 0; policy drop; ct state established accept; "
	for name, tt := range map[string]struct{ network, rules string }{
		"address":  {"10.0.0.", input + "ip saddr 10.0.0.2 ip daddr 10.0.0.1 accept; }; }'"},
		"set":      {"10.0.0.", input + "ip saddr { 10.0.0.2, 10.0.0.4 } accept; }; }'"},
		"subnet":   {"10.0.0.", input + "ip saddr 10.0.0.0/25 accept; ip saddr 10.0.1.0/24 accept; }; }'"},
		"range":    {"10.0.0.", input + "ip saddr 10.0.0.1-10.0.0.3 meta l4proto { tcp, udp } th dport { 7956, 7957 } accept; }; }'"},
		"subnets":  {"10.0.0.", input + "ip saddr { 10.0.0.2-10.0.0.129, 10.0.0.131, 224.0.0.0/3 } th dport { 22, 7956-7957 } accept; }; }'"},
		"IPv6":     {"fd00::", input + "ip6 saddr fd00::2 ip6 daddr fd00::/64 accept; }; }'"},
		"output":   {"10.0.0.", "nft 'table ip f { chain output { type filter hook output priority 0; ip daddr 10.0.0.130 drop; }; }'"},
		"iptables": {"10.0.0.", "iptables-nft -P INPUT DROP; iptables-nft -A INPUT -s 10.0.0.2 -j ACCEPT"},
	} {
		t.Run(name, func(t *testing.T) {
			runtime.LockOSThread() // Never unlocked, because the thread changes its namespace.
			need.OK(t, unix.Unshare(unix.CLONE_NEWNET))
			shell(t, "ip link add eth0 up type veth; ip address add "+tt.network+"1 dev eth0; "+tt.rules)
			h := Host{File: nodefile.Defaults(), Status: &api.Status{Node: "n1"}}
			h.File.Listen = []netip.Addr{netip.MustParseAddr(tt.network + "1")}
			for _, n := range []string{"2", "130"} {
				h.Status.Nodes = append(h.Status.Nodes, api.NodeStatus{Name: "n" + n, Address: net.JoinHostPort(tt.network+n, "7957")})
			}
			found := h.checkFirewall(t.Context())
			if len(found) == 0 {
				t.Error("no findings")
			}
			for _, f := range found {
				if !strings.HasSuffix(f.Text, " n130") {
					t.Errorf("%+v is not about n130", f)
				}
				command, _, _ := strings.Cut(f.Remedy, ", and add")
				shell(t, strings.Replace(command, "iptables", "iptables-nft", 1))
			}
			expectMended(t, h.checkFirewall)
		})
	}
}
