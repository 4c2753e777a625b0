package fence

import (
	"fmt"
	"strings"
	"testing"
)

// reclassify makes the lab's host give every packet a class in each of some chains, and drop those that leave with another one.
func (r *route) reclassify(class uint32, mustKeep bool, in ...string) {
	var table strings.Builder
	table.WriteString("table inet shaper; delete table inet shaper; table inet shaper {")
	for _, hook := range in {
		fmt.Fprintf(&table, "chain %[1]s { type filter hook %[1]s priority mangle; meta priority set %#x; };", hook, class)
	}
	if mustKeep {
		fmt.Fprintf(&table, "chain audit { %s; meta l4proto udp meta priority != %#x drop; };", chains["audit"], class)
	}
	nft(r.t, r.host, table.String()+"}")
}

var (
	allHooks = []string{"prerouting", "input", "forward", "output", "postrouting"}
	classes  = []uint32{6, 0x10010, 0x03ff9999, 0x10000010, 0x77ffffff, FirstClass, 0x7c000001, LastClass, 0x80010010, 0xfc000001, 0xfffe0001}
)

func TestOtherPacketsKeepTheirClass(t *testing.T) {
	unrelated := []path{
		{name: "router", client: "$FAR", server: "$PEER", target: "$PEER"},
		{name: "local socket", client: "$PEER", server: "$HOST", target: "$HOST"},
		{name: "published port", client: "$PEER", server: "$FAR", target: "$HOST",
			rules: map[string]string{"dnat": "$IP daddr $HOST udp dport 5353 dnat to $FAR"}},
	}
	eachPath(t, unrelated, func(t *testing.T, r *route) {
		r.create(t, Options{Guard: vips})
		for _, class := range classes {
			r.reclassify(class, class < FirstClass || class > LastClass, allHooks...)
			r.connect()
		}
	})
}

func TestTransitKeepsTheCommonClasses(t *testing.T) {
	eachPath(t, transitPaths[:5], func(t *testing.T, r *route) {
		r.removeVIPs(t)
		r.address(t, r.peer, "eth0", "192.0.2.10/32", "2001:db8::10/128")
		r.holder = r.peer
		r.create(t, Options{Guard: vips})
		for _, class := range classes {
			r.reclassify(class, class&^highBit < 0x04000000, allHooks...)
			r.connect()
		}
	})
}

// A class that looks like a tag must not take a translated packet past the fence.
func TestNoClassPassesTheFence(t *testing.T) {
	eachPath(t, pathsToVary(), func(t *testing.T, r *route) {
		if r.client == "$HOST" && r.commands != nil {
			t.Skip("IPVS passes such a packet through the output hook again, where the rule overwrites the tag; see README.md")
		}
		f := r.openHolding(t, Options{})
		established := r.connect()
		check(t, f.Shut())
		for _, class := range []uint32{highTag | 1, lowTag | 1} {
			r.reclassify(class, false, allHooks...)
			if established.request() || established.reply() {
				t.Errorf("a packet of the class %#x has passed", class)
			}
		}
	})
}

func TestRewrittenDestinationIsFenced(t *testing.T) {
	stateless := path{name: "raw", client: "$PEER", server: "$FAR", target: "$VIP",
		rules: map[string]string{"raw": "$IP daddr $VIP udp dport 5353 $IP daddr set $FAR"}}
	eachPath(t, []path{stateless}, func(t *testing.T, r *route) {
		f := r.openHolding(t, Options{})
		r.awaitNeighbours()
		if !r.newConnection().request() {
			t.Error("the holder does not serve")
		}
		check(t, f.Shut())
		if r.newConnection().request() {
			t.Error("the host serves without a lease")
		}
	})
}
