package doctor

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

func TestDeprecatedPrefixes(t *testing.T) {
	network(t, "10.9.2.1/24")
	for link, forwarding := range map[string]string{"a0": "1", "b0": "0"} {
		if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+link+"/forwarding", []byte(forwarding), 0); err != nil {
			t.Fatal(err)
		}
	}
	addresses := []state.Address{
		{Prefix: netip.MustParsePrefix("2001:db8:1::1/64"), Interface: "a0"},
		{Prefix: netip.MustParsePrefix("2001:db8:2::1/64"), Interface: "a0", PreferredLft: "forever"},
		{Prefix: netip.MustParsePrefix("2001:db8:3::1/128"), Interface: "a0"},
		{Prefix: netip.MustParsePrefix("fe80::1/64"), Interface: "a0"},
		{Prefix: netip.MustParsePrefix("2001:db8:4::1/64"), Interface: "b0"},
	}
	h := Host{Status: &api.Status{}, Spec: &spec.Spec{Groups: []state.Group{{Name: "lan", Addresses: addresses}}}}
	found := h.checkDeprecatedPrefixes(t.Context())
	if len(found) != 1 || !strings.Contains(found[0].Remedy, `{address: "2001:db8:1::1/64", preferred_lft: forever}`) {
		t.Errorf("got %+v, want a finding for the first address only", found)
	}
}
