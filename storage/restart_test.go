package storage

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/sys/unix"
)

func exampleHold() RestartHold {
	return RestartHold{
		LeaseState: []byte("7"), Index: 41, Until: 123456789, Boot: "b1",
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fd00::5")},
	}
}

func requireNoHold(t *testing.T, d *Dir) {
	t.Helper()
	if h, ok, err := d.TakeHold(); ok || err != nil {
		t.Fatalf("took %+v, %v; want nothing", h, err)
	}
}

func TestHoldIsTakenOnce(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	requireNoHold(t, d)
	check(t, d.SaveHold(exampleHold()))
	check(t, d.Close())

	d = open(t, path)
	got, ok, err := d.TakeHold()
	if err != nil || !ok {
		t.Fatalf("take: %v, %v", ok, err)
	}
	if diff := cmp.Diff(exampleHold(), got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Fatalf("hold (-want +got):\n%s", diff)
	}
	requireNoHold(t, d)
	check(t, d.Close())
	requireNoHold(t, open(t, path))
}

func TestDamagedHoldIsRemoved(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	check(t, d.SaveHold(exampleHold()))
	name := filepath.Join(path, "hold")
	good, err := os.ReadFile(name)
	check(t, err)
	try := func(what string, data []byte) {
		t.Helper()
		check(t, os.WriteFile(name, data, 0o600))
		if _, ok, err := d.TakeHold(); ok || !errors.Is(err, ErrDamaged) {
			t.Fatalf("%s: %v, %v", what, ok, err)
		}
		requireNoHold(t, d)
	}
	for i := range good {
		try(fmt.Sprintf("truncated at %d", i), good[:i])
		bad := bytes.Clone(good)
		bad[i] ^= 1
		try(fmt.Sprintf("byte %d flipped", i), bad)
	}
	try("text after the end", seal([]byte(`{"promises":7,"until":1,"boot":"b"} {}`)))
}

// TakeHold does not return a hold that it cannot remove, because the next start would adopt it again.
func TestHoldOnReadOnlyDisk(t *testing.T) {
	disk := smallDisk(t, "1m")
	d := open(t, disk)
	check(t, d.SaveHold(exampleHold()))
	check(t, d.Close()) // the lock file is open for writing
	remountReadOnly(t, disk)
	if h, ok, err := d.TakeHold(); ok || !errors.Is(err, unix.EROFS) {
		t.Fatalf("took %+v, %v, %v; want EROFS", h, ok, err)
	}
}

func TestForgetClusterRemovesHold(t *testing.T) {
	d := open(t, t.TempDir())
	check(t, d.SaveHold(exampleHold()))
	check(t, d.ForgetCluster())
	requireNoHold(t, d)
}
