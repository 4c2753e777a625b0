package vrrprouter

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/vrrp"
)

// sourceGrace is how long routers keep a source address that has left its interface. NetworkManager removes the link-local
// address when it reapplies a connection, and duplicate address detection then takes up to two seconds. Peers wait for three.
const sourceGrace = 3 * time.Second

// source is the address from which adverts are sent on a network. It is never a virtual IP.
type source struct {
	address netip.Addr
	isStale bool      // the host's interfaces or addresses have changed since it was looked up
	lostAt  time.Time // zero while the interface has a usable address
}

// source returns the source address of adverts on a network. The caller holds mu.
func (m *Manager) source(view *state.State, on network) (netip.Addr, error) {
	last := m.sources[on]
	if last != nil && !last.isStale {
		return last.address, nil
	}
	virtualIPs := slices.Collect(maps.Keys(view.Catalog().ByAddress))
	address, err := m.opts.Kernel.VRRPSource(on.link, on.ipv6, virtualIPs)
	switch {
	case err == nil:
		m.sources[on] = &source{address: address}
		return address, nil
	case last == nil || !errors.Is(err, vrrp.ErrNoSource):
	case last.lostAt.IsZero():
		last.lostAt = time.Now()
		time.AfterFunc(sourceGrace, m.Changed.Notify)
		return last.address, nil
	case time.Since(last.lostAt) < sourceGrace:
		return last.address, nil
	}
	delete(m.sources, on)
	return netip.Addr{}, err
}
