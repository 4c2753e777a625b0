package e2e

import (
	"context"
	"testing"
	"time"

	"vipd/cluster/condition"
)

// A firewall drops only new TCP connections to one node. That has no effect until the next node fails. All nodes report
// it within seconds, with name and port, although the existing connections still work.
func TestBlockedPort(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	n := s.follower()
	nft := func(args ...string) {
		t.Helper()
		if out, err := n.Host.Command(s.Context(), "nft", args...).CombinedOutput(); err != nil {
			t.Fatalf("nft %v: %v: %s", args, err, out)
		}
	}
	awaitWarning := func(want bool) {
		t.Helper()
		for _, by := range s.Nodes {
			s.Await(by.Name+" updates its warning", func(context.Context) error {
				return checkCondition(s.status(by), condition.TCPBlocked,
					n.Name+" ("+n.Host.IPv4.Addr().String()+":7957)", want)
			})
		}
	}
	awaitWarning(false)
	at := time.Now()
	nft("add table inet site; add chain inet site in { type filter hook input priority 0; }; " +
		"add rule inet site in tcp dport 7957 ct state new drop")
	awaitWarning(true)
	if took := time.Since(at); took > 15*time.Second {
		t.Errorf("the warning took %v to reach all nodes, want at most 15s", took)
	}
	nft("delete", "table", "inet", "site")
	awaitWarning(false)
}
