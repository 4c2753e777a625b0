package lease

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"vipd/cluster/core/promise"
	"vipd/cluster/platform"
	"vipd/e2e/frozen"
)

// A voter may refuse its predecessor's grants, and then waits for them to expire. It must never misread them.
func TestPromisesOfFormerReleases(t *testing.T) {
	marker := frozen.Marker{Name: "stateVersion", Value: stateVersion}
	frozen.Same(t, "fields.txt", marker, frozen.Positions("promises", savedState{}))

	// All numbers differ, so that two fields cannot change places unnoticed.
	v4, v6 := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("2001:db8::10")
	want := savedState{BootID: "boot", DataDirID: "directory", Opened: 1, Suspended: 2, LeaseID: 3, Voter: promise.VoterState{
		Timing: promise.Timing{Renew: 4, Lease: 5, Margin: 6}, GrantAfter: 7, LastSession: 8, LogConfig: 9, MaxLease: 10,
		Voters: promise.VotersCommitted{Index: 11, Names: []string{"a", "b", "w"}},
		Sessions: []promise.SessionState{{
			LeaseID: 12, Number: 13, LastRequest: 14, ClaimsAcked: 15, LastChange: 16, Expiry: 17, Lease: 18,
			Claims: []promise.Claim{
				{Address: v4, Number: 19, Generation: 20, Rank: 21, Used: true}, {Address: v6, Yielding: true},
			},
			Grants: []promise.GrantState{{Change: 22, Grant: promise.Grant{Address: v4, Number: 23, Vacant: true}}},
		}},
	}}

	write := func() []byte {
		path := filepath.Join(t.TempDir(), "promises")
		frozen.Must(t, platform.FileStore(path).Save(encodeState(want)))
		file, err := os.ReadFile(path + ".1")
		frozen.Must(t, err)
		return file
	}
	frozen.Samples(t, "promises.bin", marker, write, func(t *testing.T, file []byte) {
		path := filepath.Join(t.TempDir(), "promises")
		frozen.Must(t, os.WriteFile(path+".1", file, 0o600))
		data, err := platform.FileStore(path).Load()
		if err != nil || len(data) == 0 {
			t.Fatalf("loaded nothing from the file: %v", err)
		}
		got, err := decodeState(data)
		if err != nil && data[0] != stateVersion {
			return
		}
		frozen.Must(t, err)
		frozen.Equal(t, "the voter's state", want, got)
	})
}
