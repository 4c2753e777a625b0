package lease

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/promise"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/platform"
	"vipd/storage"
	"vipd/vip"
)

// fakeKernel is a host on which a previous process left addresses 1 and 2, with only 1 passing the fence.
type fakeKernel struct {
	platform.Kernel // methods that no test calls

	fence     *fakeFence
	addresses *fakeAddresses
}

func newFakeKernel(t *testing.T, clock *fakeClock) *fakeKernel {
	fence := newFakeFence(t, clock)
	fence.guarded = ips("1 2")
	fence.held[ip("1")] = true
	fence.deadline = clock.in(time.Minute)
	return &fakeKernel{fence: fence, addresses: &fakeAddresses{leftovers: ips("1 2")}}
}

func (k *fakeKernel) BootID() (string, error)                    { return "boot", nil }
func (k *fakeKernel) AdoptFence() (platform.Fence, error)        { return k.fence, nil }
func (k *fakeKernel) OpenAddresses() (platform.Addresses, error) { return k.addresses, nil }
func (k *fakeKernel) RemoveVirtualMACs() ([]string, error)       { return nil, nil }

func (k *fakeKernel) OpenFence(_, _ []netip.Addr) (platform.Fence, error) {
	k.fence.reset()
	return k.fence, nil
}

type fakeAddresses struct {
	platform.Addresses // methods that no test calls

	leftovers []netip.Addr // added by the previous process
	foreign   []netip.Addr // added by someone else
}

func (a *fakeAddresses) Refresh() error                  { return nil }
func (a *fakeAddresses) Close() error                    { return nil }
func (a *fakeAddresses) Local([]netip.Addr) []netip.Addr { return a.foreign }

func (a *fakeAddresses) Adopt([]netip.Addr) ([]vip.Address, error) {
	var adopted []vip.Address
	for _, ip := range a.leftovers {
		adopted = append(adopted, vip.Address{Prefix: netip.PrefixFrom(ip, 24)})
	}
	return adopted, nil
}

func (a *fakeAddresses) RemoveLeftovers([]netip.Addr) ([]vip.Address, error) {
	a.leftovers = nil
	return nil, nil
}

func newHostOptions(t *testing.T) (HostOptions, *fakeKernel) {
	dir, err := storage.Open(t.TempDir())
	clustertest.Check(t, err)
	t.Cleanup(func() { clustertest.Check(t, dir.Close()) })
	clock := newFakeClock()
	kernel := newFakeKernel(t, clock)
	return HostOptions{
		Permits: platform.NoUnits{},
		Clock:   clock, Log: clustertest.Quiet(), Kernel: kernel, Alarm: &fakeAlarm{}, Observer: NoObserver{}, Dir: dir, Enforced: true,
	}, kernel
}

func validHold(o HostOptions) storage.RestartHold {
	return storage.RestartHold{LeaseState: []byte(`{"LeaseID":7}`), Until: int64(o.Clock.Now().Add(time.Minute)), Boot: "boot"}
}

func TestOpenHostAdoptsWhatStillPasses(t *testing.T) {
	o, kernel := newHostOptions(t)
	clustertest.Check(t, o.Dir.SaveHold(validHold(o)))
	h, err := OpenHost(o)
	clustertest.Check(t, err)
	clustertest.Diff(t, "passing", "1", kernel.fence.passes())
	clustertest.Diff(t, "serves 1", true, h.Gate.Fence.Serves(ip("1")))
	clustertest.Diff(t, "serves 2", false, h.Gate.Fence.Serves(ip("2")))
	clustertest.Diff(t, "lease ID", promise.LeaseID(7), h.RestartHold.Adopted.Client.LeaseID)
	clustertest.Diff(t, "guarded", "1 2", numbersOf(h.GuardFile.Get().Addresses))

	h, err = OpenHost(o)
	clustertest.Check(t, err)
	clustertest.Diff(t, "adopted a second time", false, h.RestartHold.Adopted != nil)
}

func TestGuardIsSavedWhenTheDiskRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := newHostOptions(t)
		path := t.TempDir()
		dir, err := storage.Open(path)
		clustertest.Check(t, err)
		defer dir.Close()
		o.Dir = dir
		h, err := OpenHost(o)
		clustertest.Check(t, err)
		obstacle := filepath.Join(path, "guard")
		clustertest.Check(t, os.Mkdir(obstacle, 0o700))
		go func() { _ = h.GuardFile.Run(t.Context()) }()
		h.GuardFile.set(storage.Guard{Addresses: ips("1 2 3")})
		synctest.Wait()

		clustertest.Check(t, os.Remove(obstacle))
		time.Sleep(writeRetry)
		synctest.Wait()
		saved, err := o.Dir.Guard()
		clustertest.Check(t, err)
		clustertest.Diff(t, "saved", "1 2 3", numbersOf(saved.Addresses))
	})
}

func TestOpenHostRemovesWhatItMayNotAdopt(t *testing.T) {
	for name, spoil := range map[string]func(*HostOptions, *storage.RestartHold){
		"rebooted":       func(_ *HostOptions, h *storage.RestartHold) { h.Boot = "earlier" },
		"suspended":      func(o *HostOptions, _ *storage.RestartHold) { o.Clock.(*fakeClock).slept = time.Second },
		"nearly expired": func(o *HostOptions, h *storage.RestartHold) { h.Until = int64(o.Clock.Now().Add(time.Second / 2)) },
		"expired":        func(_ *HostOptions, h *storage.RestartHold) { h.Until = 1 },
		"unreadable":     func(_ *HostOptions, h *storage.RestartHold) { h.LeaseState = []byte(`[]`) },
		"no fence":       func(o *HostOptions, _ *storage.RestartHold) { o.Enforced = false },
	} {
		t.Run(name, func(t *testing.T) {
			o, kernel := newHostOptions(t)
			hold := validHold(o)
			spoil(&o, &hold)
			clustertest.Check(t, o.Dir.SaveHold(hold))
			h, err := OpenHost(o)
			clustertest.Check(t, err)
			clustertest.Diff(t, "adopted", false, h.RestartHold.Adopted != nil)
			clustertest.Diff(t, "addresses on the host", "", numbersOf(kernel.addresses.leftovers))
			if o.Enforced {
				clustertest.Diff(t, "passing", "", kernel.fence.passes())
			}
		})
	}
}

func TestCloseRemovesTheFenceOnlyIfNothingNeedsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		foreign     string
		keep        bool
		wantRemoved bool
	}{
		"no address is left": {wantRemoved: true},
		"an address is left": {foreign: "1"},
		"a restart follows":  {keep: true},
	} {
		t.Run(name, func(t *testing.T) {
			o, kernel := newHostOptions(t)
			kernel.addresses.foreign = ips(tt.foreign)
			h, err := OpenHost(o)
			clustertest.Check(t, err)
			clustertest.Check(t, h.Close(tt.keep))
			clustertest.Diff(t, "fence removed", tt.wantRemoved, kernel.fence.removed)
		})
	}
}
