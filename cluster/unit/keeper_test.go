package unit

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/platform"
	"vipd/vip/clock"
)

const testUnit = "db@15.service"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func after(d time.Duration) int64 { return clock.Now() + int64(d) }

// startKeeper returns a permit for an hour whose keeper is running, and whether that has killed the unit.
func startKeeper(t *testing.T, dir Permits) (p platform.Permit, killed *atomic.Bool, ended chan error) {
	p, err := dir.Open(testUnit)
	must(t, err)
	t.Cleanup(func() { must(t, p.Close()) })
	must(t, p.Set(after(time.Hour)))
	ready, ended, killed := make(chan struct{}), make(chan error, 1), new(atomic.Bool)
	go func() {
		ended <- dir.keep(t.Context(), testUnit, func() { close(ready) }, func() error {
			killed.Store(true)
			return nil
		})
	}()
	<-ready
	return p, killed, ended
}

func TestKeeperRefusesWithoutAPermit(t *testing.T) {
	dir := Permits(t.TempDir())
	refuses := func(when string) {
		t.Helper()
		if dir.keep(t.Context(), testUnit, func() { t.Fatal("the unit may start " + when) }, nil) == nil {
			t.Error("no error " + when)
		}
	}
	refuses("without a file")
	p, err := dir.Open(testUnit)
	must(t, err)
	defer p.Close()
	refuses("before the deadline is set")
	must(t, p.Set(after(-time.Second)))
	must(t, p.Set(after(time.Hour)))
	refuses("after the deadline has passed once")
}

func TestKeeperKillsAtAnEarlierDeadline(t *testing.T) {
	p, killed, ended := startKeeper(t, Permits(t.TempDir()))
	must(t, p.Set(after(time.Millisecond)))
	must(t, <-ended)
	if !killed.Load() || p.Remaining() != 0 {
		t.Errorf("killed = %v, and %v remain", killed.Load(), p.Remaining())
	}
}

// A daemon finds the permit of its predecessor, and does not go on before the unit is dead.
func TestNextProcessRevokesAPermit(t *testing.T) {
	dir := Permits(t.TempDir())
	first, killed, _ := startKeeper(t, dir)
	ips := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}
	must(t, first.SetAddresses(append(ips, ips...)))
	must(t, first.SetAddresses(ips))

	second, err := dir.Open(dir.Existing()[0])
	must(t, err)
	defer second.Close()
	if got := second.Addresses(); !slices.Equal(got, ips) || second.Remaining() < 50*time.Minute {
		t.Errorf("the permit has %v for %v", got, second.Remaining())
	}
	must(t, second.Revoke())
	if !killed.Load() || len(dir.Existing()) > 0 {
		t.Errorf("killed = %v, and %q remain", killed.Load(), dir.Existing())
	}
}

func TestKillFindsOnlyTheUnit(t *testing.T) {
	root := t.TempDir()
	want := map[string]string{
		"system.slice/system-db.slice/" + testUnit: "1",
		"system.slice/other.service":               "",
		"machine.slice/guest.scope/" + testUnit:    "",
		"user.slice/user@1000.service/" + testUnit: "",
	}
	for group := range want {
		must(t, os.MkdirAll(filepath.Join(root, group), 0o755))
		must(t, os.WriteFile(filepath.Join(root, group, "cgroup.kill"), nil, 0o644))
	}
	must(t, kill(root, testUnit))
	for group, text := range want {
		if got, _ := os.ReadFile(filepath.Join(root, group, "cgroup.kill")); string(got) != text {
			t.Errorf("%s got %q, want %q", group, got, text)
		}
	}
}

// A unit whose keeper has died is not taken for dead, and the next attempt still finds its permit.
func TestRevokeAllWaitsForTheProcesses(t *testing.T) {
	dir, cgroups := Permits(t.TempDir()), t.TempDir()
	procs := filepath.Join(cgroups, "system.slice/web.service/workers/cgroup.procs")
	p, err := dir.Open("web.service")
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(procs), 0o700), os.WriteFile(procs, []byte("7\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := dir.revokeAll(cgroups); err == nil || len(dir.Existing()) != 1 {
		t.Errorf("with a process left, the error is %v and the permits are %q", err, dir.Existing())
	}
	if err := errors.Join(os.Remove(procs), dir.revokeAll(cgroups)); err != nil || len(dir.Existing()) != 0 {
		t.Errorf("without one, the error is %v and the permits are %q", err, dir.Existing())
	}
}
