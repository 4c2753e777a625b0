package serving

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"vipd/cluster/platform"
	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/fence"
)

// fakeFence keeps the state of a kernel fence, and checks that its callers follow the contract.
type fakeFence struct {
	platform.Fence // for the methods that no test calls
	*scene
	guarded  map[netip.Addr]bool // true if the address passes
	restores int
	fenceErrors
}

// fenceErrors make the methods of a fakeFence fail until it is restored.
type fenceErrors struct {
	blockErr, holdErr, guardErr, restoreErr, verifyErr, shutErr error
}

func (f *fakeFence) Open(int64) error {
	for ip, passes := range f.guarded {
		if passes {
			f.t.Errorf("the fence is opened while %s is in its set", ip)
			return fence.ErrHeld
		}
	}
	f.record("open")
	return nil
}

func (f *fakeFence) Extend(int64) error           { return nil }
func (f *fakeFence) Shut() error                  { return f.shutErr }
func (f *fakeFence) Upgrade() error               { return nil }
func (f *fakeFence) Verify() error                { return f.verifyErr }
func (f *fakeFence) Pass(ips []netip.Addr) error  { return f.set("pass", ips, true, f.holdErr) }
func (f *fakeFence) Block(ips []netip.Addr) error { return f.set("block", ips, false, f.blockErr) }

func (f *fakeFence) set(action string, ips []netip.Addr, passes bool, err error) error {
	if err != nil {
		return err
	}
	f.recordIPs(action, ips)
	for _, ip := range ips {
		f.guarded[ip] = passes
	}
	return nil
}

func (f *fakeFence) Guard(all, _ []netip.Addr) error {
	if f.guardErr != nil {
		return f.guardErr
	}
	for ip, passes := range f.guarded {
		if !passes {
			delete(f.guarded, ip)
		}
	}
	for _, ip := range all {
		if _, known := f.guarded[ip]; !known {
			f.guarded[ip] = false
		}
	}
	return nil
}

func (f *fakeFence) Restore([]netip.Addr) error {
	f.record("restore")
	f.restores++
	if f.restoreErr != nil {
		return f.restoreErr
	}
	f.fenceErrors = fenceErrors{}
	for ip := range f.guarded {
		f.guarded[ip] = false
	}
	return nil
}

// state returns the guarded addresses, and whether each passes.
func (f *fakeFence) state() map[string]bool {
	passes := map[string]bool{}
	for ip := range f.guarded {
		passes[ip.String()] = f.guarded[ip]
	}
	return passes
}

// fakeHost keeps addresses and reports outcomes as [vip.Host] does.
type fakeHost struct {
	platform.Addresses // for the methods that no test calls
	*scene
	have       []vip.Address
	cannotAdd  string // a prefix that the kernel refuses to add
	cannotDrop string // a prefix that the kernel refuses to remove
	setErr     error
	sets       int
}

func (h *fakeHost) Set(want []vip.Address) (vip.Outcome, error) {
	var outcome vip.Outcome
	h.sets++
	if h.setErr != nil {
		h.record("set fails")
		return outcome, h.setErr
	}
	if !slices.Equal(want, h.have) {
		h.record(strings.TrimSpace("set " + prefixes(want)))
	}
	for _, a := range subtract(h.have, want) {
		if a.Prefix.String() == h.cannotDrop {
			outcome.Failed = append(outcome.Failed, vip.Failure{Address: a, Err: errors.New("busy")})
			continue
		}
		h.have = subtract(h.have, []vip.Address{a})
		outcome.Removed = append(outcome.Removed, a)
	}
	for _, a := range subtract(want, h.have) {
		if a.Prefix.String() == h.cannotAdd {
			outcome.Failed = append(outcome.Failed, vip.Failure{Address: a, Err: errors.New("no buffer space")})
			continue
		}
		if !h.fence.guarded[a.Prefix.Addr()] {
			h.t.Errorf("%s is added before the fence passes it", a)
		}
		h.have = append(h.have, a)
		outcome.Added = append(outcome.Added, a)
	}
	for _, a := range want {
		if slices.Contains(h.have, a) {
			outcome.Present = append(outcome.Present, a.Prefix.Addr())
		}
	}
	return outcome, nil
}

func (h *fakeHost) Refresh() error {
	h.record("refresh")
	return nil
}

func (*fakeHost) Foreign() ([]vip.Address, error) { return nil, nil }
func (*fakeHost) Gateways() ([]netip.Addr, error) { return nil, nil }

// subtract returns the elements of list that are not in other.
func subtract(list, other []vip.Address) []vip.Address {
	return slices.DeleteFunc(slices.Clone(list), func(a vip.Address) bool { return slices.Contains(other, a) })
}

func prefixes(addresses []vip.Address) string {
	var texts []string
	for _, a := range addresses {
		texts = append(texts, a.Prefix.String())
	}
	return strings.Join(texts, " ")
}

type fakeAnnouncer struct{ *scene }

func (a fakeAnnouncer) Announce(targets []announce.Target) {
	var ips []netip.Addr
	for _, target := range targets {
		ips = append(ips, target.Addr)
	}
	a.recordIPs("announce", ips)
}

func (a fakeAnnouncer) Stop(ips []netip.Addr)        { a.recordIPs("stop", ips) }
func (fakeAnnouncer) Run(context.Context) error      { return nil }
func (fakeAnnouncer) SetGroups(int)                  {}
func (fakeAnnouncer) Conflicts() []announce.Conflict { return nil }
func (fakeAnnouncer) Close() error                   { return nil }
