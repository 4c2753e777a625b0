package tickle

import (
	"net/netip"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/vip/connections"
)

// However many lists arrive, a Tickler keeps only the newest ones.
func TestKeptConnectionsAreBounded(t *testing.T) {
	tickler := &Tickler{wake: make(chan struct{}, 1)}
	local := netip.MustParseAddr("192.0.2.1")
	for range 5 {
		local = local.Next()
		list := connections.List{Local: local}
		for range MaxConnections {
			list.Add(80, netip.MustParseAddrPort("198.51.100.1:1024"))
		}
		_, err := tickler.Receive(t.Context(), []Part{{List: list}})
		clustertest.Check(t, err)
	}
	var kept []string
	for _, b := range tickler.batches {
		kept = append(kept, b.list.Local.String())
	}
	clustertest.Diff(t, "addresses whose lists are kept", []string{local.Prev().String(), local.String()}, kept)
}
