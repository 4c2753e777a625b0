package membership

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"vipd/cluster/core/trust"
	"vipd/storage"
)

// A host that cannot reach the token's members is told the likely cause.
func TestUnreachableMemberIsExplained(t *testing.T) {
	refuse := func(_ context.Context, address string) (net.Conn, error) {
		return nil, &net.OpError{
			Op:     "dial",
			Net:    "tcp",
			Source: &net.TCPAddr{IP: net.ParseIP("192.0.2.2")},
			Addr:   net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)),
			Err:    syscall.ECONNREFUSED,
		}
	}
	for address, cause := range map[string]string{
		"192.0.2.1:7957": "firewall",
		"192.0.2.2:7957": "this host's own address",
		"127.0.0.1:7957": "loopback",
	} {
		ticket := trust.NewTicket(trust.NewSecret(), time.Now())
		token := trust.Token{Ticket: ticket, Peers: []storage.Peer{{Address: address}}}
		_, err := RedeemToken(t.Context(), refuse, token, TokenRequest{}, func(string) {})
		for _, want := range []string{cause, "set `listen`", address, "192.0.2.2"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("a member at %s: got %v, want an error with %q", address, err, want)
			}
		}
	}
}
