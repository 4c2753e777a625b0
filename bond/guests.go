package bond

import (
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Location is where this host's forwarding database has a MAC address.
type Location struct {
	// Ports lists the ports of bridges that lead to the address.
	Ports []string
	// Parents lists the links that receive the address for this host, such as the parent of a macvlan.
	Parents []string
}

// locate returns the forwarding database, by MAC address.
func locate() (map[string]Location, error) {
	all, err := links()
	if err != nil {
		return nil, err
	}
	entries, err := netlink.NeighList(0, unix.AF_BRIDGE)
	if err != nil {
		return nil, fmt.Errorf("read the forwarding database: %w", err)
	}
	found := map[string]Location{}
	for _, e := range entries {
		at := found[e.HardwareAddr.String()]
		isTunnelEndpoint := e.IP != nil
		switch {
		case e.Flags&netlink.NTF_SELF == 0:
			at.Ports = append(at.Ports, all.nameOf(e.LinkIndex))
		case e.State&netlink.NUD_PERMANENT != 0 && !isTunnelEndpoint:
			at.Parents = append(at.Parents, all.nameOf(e.LinkIndex))
		}
		found[e.HardwareAddr.String()] = at
	}
	return found, nil
}

// locateBelow returns an interface with the links below it, and the forwarding database. The latter is nil unless guests can
// share the interface, because it is large on a hypervisor.
func (m *Monitor) locateBelow(name string) (links []Status, locations map[string]Location, err error) {
	m.mu.Lock()
	links = m.statuses.withBelow(name)
	m.mu.Unlock()
	if slices.ContainsFunc(links, func(s Status) bool { return s.Kind == "bridge" || s.Kind == "macvlan" }) {
		locations, err = m.reader.Locate()
	}
	return links, locations, err
}

// Guests returns a function that reports whether a MAC address, from which an interface has just received a frame, belongs to a
// virtual machine or container on this host. Such a frame says nothing about the way out.
func (m *Monitor) Guests(name string) (isGuest func(net.HardwareAddr) bool, err error) {
	links, locations, err := m.locateBelow(name)
	return func(mac net.HardwareAddr) bool {
		at := locations[mac.String()]
		return slices.ContainsFunc(links, func(s Status) bool {
			return slices.Contains(at.Parents, s.Name) || (overlap(at.Ports, s.Ports) && !overlap(at.Ports, s.Uplinks))
		})
	}, err
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// NotePeers records that an interface has just received frames from other hosts of the cluster. The ports of bridges that lead to
// them are uplinks, whatever their kind: the uplink of a container or a VPN looks like the port of a guest.
func (m *Monitor) NotePeers(name string, macs []net.HardwareAddr) error {
	links, locations, err := m.locateBelow(name)
	var found []string
	for _, mac := range macs {
		for _, port := range locations[mac.String()].Ports {
			isNew := func(s Status) bool { return slices.Contains(s.Ports, port) && !slices.Contains(s.Uplinks, port) }
			if slices.ContainsFunc(links, isNew) {
				found = append(found, port)
			}
		}
	}
	if len(found) == 0 {
		return err
	}
	m.reading.Lock()
	m.peerPorts = slices.Compact(slices.Sorted(slices.Values(append(m.peerPorts, found...))))
	m.reading.Unlock()
	return m.Refresh()
}

// addPeerPorts adds the ports that lead to peers to the uplinks of their bridges, and forgets those that have left. The caller
// holds reading.
func (m *Monitor) addPeerPorts(all stack) {
	var remaining []string
	for name, s := range all {
		for _, port := range m.peerPorts {
			if slices.Contains(s.Ports, port) {
				s.Uplinks = append(s.Uplinks, port)
				remaining = append(remaining, port)
			}
		}
		slices.Sort(s.Uplinks)
		s.Uplinks = slices.Compact(s.Uplinks)
		all[name] = s
	}
	slices.Sort(remaining)
	m.peerPorts = slices.Compact(remaining)
}
