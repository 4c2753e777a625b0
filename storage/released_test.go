package storage

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/e2e/frozen"
)

func TestFieldsOfFormerReleases(t *testing.T) {
	// Groups and checks get into the directory only through the log, so the command version marks their format.
	isGroupOrCheck := func(line string) bool {
		return strings.Contains(line, ".groups{}") || strings.Contains(line, ".checks{}")
	}
	frozen.Same(t, "fields.txt", frozen.DirectoryFormat(t, Open), slices.Concat(
		frozen.Fields("identity", Identity{}),
		frozen.Fields("guard", Guard{}),
		frozen.Fields("voter", voterState{}),
		frozen.Fields("hold", RestartHold{}),
		frozen.Fields("hold/promises", promise.ClientState{}),
		frozen.Fields("specification", AcceptedSpecification{}),
		slices.DeleteFunc(frozen.Fields("specification/specification", state.Specification{}), isGroupOrCheck),
	))
}

// A daemon that cannot read its predecessor's hold drops the addresses in the middle of an upgrade.
func TestHoldOfFormerReleases(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")
	lease := promise.ClientState{
		LeaseID: 1<<63 + 1, Voters: promise.VotersCommitted{Index: 2, Names: []string{"a", "b", "w"}}, LastRequest: 3, LastChange: 4,
		Peers: map[string]promise.PeerState{"b": {Bit: 2, Session: 5, Number: 6, Expiry: 7, GrantsAcked: 8, ClaimsAcked: 9}},
		Addresses: []promise.AddressState{
			{Claim: promise.Claim{Address: v4, Number: 10, Generation: 11, Used: true}, Change: 12, Granted: 3},
			{Claim: promise.Claim{Address: v6, Number: 13, Generation: 14, Rank: 1, Yielding: true}, Change: 15, Waiting: true},
		},
	}
	hold := RestartHold{Index: 16, Until: 17, Boot: "boot", Suspended: time.Minute, Addresses: []netip.Addr{v4, v6}}

	write := func() []byte {
		d := open(t, t.TempDir())
		saved := hold
		saved.LeaseState = frozen.JSON(t, lease)
		check(t, d.SaveHold(saved))
		file, err := os.ReadFile(d.file("hold"))
		check(t, err)
		return file
	}
	frozen.Samples(t, "hold", frozen.DirectoryFormat(t, Open), write, func(t *testing.T, file []byte) {
		d := open(t, t.TempDir())
		check(t, os.WriteFile(d.file("hold"), file, 0o600))
		taken, _, err := d.TakeHold()
		check(t, err)
		frozen.Equal(t, "the lease", lease, frozen.Parse[promise.ClientState](t, taken.LeaseState))
		taken.LeaseState = nil
		frozen.Equal(t, "the hold", hold, taken)
	})
}
