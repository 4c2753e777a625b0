package doctor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"vipd/cluster/condition"
	"vipd/cluster/platform"
	"vipd/vip"
)

// findListenAddress fills in the address for a node file without `listen`. It prefers the address and ports that the daemon reports,
// because the daemon may have read another file.
func (h *Host) findListenAddress() {
	byDefault, _ := vip.DefaultAddress(func(netip.Addr) bool { return false })
	ip := byDefault
	if cluster, gossip, ok := h.ownAddresses(); ok && h.File.Advertise == "" {
		ip, h.File.ClusterPort, h.File.GossipPort = cluster.Addr(), int(cluster.Port()), int(gossip.Port())
	}
	if ip.IsValid() {
		h.File.Listen, h.listensByDefault = []netip.Addr{ip}, ip == byDefault
	}
}

// ownAddresses returns where the other nodes reach this one. ok is false unless that is an address of this host.
func (h Host) ownAddresses() (cluster, gossip netip.AddrPort, ok bool) {
	if h.Status == nil {
		return cluster, gossip, false
	}
	for _, n := range h.Status.Nodes {
		if n.Name == h.Status.Node {
			cluster, gossip = h.addressesOf(n)
		}
	}
	return cluster, gossip, cluster.IsValid() && linkOf(cluster.Addr()) != nil
}

// checkPorts reports the ports that the daemon would be unable to bind when it becomes a member or starts.
func (h Host) checkPorts(context.Context) (found []Finding) {
	if h.mayHaveBoundPorts() {
		return nil
	}
	network := platform.HostNetwork(slog.New(slog.DiscardHandler))
	for _, problem := range platform.CheckPorts(network, h.File.Listen, h.File.GossipPort, h.File.ClusterPort) {
		if !errors.Is(problem, syscall.EACCES) { // The daemon may have privileges that this process lacks.
			found = append(found, Finding{Severity: Problem, About: "port", Text: problem.Cause(), Remedy: problem.Remedy()})
		}
	}
	return found
}

// checkListen reports a listen address that other hosts cannot reach, or that the host does not have. A daemon that runs
// reports the lack of its only address itself.
func (h Host) checkListen(context.Context) (found []Finding) {
	for _, ip := range h.File.Listen {
		if ip.IsLoopback() && h.File.Advertise == "" {
			return []Finding{{
				Severity: Note,
				About:    "node file",
				Text:     fmt.Sprintf("other hosts cannot reach this node at %s (listen)", ip),
				Remedy:   "before another host joins, set `listen` in the node file to an address on the cluster's network",
			}}
		}
		isOnly := len(h.File.Listen) == 1
		if has, err := vip.HasAddress(ip); has || err != nil || (isOnly && h.Status != nil) {
			continue
		}
		effect := "its link is down"
		if isOnly {
			effect = "vipd would wait for it"
		}
		found = append(found, Finding{
			Severity: Problem,
			About:    "node file",
			Text:     fmt.Sprintf("no interface has the address %s (listen), so %s", ip, effect),
			Remedy:   "bring up the interface that has it, or set `listen` in the node file to an address of this host",
		})
	}
	return found
}

// checkDefaultListen names the default of `listen` on a host with several networks. Until the node has a peer, no
// check can tell whether that is the right address.
func (h Host) checkDefaultListen(context.Context) []Finding {
	hasNoPeer := h.Status != nil && len(h.others()) == 0
	if !h.listensByDefault || len(h.File.Listen) == 0 || h.File.Advertise != "" || !hasNoPeer {
		return nil
	}
	link := linkOf(h.File.Listen[0])
	if link == nil {
		return nil
	}
	others := networksBesides(link)
	if len(others) == 0 {
		return nil
	}
	return []Finding{{
		Severity: Note,
		About:    "node file",
		Text: fmt.Sprintf("`listen` defaults to %s on %s, where the default route is, but the host also has addresses on %s",
			h.File.Listen[0], link.Name, strings.Join(others, ", ")),
		Remedy: "if the other hosts cannot reach that address, set `listen` in the node file and restart vipd",
	}}
}

// networksBesides returns the names of the other interfaces that are up and have a global unicast address.
func networksBesides(link *net.Interface) (names []string) {
	isGlobal := func(address net.Addr) bool {
		prefix, ok := address.(*net.IPNet)
		return ok && prefix.IP.IsGlobalUnicast()
	}
	all, _ := net.Interfaces() // Without the list there is nothing to report.
	for _, other := range all {
		addresses, _ := other.Addrs()
		if other.Index != link.Index && other.Flags&net.FlagUp != 0 && slices.ContainsFunc(addresses, isGlobal) {
			names = append(names, other.Name)
		}
	}
	return names
}

// mayHaveBoundPorts reports whether the daemon itself may be what uses the ports.
func (h Host) mayHaveBoundPorts() bool {
	if h.Status == nil {
		isStopped := errors.Is(h.DaemonErr, syscall.ENOENT) || errors.Is(h.DaemonErr, syscall.ECONNREFUSED)
		return !isStopped
	}
	// A host with a cluster section listens for the other hosts before it is a member.
	return len(h.Status.Conditions.WithCode(condition.NotInCluster)) == 0 || len(h.File.Cluster.Members) > 0
}
