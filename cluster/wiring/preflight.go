package wiring

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"

	"vipd/cluster/control/check"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// PreflightRequest asks a node about its host before a specification is applied.
type PreflightRequest struct {
	Scripts []string `json:"scripts,omitempty"` // scripts that the node would have to run
	Units   []string `json:"units,omitempty"`   // units that it would have to control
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
	Units      map[string]string         `json:"units,omitempty"`   // why each failing unit cannot be controlled
	Checks     map[string]check.Status   `json:"checks,omitempty"`
	Outside    map[netip.Addr]string     `json:"outside,omitempty"` // the MAC address of the host that uses each address
}

// InterfaceProblem returns why the host could not hold an address on an interface, or "" if it could.
func (r PreflightResult) InterfaceProblem(name string) string {
	if problem, exists := r.Interfaces[name]; exists {
		return problem
	}
	return check.InterfaceProblem(nil, name)
}

// Preflight serves a PreflightRequest about this host.
func (m *Member) Preflight(ctx context.Context, request PreflightRequest) (PreflightResult, error) {
	result := PreflightResult{Interfaces: map[string]string{}, Scripts: map[string]string{}, Units: map[string]string{}}
	links, err := m.services.Host.Interfaces()
	if err != nil {
		return result, err
	}
	for name := range links {
		result.Interfaces[name] = check.InterfaceProblem(links, name)
	}
	result.Subnets, err = m.ownSubnets()
	if err != nil {
		return result, err
	}
	for _, path := range request.Scripts {
		if err := m.options.Programs.MayRun(path); err != nil {
			result.Scripts[path] = err.Error()
		}
	}
	for unit, err := range loop.Parallel(request.Units, func(unit string) error { return m.services.Systemd.Check(ctx, unit) }) {
		if err != nil {
			result.Units[unit] = err.Error()
		}
	}
	result.Checks = m.Control.Checks.Once(ctx, request.Checks)
	result.Outside, err = m.probeOutside(ctx, request.Outside)
	return result, err
}

// probeOutside returns the MAC addresses of the hosts outside the cluster that use any of the given addresses. It
// probes all interfaces concurrently, because each takes half a second.
func (m *Member) probeOutside(ctx context.Context, byInterface map[string][]netip.Addr) (map[netip.Addr]string, error) {
	type outcome struct {
		used map[netip.Addr]net.HardwareAddr
		err  error
	}
	cluster := m.Control.Health.Cluster()
	probe := func(name string) outcome {
		if cluster.SharesMAC(name) != "" {
			return outcome{} // A frame from a standby would divert the holder's traffic.
		}
		used, err := m.Control.Conflicts.ProbeAhead(ctx, name, byInterface[name])
		return outcome{used, err}
	}
	outside := map[netip.Addr]string{}
	var err error
	for _, o := range loop.Parallel(slices.Collect(maps.Keys(byInterface)), probe) {
		err = errors.Join(err, o.err)
		for ip, mac := range o.used {
			if isMember := cluster.HostOf(mac) != mac.String(); !isMember { // A member's copy is fenced.
				outside[ip] = mac.String()
			}
		}
	}
	return outside, err
}

// PreflightOn sends a PreflightRequest to a node, which may be this one.
func (m *Member) PreflightOn(ctx context.Context, n *state.Node, request PreflightRequest) (PreflightResult, error) {
	if n.Name == m.Self.Node {
		return m.Preflight(ctx, request)
	}
	var result PreflightResult
	err := m.Calls.Call(ctx, n.Address, "preflight", request, &result)
	return result, err
}

// ownSubnets returns the subnets of the host's own addresses, by interface. Link-local addresses and host prefixes do
// not define a subnet.
func (m *Member) ownSubnets() (map[string][]netip.Prefix, error) {
	addresses, err := m.services.Host.Foreign()
	view := m.View()
	subnets := map[string][]netip.Prefix{}
	for _, address := range addresses {
		ip := address.Prefix.Addr()
		isOwn := view.GroupOf(ip) == nil
		hasSubnet := !ip.IsLinkLocalUnicast() && !ip.IsLoopback() && !address.Prefix.IsSingleIP()
		if isOwn && hasSubnet {
			subnets[address.Interface] = append(subnets[address.Interface], address.Prefix.Masked())
		}
	}
	return subnets, err
}
