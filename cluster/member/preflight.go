package member

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"

	"vipd/cluster/check"
	"vipd/cluster/loop"
	"vipd/cluster/state"
)

// PreflightRequest asks a node about its host before a specification is applied.
type PreflightRequest struct {
	Scripts []string `json:"scripts,omitempty"` // scripts that the node would have to run
	// Checks are run once. Slow ones are left out of the result.
	Checks []state.Check `json:"checks,omitempty"`
	// Outside lists, by interface, the addresses to probe for hosts outside the cluster.
	Outside map[string][]netip.Addr `json:"outside,omitempty"`
}

// PreflightResult is the response to a PreflightRequest.
type PreflightResult struct {
	// Subnets has the subnets of the host's own addresses, by interface.
	Subnets    map[string][]netip.Prefix `json:"subnets,omitempty"`
	Interfaces map[string]string         `json:"interfaces"`        // why each interface is unusable, or ""
	Scripts    map[string]string         `json:"scripts,omitempty"` // why each failing script cannot run
	Checks     map[string]check.Status   `json:"checks,omitempty"`
	Outside    map[netip.Addr]string     `json:"outside,omitempty"` // the MAC address of the host that uses each address
}

// InterfaceProblem returns why the host could not hold an address on an interface, or "" if it could.
func (f PreflightResult) InterfaceProblem(name string) string {
	if problem, exists := f.Interfaces[name]; exists {
		return problem
	}
	return check.InterfaceProblem(nil, name)
}

// Preflight serves a PreflightRequest about this host.
func (m *Member) Preflight(ctx context.Context, q PreflightRequest) (PreflightResult, error) {
	f := PreflightResult{Interfaces: map[string]string{}, Scripts: map[string]string{}, Outside: map[netip.Addr]string{}}
	links, err := m.host.Interfaces()
	if err != nil {
		return f, err
	}
	for name := range links {
		f.Interfaces[name] = check.InterfaceProblem(links, name)
	}
	if f.Subnets, err = m.ownSubnets(); err != nil {
		return f, err
	}
	for _, path := range q.Scripts {
		if err := m.Options.Programs.MayRun(path); err != nil {
			f.Scripts[path] = err.Error()
		}
	}
	f.Checks = m.Monitor.Once(ctx, q.Checks)
	type answer struct {
		used map[netip.Addr]net.HardwareAddr
		err  error
	}
	for _, a := range loop.Parallel(slices.Collect(maps.Keys(q.Outside)), func(name string) (a answer) { // each takes half a second
		if m.Reports.SharesMAC(name) != "" {
			return // a frame from a standby would divert the holder's traffic
		}
		a.used, a.err = m.Options.Kernel.Probe(ctx, name, q.Outside[name], m.Reports.MACs())
		return a
	}) {
		err = errors.Join(err, a.err)
		for ip, by := range a.used {
			if mac := by.String(); m.Reports.HostOf(by) == mac { // a member's copy of the address is fenced
				f.Outside[ip] = mac
			}
		}
	}
	return f, err
}

// PreflightOn sends a PreflightRequest to a node, which may be this one.
func (m *Member) PreflightOn(ctx context.Context, n *state.Node, q PreflightRequest) (f PreflightResult, err error) {
	if n.Name == m.Self.Node {
		return m.Preflight(ctx, q)
	}
	err = m.Calls.Call(ctx, n.Address, "examine", q, &f)
	return f, err
}

// ownSubnets returns the subnets of the host's own addresses, by interface. Link-local addresses and host prefixes do
// not define a subnet.
func (m *Member) ownSubnets() (map[string][]netip.Prefix, error) {
	addresses, err := m.host.Foreign()
	view := m.View()
	subnets := map[string][]netip.Prefix{}
	for _, address := range addresses {
		ip := address.Prefix.Addr()
		if view.GroupOf(ip) == nil && !ip.IsLinkLocalUnicast() && !ip.IsLoopback() && !address.Prefix.IsSingleIP() {
			subnets[address.Interface] = append(subnets[address.Interface], address.Prefix.Masked())
		}
	}
	return subnets, err
}
