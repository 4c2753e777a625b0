package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ErrResetUnsupported means that the kernel was built without CONFIG_INET_DIAG_DESTROY.
var ErrResetUnsupported = errors.New("the kernel cannot close sockets (CONFIG_INET_DIAG_DESTROY)")

// ResetConnections aborts the TCP connections whose local end is one of the addresses, like `ss --kill`, and returns
// their number. The peer receives an RST, and the local program gets ECONNABORTED. That includes connections that this
// host opened from one of the addresses. Listening sockets and forwarded connections are not affected.
//
// The addresses must still be on the host, or the RSTs have no route. The caller must remove them afterwards: an
// address that had connections no longer receives packets. Otherwise clients would reconnect at once, to a host that
// is about to lose the address, and hang after all. An address that another program added keeps receiving packets.
func ResetConnections(addresses []Address) (int, error) {
	connections, err := connectionsOf(addresses)
	if err != nil || len(connections) == 0 {
		return 0, err
	}
	removable, err := removableAddresses()
	if err != nil {
		return 0, err
	}
	inUse := map[netip.Addr]bool{}
	for _, c := range connections {
		inUse[c.local] = true
	}
	var errs []error
	for _, a := range addresses {
		if ip := a.Prefix.Addr(); inUse[ip] && removable[ip] {
			errs = append(errs, stopLocalDelivery(a))
		}
	}

	// The second listing includes the connections that were established in the meantime.
	connections, err = connectionsOf(addresses)
	if err != nil {
		return 0, err
	}
	count, err := abort(connections)
	return count, errors.Join(append(errs, err)...)
}

// removableAddresses returns the IP addresses that only this package has added. Any other address stays on the host
// after a move, so nothing would restore its local route.
func removableAddresses() (map[netip.Addr]bool, error) {
	socket, err := openNetlink()
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	have, err := hostAddresses(socket, unix.AF_UNSPEC)
	removable := map[netip.Addr]bool{}
	for _, a := range have {
		ip := a.prefix.Addr()
		onlyOurs, seen := removable[ip]
		removable[ip] = a.marked() && (onlyOurs || !seen)
	}
	return removable, err
}

// stopLocalDelivery deletes the local route of an address. The host then drops incoming packets for the address, but
// can still send from it.
func stopLocalDelivery(a Address) error {
	link, err := netlink.LinkByName(a.Interface)
	if err != nil {
		return fmt.Errorf("find interface %s: %w", a.Interface, err)
	}
	ip := a.Prefix.Addr()
	err = netlink.RouteDel(&netlink.Route{
		Dst:       &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ip.BitLen(), ip.BitLen())},
		LinkIndex: link.Attrs().Index,
		Table:     localTableOf(link),
		Type:      unix.RTN_LOCAL,
		Scope:     netlink.SCOPE_NOWHERE, // matches any scope
	})
	if err != nil {
		return fmt.Errorf("delete the local route of %s: %w", ip, err)
	}
	return nil
}

// localTableOf returns the routing table that has the local routes of an interface.
func localTableOf(link netlink.Link) int {
	if index := link.Attrs().MasterIndex; index != 0 {
		if master, err := netlink.LinkByIndex(index); err == nil {
			link = master
		}
	}
	if vrf, ok := link.(*netlink.Vrf); ok {
		return int(vrf.Table)
	}
	return unix.RT_TABLE_LOCAL
}

// The layout of sock_diag messages, from linux/inet_diag.h.
const (
	socketIDSize       = 48 // struct inet_diag_sockid
	socketIDOffset     = 4  // of the ID in struct inet_diag_msg
	localAddressOffset = 4  // of idiag_src in the ID

	// connectedStates is the bit mask of the TCP states in which a peer may be waiting.
	connectedStates = ^uint32(1<<netlink.TCP_LISTEN | 1<<netlink.TCP_TIME_WAIT | 1<<netlink.TCP_CLOSE)
)

// connection identifies a TCP socket.
type connection struct {
	family uint8
	id     [socketIDSize]byte
	local  netip.Addr
}

// connectionsOf lists the TCP connections whose local end is one of the addresses.
func connectionsOf(addresses []Address) ([]connection, error) {
	wanted := map[netip.Addr]bool{}
	families := []uint8{unix.AF_INET6} // a dual-stack listener accepts IPv4 connections on IPv6 sockets
	for _, a := range addresses {
		wanted[a.Prefix.Addr()] = true
		if a.Prefix.Addr().Is4() {
			families = []uint8{unix.AF_INET, unix.AF_INET6}
		}
	}
	var found []connection
	for _, family := range families {
		request := NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, diagRequest{family: family})
		err := request.ExecuteIter(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY, func(message []byte) bool {
			if c, ok := parseConnection(message); ok && wanted[c.local] {
				found = append(found, c)
			}
			return true
		})
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("list TCP sockets: %w", err)
		}
	}
	return found, nil
}

func parseConnection(message []byte) (connection, bool) {
	if len(message) < socketIDOffset+socketIDSize {
		return connection{}, false
	}
	c := connection{family: message[0], id: [socketIDSize]byte(message[socketIDOffset:])}
	if c.family == unix.AF_INET {
		c.local = netip.AddrFrom4([4]byte(c.id[localAddressOffset:]))
	} else {
		c.local = netip.AddrFrom16([16]byte(c.id[localAddressOffset:])).Unmap()
	}
	return c, true
}

// abort closes connections with SOCK_DESTROY, and returns how many it closed.
func abort(connections []connection) (int, error) {
	socket, err := nl.Subscribe(unix.NETLINK_SOCK_DIAG) // without groups, this just opens a socket
	if err != nil {
		return 0, fmt.Errorf("open a sock_diag socket: %w", err)
	}
	defer socket.Close()
	sockets := map[int]*nl.SocketHandle{unix.NETLINK_SOCK_DIAG: {Socket: socket}}
	count := 0
	for _, c := range connections {
		request := NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK, diagRequest{family: c.family, id: c.id})
		request.Sockets = sockets
		_, err := request.Execute(unix.NETLINK_SOCK_DIAG, 0)
		switch {
		case err == nil:
			count++
		case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE): // the connection has ended by itself
		case errors.Is(err, unix.EOPNOTSUPP):
			return count, ErrResetUnsupported
		default:
			return count, fmt.Errorf("close a TCP socket of %s: %w", c.local, err)
		}
	}
	return count, nil
}

// diagRequest is a struct inet_diag_req_v2 for TCP.
type diagRequest struct {
	family uint8
	id     [socketIDSize]byte
}

func (r diagRequest) Len() int { return 8 + socketIDSize }

func (r diagRequest) Serialize() []byte {
	data := make([]byte, r.Len())
	data[0] = r.family
	data[1] = unix.IPPROTO_TCP
	nl.NativeEndian().PutUint32(data[4:], connectedStates)
	copy(data[8:], r.id[:])
	return data
}
