package core

import (
	"net"
	"net/netip"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
)

// The kernel might otherwise choose a virtual IP as the source, and the connection would break when that moves.
func TestNodesConnectFromTheirOwnAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	clustertest.Check(t, err)
	defer l.Close()
	o := Options{Listen: netip.MustParseAddr("127.0.0.9"), Network: platform.HostNetwork(clustertest.Quiet())}
	conn, err := o.Dial(t.Context(), l.Addr().String())
	clustertest.Check(t, err)
	defer conn.Close()
	if from := conn.LocalAddr().(*net.TCPAddr).IP.String(); from != "127.0.0.9" {
		t.Errorf("connected from %s, want 127.0.0.9", from)
	}
}
