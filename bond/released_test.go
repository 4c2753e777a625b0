package bond

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"vipd/e2e/frozen"
	"vipd/storage"
)

// bonds.json has the names of Go fields, so renaming one would make a host boot without that setting.
func TestStoreOfFormerReleases(t *testing.T) {
	marker := frozen.DirectoryFormat(t, storage.Open)
	frozen.Same(t, "fields.txt", marker, frozen.Fields(storeFile, storedConfigs{}))

	// The options contradict each other, which a Store does not check.
	working := []Config{{
		Name: "bond0", Mode: "active-backup", Members: []Member{{Name: "eth0", Prio: new(5)}, {Name: "eth1"}},
		Primary: "eth0", PrimaryReselect: "failure", MIIMon: new(100), UseCarrier: new(true), UpDelay: new(200), DownDelay: new(0),
		ARPInterval: new(300), ARPTargets: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, ARPValidate: "all",
		ARPAllTargets: "any", ARPMissedMax: new(2), LACPRate: "fast", LACPActive: new(false), ADSelect: "count",
		ADSysPrio: new(6), ADPortKey: new(7), HashPolicy: "layer3+4", MinLinks: new(1), FailOverMAC: "follow",
		NumGratARP: new(3), PeerNotifDelay: new(400), AllSlavesActive: new(true), PacketsPerSlave: new(8), ResendIGMP: new(9),
		TLBDynamicLB: new(false), LPInterval: new(10), MTU: new(9000), Manage: true,
		Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24"), netip.MustParsePrefix("2001:db8::5/64")},
		Gateway:   netip.MustParseAddr("192.0.2.254"), Gateway6: netip.MustParseAddr("2001:db8::1"),
	}}
	rejected := []Config{{Name: "bond0", Mode: "802.3ad"}}

	write := func() []byte {
		store := Store{Dir: t.TempDir()}
		frozen.Must(t, store.setWorking(working))
		frozen.Must(t, store.setRejected(rejected))
		file, err := os.ReadFile(filepath.Join(store.Dir, storeFile))
		frozen.Must(t, err)
		return file
	}
	frozen.Samples(t, "bonds.json", marker, write, func(t *testing.T, file []byte) {
		store := Store{Dir: t.TempDir()}
		frozen.Must(t, os.WriteFile(filepath.Join(store.Dir, "bonds.json"), file, 0o600))
		stored, err := store.load()
		frozen.Must(t, err)
		frozen.Equal(t, "the content", storedConfigs{Working: working, Rejected: rejected}, stored)
	})
}

func TestInheritanceOfFormerReleases(t *testing.T) {
	marker := frozen.DirectoryFormat(t, storage.Open)
	want := map[string]inheritance{"bond0": {
		Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24")},
		Routes: []inheritedRoute{{
			To: netip.MustParsePrefix("10.5.0.0/16"), Via: netip.MustParseAddr("192.0.2.1"), Source: netip.MustParseAddr("192.0.2.5"),
			Table: 7, Metric: 100, MTU: 1400, OnLink: true,
		}},
	}}
	frozen.Samples(t, inheritedFile, marker, func() []byte { return frozen.JSON(t, want) }, func(t *testing.T, file []byte) {
		store := Store{Dir: t.TempDir()}
		frozen.Must(t, os.WriteFile(filepath.Join(store.Dir, "bond-addresses.json"), file, 0o600))
		got, err := store.inherited()
		frozen.Must(t, err)
		frozen.Equal(t, "the content", want, got)
	})
}
