package fence

import (
	"net/netip"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func parseAll(texts ...string) (all []netip.Addr) {
	for _, text := range texts {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

// otherAddresses give patterns, together with vips, whose masks are complete, a prefix, irregular, or empty.
var otherAddresses = [][]netip.Addr{
	nil,
	vips2,
	parseAll("192.0.2.245", "2001:db8::ef"),
	parseAll("203.0.113.100", "fe80::1:2:3:4"),
	parseAll("63.255.253.245", "2001:db8::ffff:ffef"),
}

func TestEveryPathWhileTheSpecificationChanges(t *testing.T) {
	eachPath(t, pathsToVary(), func(t *testing.T, r *route) {
		f := r.openHolding(t, Options{})
		established := r.connect()
		for _, serves := range []bool{true, false} {
			for _, others := range otherAddresses {
				check(t, f.Guard(slices.Concat(vips, others), nil))
				check(t, f.Verify())
				if request, reply := established.request(), established.reply(); request != serves || reply != serves {
					t.Errorf("with %v: the request arrived = %t, and the reply = %t; want %t", others, request, reply, serves)
				}
			}
			check(t, f.Block(vips))
		}
	})
}

// nft must read back every pattern with the same meaning, and the next daemon must recognize it.
func TestEveryPatternIsSavedAndAdopted(t *testing.T) {
	expires := regexp.MustCompile(` expires \w+`)
	for _, others := range otherAddresses {
		l := newLab(t)
		p := l.prober(t)
		l.openHolding(t, Options{Guard: others}).Detach()
		f, err := l.adopt(t)
		check(t, err)
		check(t, f.Block(vips))
		saved := nft(t, l.host, "list ruleset")
		nft(t, l.host, "flush ruleset\n"+saved)
		if diff := cmp.Diff(expires.ReplaceAllString(saved, ""), expires.ReplaceAllString(nft(t, l.host, "list ruleset"), "")); diff != "" {
			t.Errorf("with %v, the ruleset (-saved +loaded):\n%s", others, diff)
		}
		wantReplies(t, p, "loaded", nil, vips...)
	}
}
