package world

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"syscall"
	"time"

	"vipd/cluster/platform"
	"vipd/vip"
	"vipd/vip/iproute"
)

// hostAddress is an address that is configured on a host.
type hostAddress struct {
	vip.Address
	owner *process // the process that added it, or nil if an operator did
	until int64    // the end of its lifetime, on the kernel's clock
}

// processKernel is a host's kernel, as seen by a process.
type processKernel struct{ *process }

// call simulates a system call, including its latency, and then checks for split brain.
func (p *process) call(do func() error) error {
	w := p.host.world
	w.mu.Lock()
	latency := w.syscallLatency
	w.mu.Unlock()
	w.sleepUpTo(latency)
	w.mu.Lock()
	defer w.mu.Unlock()
	for p.stopped && !p.dead {
		p.continued.Wait()
	}
	if p.dead {
		return errKilled
	}
	var err error
	w.change(p.host, func() { err = do() })
	return err
}

// BootID implements platform.Kernel.
func (k processKernel) BootID() (string, error) { return k.host.Name + strconv.Itoa(k.host.boots), nil }

// LimitRouting implements platform.Kernel. There are no routers in this world.
func (processKernel) LimitRouting(time.Duration) error { return nil }

// OpenAddresses implements platform.Kernel.
func (k processKernel) OpenAddresses() (platform.Addresses, error) {
	return &addresses{k.process}, nil
}

// SetRoutes implements platform.Kernel.
func (processKernel) SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error) {
	return vip.RouteOutcome{}, nil
}

// RemoveVirtualMACs implements platform.Kernel.
func (processKernel) RemoveVirtualMACs() ([]string, error) { return nil, nil }

// addresses are a host's addresses as seen by a process, like vip.Host.
type addresses struct {
	*process
}

func (a *addresses) expiry() int64 { return a.host.kernelTime.now() + int64(vip.Lifetime) }

// Set implements platform.Addresses.
func (a *addresses) Set(want []vip.Address) (out vip.Outcome, err error) {
	err = a.call(func() error {
		h := a.host
		h.addresses = slices.DeleteFunc(h.addresses, func(configured hostAddress) bool {
			unwanted := configured.owner == a.process && !slices.Contains(want, configured.Address)
			if unwanted {
				out.Removed = append(out.Removed, configured.Address)
			}
			return unwanted
		})
		for _, address := range want {
			i := slices.IndexFunc(h.addresses, func(configured hostAddress) bool {
				return configured.Prefix == address.Prefix && configured.Interface == address.Interface
			})
			if i < 0 {
				h.addresses = append(h.addresses, hostAddress{address, a.process, a.expiry()})
				out.Added = append(out.Added, address)
			}
			out.Present = append(out.Present, address.Prefix.Addr())
		}
		if h.failingReadBacks > 0 && out.Changed() {
			h.failingReadBacks--
			out = vip.Outcome{}
			return syscall.ENOBUFS
		}
		return nil
	})
	return out, err
}

// Refresh implements platform.Addresses.
func (a *addresses) Refresh() error {
	return a.call(func() error {
		for i, configured := range a.host.addresses {
			if configured.owner == a.process {
				a.host.addresses[i].until = a.expiry()
			}
		}
		return nil
	})
}

// isLeftover reports whether an earlier process added a guarded address. The caller holds the world's mu.
func (a *addresses) isLeftover(configured hostAddress, guarded []netip.Addr) bool {
	return configured.owner != nil && configured.owner != a.process && slices.Contains(guarded, configured.Prefix.Addr())
}

// RemoveLeftovers implements platform.Addresses.
func (a *addresses) RemoveLeftovers(guarded []netip.Addr) (removed []vip.Address, err error) {
	err = a.call(func() error {
		a.host.addresses = slices.DeleteFunc(a.host.addresses, func(configured hostAddress) bool {
			if a.isLeftover(configured, guarded) {
				removed = append(removed, configured.Address)
				return true
			}
			return false
		})
		return nil
	})
	return removed, err
}

// Adopt implements platform.Addresses.
func (a *addresses) Adopt(guarded []netip.Addr) (adopted []vip.Address, err error) {
	err = a.call(func() error {
		for i, configured := range a.host.addresses {
			if a.isLeftover(configured, guarded) {
				a.host.addresses[i].owner = a.process
				adopted = append(adopted, configured.Address)
			}
		}
		return nil
	})
	return adopted, err
}

// Foreign implements platform.Addresses.
func (a *addresses) Foreign() (foreign []vip.Address, err error) {
	err = a.call(func() error {
		for _, ip := range a.host.listen() {
			foreign = append(foreign, vip.Address{Prefix: netip.PrefixFrom(ip, 16), Interface: a.host.networkOf(ip)})
		}
		for _, configured := range a.host.addresses {
			if configured.owner != a.process {
				foreign = append(foreign, configured.Address)
			}
		}
		return nil
	})
	return foreign, err
}

// Local implements platform.Addresses.
func (a *addresses) Local(addrs []netip.Addr) []netip.Addr {
	local := slices.Clone(addrs)
	_ = a.call(func() error { // fails only for a killed process, which does not use the result
		local = slices.DeleteFunc(local, func(ip netip.Addr) bool {
			return !slices.ContainsFunc(a.host.addresses, func(configured hostAddress) bool {
				return configured.Prefix.Addr() == ip
			})
		})
		return nil
	})
	return local
}

// Gateways implements platform.Addresses. This world has no gateways.
func (*addresses) Gateways() ([]netip.Addr, error) { return nil, nil }

// Watch implements platform.Addresses.
func (a *addresses) Watch(ctx context.Context, changed chan<- struct{}) error {
	w := a.host.world
	w.mu.Lock()
	a.host.watchers[changed] = true
	w.mu.Unlock()
	<-ctx.Done()
	w.mu.Lock()
	delete(a.host.watchers, changed)
	w.mu.Unlock()
	return ctx.Err()
}

// Close implements platform.Addresses.
func (*addresses) Close() error { return nil }

// PathTo implements platform.Kernel.
func (k processKernel) PathTo(netip.Addr) ([]netip.Addr, error) {
	k.host.world.mu.Lock()
	defer k.host.world.mu.Unlock()
	return []netip.Addr{k.host.ip, k.host.gateway}, nil
}
