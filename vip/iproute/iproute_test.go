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

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                                              "is not a prefix",
		"10.9.0.0/16":                                   "the route has no next hop",
		"10.9.0.1/16 dev eth0":                          "10.9.0.1/16 has host bits set; the network is 10.9.0.0/16",
		"10.9.0.0/16 via fd00::1":                       "mixes IPv4 and IPv6",
		"default via":                                   "via needs a value",
		"default via 10.0.0.2 weight 5":                 "weight is only valid after nexthop",
		"default via 10.0.0.2 mtu 1400":                 "unknown route option \"mtu\"",
		"blackhole 10.9.0.0/16":                         "unknown route option \"blackhole\"",
		"10.9.0.0/16 dev eth0 table 255":                "reserved for the kernel",
		"10.9.0.0/16 dev eth0 table isp":                "\"isp\" is not a number for table",
		"10.9.0.0/16 via 10.0.0.1 onlink":               "onlink needs both",
		"default dev eth0 nexthop dev eth1":             "nexthop cannot be combined",
		"default nexthop via 10.0.0.2 nexthop weight 5": "the route has no next hop",
		"default nexthop via 10.0.0.2 weight 257 nexthop dev eth0": "weight 257 is out of range",
		"fd01::/64 nexthop via fd00::2 nexthop dev eth0":           "needs a gateway for each next hop",
	} {
		if err := new(Route).UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		"from 10.0.0.1 priority 5":                        "add `table N`",
		"from 10.0.0.1 table 100":                         "add `priority N`",
		"from 10.0.0.1 to fd00::/64 table 100 priority 5": "mixes IPv4 and IPv6",
		"from ::/0 from 10.0.0.1 table 100 priority 5":    "mixes IPv4 and IPv6",
		"not from 10.0.0.1 table 100 priority 5":          "unknown rule option \"not\"",
		"fwmark 1/3 table 100 priority 5":                 "\"1/3\" is not a number for fwmark",
	} {
		if err := new(Rule).UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
