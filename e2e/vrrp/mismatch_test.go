package vrrp

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// A keepalived with mismatched settings becomes a second master. The status names the setting until it is corrected.
func TestMismatchedSettings(t *testing.T) {
	t.Parallel()
	const password = "  authentication {\n    auth_type PASS\n    auth_pass secret\n  }\n"
	differing := []struct{ lines, warning string }{
		{
			"  advert_int 1\n" + strings.Replace(password, "secret", "other", 1),
			"(auth mismatch), so both may have the addresses: set the same `auth_pass`",
		},
		{
			"  advert_int 2\n" + password,
			"(interval mismatch: 2s, configured is 1s), so both may have the addresses: set the same `advert_int`",
		},
		{"  version 3\n", "(bad version: 3, configured is 2), so both may have the addresses: set the same `version`"},
		{
			"  advert_int 1\n" + password,
			"(address list mismatch: it lacks 10.9.0.60), so both may have the addresses: set the same `addresses`",
		},
	}
	s := formCluster(t, 1)
	var groups []state.Group
	var wrong, right string
	for i, d := range differing {
		name := fmt.Sprintf("g%d", i+1)
		address := fmt.Sprintf("10.9.0.%d/24", 51+i)
		g := group(state.VRRP{Version: 2, AuthPass: "secret"}, address)
		g.Name = name
		g.VRRP.RouterID = uint8(51 + i)
		groups = append(groups, g)
		rename := strings.NewReplacer("instance web", "instance "+name, "router_id 51", fmt.Sprint("router_id ", 51+i))
		wrong += rename.Replace(instance("  priority 90\n"+d.lines, address))
		right += rename.Replace(instance("  priority 90\n  advert_int 1\n"+password, address))
	}
	s.apply(groups...)
	s.peer.start(wrong)

	groups[3].Addresses = harness.Group("", "10.9.0.54", "10.9.0.60").Addresses
	result, err := s.Apply(s.Wait(), groups...)
	s.Must(err)
	if text := strings.Join(result.Warnings, "\n"); !strings.HasPrefix(text, "group g4: ") ||
		!strings.Contains(text, "change `addresses` there") {
		t.Errorf("warnings = %q, want one about the addresses of g4", text)
	}
	s.Await("the status reports every mismatch", func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		text := status.Conditions.String()
		for i, d := range differing {
			want := fmt.Sprintf("g%d: %s runs virtual router %d with other settings %s",
				i+1, s.peer.host.IPv4.Addr(), 51+i, d.warning)
			if err == nil && !strings.Contains(text, want) {
				err = fmt.Errorf("no %q in\n%s", want, text)
			}
		}
		return err
	})

	// A reload could make it a backup that never sends an advert with the new settings.
	s.peer.stop()
	s.peer.start(strings.Replace(right, "    10.9.0.54/24\n", "    10.9.0.54/24\n    10.9.0.60/24\n", 1))
	s.Await("the status reports no mismatch", func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		if err == nil && harness.HasCondition(status, condition.VRRPMismatch, "") {
			err = fmt.Errorf("%q", status.Conditions)
		}
		return err
	})
}

// With old_unicast_checksum, keepalived and vipd drop each other's adverts, and no key of the specification can correct that.
func TestPeerWithAnUnsupportedChecksum(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 1)
	node, peer := s.Nodes[0].Host.IPv4.Addr(), s.peer.host.IPv4.Addr()
	s.apply(group(state.VRRP{Version: 3, UnicastPeers: []netip.Addr{peer}}, "10.9.0.50/24"))
	s.awaitState("MASTER")
	s.peer.start(instance(fmt.Sprintf("  version 3\n  priority 200\n  old_unicast_checksum\n  unicast_peer {\n    %v\n  }\n", node),
		"10.9.0.50/24"))
	s.Await("the status names keepalived", func(ctx context.Context) error {
		status, err := s.Nodes[0].Status(ctx)
		if text := status.Conditions.String(); err == nil && !strings.Contains(text, peer.String()+" sends adverts with a bad checksum") {
			err = fmt.Errorf("the conditions are %q", text)
		}
		return err
	})
}
