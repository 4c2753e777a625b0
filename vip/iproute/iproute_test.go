package iproute

import (
	"strings"
	"testing"
)

// Routes and rules have one canonical text form.
func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"default via 10.0.0.2":                                       "0.0.0.0/0 via 10.0.0.2",
		"default via fe80::1 dev eth0 onlink":                        "::/0 via fe80::1 dev eth0 onlink",
		"to 10.9.0.1/32 table main dev eth0":                         "10.9.0.1 dev eth0",
		"10.9.0.0/16 metric 0x10 dev eth0 src 10.0.0.1 table 100":    "10.9.0.0/16 dev eth0 src 10.0.0.1 table 100 metric 16",
		"default nexthop via 10.0.0.2 weight 2 nexthop via 10.0.0.3": "0.0.0.0/0 nexthop via 10.0.0.2 weight 2 nexthop via 10.0.0.3",
		"default table 5 nexthop via 10.0.0.2 dev eth0 weight 1":     "0.0.0.0/0 via 10.0.0.2 dev eth0 table 5",
	} {
		for range 2 {
			var r Route
			if err := r.UnmarshalText([]byte(text)); err != nil || r.String() != want {
				t.Errorf("%q: %q, %v", text, r, err)
			}
			text = r.String()
		}
	}
	for text, want := range map[string]string{
		"from 10.0.0.1/32 lookup 100 pref 5":                              "from 10.0.0.1 table 100 priority 5",
		"to 10.9.0.0/16 from all iif eth0 fwmark 0x10 table 9 priority 5": "to 10.9.0.0/16 iif eth0 fwmark 16 table 9 priority 5",
		"from ::/0 table main priority 5":                                 "from ::/0 table 254 priority 5",
	} {
		for range 2 {
			var r Rule
			if err := r.UnmarshalText([]byte(text)); err != nil || r.String() != want {
				t.Errorf("%q: %q, %v", text, r, err)
			}
			text = r.String()
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"":                                              "is not a prefix",
		"10.9.0.0/16":                                   "it leads nowhere",
		"10.9.0.1/16 dev eth0":                          "10.9.0.1/16 has bits beyond its length; 10.9.0.0/16 is the network",
		"10.9.0.0/16 via fd00::1":                       "both families",
		"default via":                                   "via lacks a value",
		"default via 10.0.0.2 weight 5":                 "weight belongs to a nexthop",
		"default via 10.0.0.2 mtu 1400":                 "a route here has no \"mtu\"",
		"blackhole 10.9.0.0/16":                         "a route here has no \"blackhole\"",
		"10.9.0.0/16 dev eth0 table 255":                "the kernel's own",
		"10.9.0.0/16 dev eth0 table isp":                "\"isp\" is not a number for table",
		"10.9.0.0/16 via 10.0.0.1 onlink":               "onlink needs both",
		"default dev eth0 nexthop dev eth1":             "one next hop and several",
		"default nexthop via 10.0.0.2 nexthop weight 5": "it leads nowhere",
		"default nexthop via 10.0.0.2 weight 257 nexthop dev eth0": "weight 257 is out of range",
		"fd01::/64 nexthop via fd00::2 nexthop dev eth0":           "a next hop has no router",
	} {
		if err := new(Route).UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		"from 10.0.0.1 priority 5":                        "add `table N`",
		"from 10.0.0.1 table 100":                         "add `priority N`",
		"from 10.0.0.1 to fd00::/64 table 100 priority 5": "both families",
		"not from 10.0.0.1 table 100 priority 5":          "a rule here has no \"not\"",
		"fwmark 1/3 table 100 priority 5":                 "\"1/3\" is not a number for fwmark",
	} {
		if err := new(Rule).UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
