package membership

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"

	"vipd/cluster/core/trust"
	"vipd/storage"
)

// A host that cannot reach the token's members is told the likely cause.
func TestUnreachableMemberIsExplained(t *testing.T) {
	refuse := func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	for address, want := range map[string]string{"192.0.2.1:7957": "firewall", "127.0.0.1:7957": "set `listen`"} {
		token := trust.Token{Ticket: &trust.Ticket{}, Peers: []storage.Peer{{Address: address}}}
		_, err := RedeemToken(t.Context(), refuse, token, TokenRequest{}, func(string) {})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a member at %s: got %v, want an error with %q", address, err, want)
		}
	}
}
