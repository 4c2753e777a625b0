package platform

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/connections"
	"vipd/vip/iproute"
)

// Unprivileged returns the kernel as a witness sees it. It changes nothing, so it needs no privileges and works on any
// kernel version. It reports no interfaces, so the node holds and probes no addresses.
func Unprivileged(k Kernel) Kernel { return unprivileged{k} }

type unprivileged struct{ Kernel }

var errNoFence = errors.New("an unprivileged node has no fence")

func (unprivileged) OpenFence(_, _ []netip.Addr) (Fence, error) { return nil, errNoFence }
func (unprivileged) AdoptFence() (Fence, error)                 { return nil, errNoFence }
func (unprivileged) RemoveFence() error                         { return nil }
func (unprivileged) LimitRouting(time.Duration) error           { return nil }
func (unprivileged) RemoveVirtualMACs() ([]string, error)       { return nil, nil }
func (unprivileged) OpenAddresses() (Addresses, error)          { return noAddresses{}, nil }

func (unprivileged) OpenAnnouncer(_, _ func(netip.Addr) bool) Announcer { return noAnnouncer{} }

func (unprivileged) SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error) {
	return vip.RouteOutcome{}, nil
}

func (unprivileged) FindConnections(context.Context, []netip.Addr, int) (map[netip.Addr]connections.List, error) {
	return nil, nil
}

func (unprivileged) ForgetStreams(context.Context, map[netip.Addr]connections.Stale) (int, error) {
	return 0, nil
}

type noAddresses struct{}

func (noAddresses) Set([]vip.Address) (vip.Outcome, error)              { return vip.Outcome{}, nil }
func (noAddresses) Refresh() error                                      { return nil }
func (noAddresses) RemoveLeftovers([]netip.Addr) ([]vip.Address, error) { return nil, nil }
func (noAddresses) Adopt([]netip.Addr) ([]vip.Address, error)           { return nil, nil }
func (noAddresses) Foreign() ([]vip.Address, error)                     { return nil, nil }
func (noAddresses) Local([]netip.Addr) []netip.Addr                     { return nil }
func (noAddresses) Interfaces() (map[string]vip.Interface, error)       { return nil, nil }
func (noAddresses) Gateways() ([]netip.Addr, error)                     { return nil, nil }
func (noAddresses) Close() error                                        { return nil }

func (noAddresses) Watch(ctx context.Context, _ chan<- struct{}) error {
	<-ctx.Done()
	return ctx.Err()
}

type noAnnouncer struct{}

func (noAnnouncer) Announce([]announce.Target)     {}
func (noAnnouncer) Stop([]netip.Addr)              {}
func (noAnnouncer) SetGroups(int)                  {}
func (noAnnouncer) Conflicts() []announce.Conflict { return nil }
func (noAnnouncer) Close() error                   { return nil }

func (noAnnouncer) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
