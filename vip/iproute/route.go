// Package iproute defines routes and policy routing rules. Their text form, which is also used for storage, is the
// syntax of ip(8).
package iproute

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// maxWeight is the kernel's limit: rtnh_hops is one byte, and contains the weight minus 1.
const maxWeight = 256

// Route is one route.
type Route struct {
	To     netip.Prefix // without host bits
	Hops   []Hop        // at least one
	Source netip.Addr   // if unset, the kernel chooses
	Table  uint32       // 0 means the main table
	Metric uint32       // 0 means the kernel's default
}

// Hop is a next hop.
type Hop struct {
	Via       netip.Addr // unset if the destination is directly connected
	Interface string     // if empty, the one that reaches Via
	OnLink    bool       // Via is directly reachable on Interface, even if no address there covers it
	Weight    uint32     // its share of the packets, relative to the other next hops; 0 means 1
}

const routeUsage = "use `ip route add` syntax: PREFIX|default [via ADDRESS] [dev INTERFACE] [src ADDRESS] " +
	"[table N] [metric N] [onlink] [nexthop [via ADDRESS] [dev INTERFACE] [weight N] [onlink]]...; " +
	"for other options, use a `notify` script"

// String returns the route in the syntax of `ip route add`.
func (r Route) String() string {
	text := network(r.To)
	if len(r.Hops) == 1 {
		text += r.Hops[0].String()
	}
	text += option("src", r.Source, r.Source.IsValid())
	text += option("table", r.Table, r.Table != 0)
	text += option("metric", r.Metric, r.Metric != 0)
	if len(r.Hops) > 1 {
		for _, h := range r.Hops {
			text += " nexthop" + h.String()
		}
	}
	return text
}

// String returns the next hop in the syntax of `ip route add`, with a leading space.
func (h Hop) String() string {
	text := option("via", h.Via, h.Via.IsValid())
	text += option("dev", h.Interface, h.Interface != "")
	text += option("weight", h.Weight, h.Weight != 0)
	if h.OnLink {
		text += " onlink"
	}
	return text
}

// MarshalText implements [encoding.TextMarshaler].
func (r Route) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a route in the syntax of `ip route add`.
func (r *Route) UnmarshalText(text []byte) error {
	w := parser{words: strings.Fields(string(text)), usage: routeUsage}
	*r = Route{}
	var to string
	var single Hop
	hop := &single
	for len(w.words) > 0 && w.err == nil {
		switch word := w.next(); word {
		case "via", "gw":
			hop.Via = w.address(word)
		case "dev", "oif":
			hop.Interface = w.value(word)
		case "onlink":
			hop.OnLink = true
		case "weight":
			hop.Weight = w.number(word)
			if hop == &single {
				w.fail("weight is only valid after nexthop")
			}
		case "nexthop":
			r.Hops = append(r.Hops, Hop{})
			hop = &r.Hops[len(r.Hops)-1]
		case "src":
			r.Source = w.address(word)
		case "table":
			r.Table = w.table()
		case "metric", "priority", "preference":
			r.Metric = w.number(word)
		case "to":
		default:
			isDestination := word == "default" || strings.ContainsAny(word, ".:/")
			if to != "" || !isDestination {
				w.fail("unknown route option %q", word)
			}
			to = word
		}
	}
	if single != (Hop{}) && r.Hops != nil {
		w.fail("nexthop cannot be combined with a top-level via or dev")
	} else if r.Hops == nil {
		r.Hops = []Hop{single}
	}
	for i := range r.Hops {
		if r.Hops[i].Weight == 1 {
			r.Hops[i].Weight = 0
		}
	}
	if to == "default" {
		to = "0.0.0.0/0"
		if r.Hops[0].Via.Is6() || r.Source.Is6() {
			to = "::/0"
		}
	}
	if r.Table == mainTable {
		r.Table = 0
	}
	r.To = w.prefix(to)
	if w.err == nil {
		w.err = r.Validate()
	}
	return w.err
}

// Validate returns an error, with a remedy, if the kernel would refuse the route.
func (r Route) Validate() error {
	ipv6 := r.To.Addr().Is6()
	wrongFamily := func(ip netip.Addr) bool { return ip.IsValid() && ip.Is6() != ipv6 }
	switch {
	case !r.To.IsValid():
		return fmt.Errorf("the route has no destination: %s", routeUsage)
	case wrongFamily(r.Source) || slices.ContainsFunc(r.Hops, func(h Hop) bool { return wrongFamily(h.Via) }):
		return errors.New("the route mixes IPv4 and IPv6: use one address family")
	case r.Table == localTable:
		return fmt.Errorf("table %d is reserved for the kernel: use another table", localTable)
	}
	for _, h := range r.Hops {
		switch {
		case !h.Via.IsValid() && h.Interface == "":
			return errors.New("the route has no next hop: add `via ADDRESS` or `dev INTERFACE`")
		case !h.Via.IsValid() && ipv6 && len(r.Hops) > 1:
			return errors.New("an IPv6 multipath route needs a gateway for each next hop: add `via ADDRESS`")
		case h.OnLink && (!h.Via.IsValid() || h.Interface == ""):
			return errors.New("onlink needs both `via` and `dev`: add them, or remove it")
		case h.Weight > maxWeight:
			return fmt.Errorf("weight %d is out of range: use 1 to %d", h.Weight, maxWeight)
		}
	}
	return nil
}
