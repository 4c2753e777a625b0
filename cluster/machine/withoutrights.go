package machine

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"vipd/vip"
	"vipd/vip/announce"
	"vipd/vip/iproute"
)

// WithoutRights returns the kernel of a host on which the daemon only votes. It changes nothing there, so it needs no rights, and any
// kernel will do. As far as the node knows, the host has no interfaces: so it can hold no address, and asks nobody for one.
func Unprivileged(k Kernel) Kernel { return withoutRights{k} }

type withoutRights struct{ Kernel }

var errNoFence = errors.New("a host without rights has no fence")

func (withoutRights) OpenFence(_, _ []netip.Addr) (Fence, error) { return nil, errNoFence }
func (withoutRights) AdoptFence() (Fence, error)                 { return nil, errNoFence }
func (withoutRights) RemoveFence() error                         { return nil }
func (withoutRights) LimitRouting(time.Duration) error           { return nil }
func (withoutRights) RemoveVirtualMACs() ([]string, error)       { return nil, nil }
func (withoutRights) OpenAddresses() (Addresses, error)          { return noAddresses{}, nil }

func (withoutRights) OpenAnnouncer(_, _ func(netip.Addr) bool) Announcer { return noAnnouncer{} }

func (withoutRights) SetRoutes([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error) {
	return vip.RouteOutcome{}, nil
}

func (withoutRights) ResetConnections([]vip.Address) (int, error) { return 0, nil }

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
func (noAnnouncer) Run(ctx context.Context) error  { <-ctx.Done(); return nil }
func (noAnnouncer) Close() error                   { return nil }
