package connections

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ErrAbortUnsupported means that the kernel was built without CONFIG_INET_DIAG_DESTROY.
var ErrAbortUnsupported = errors.New("the kernel cannot close sockets (CONFIG_INET_DIAG_DESTROY)")

const (
	socketsPerBurst = 500
	abortsPerBurst  = 50
)

// closeSockets closes the TCP sockets whose local end is one of the addresses, like `ss --kill`, and returns their number. The local
// program gets ECONNABORTED. Listening sockets are not affected.
func closeSockets(ctx context.Context, addresses []netip.Addr, isGone func(netip.Addr) bool) (int, error) {
	var sockets []socket
	if err := eachSocket(ctx, addresses, func(s socket) { sockets = append(sockets, s) }); err != nil {
		return 0, err
	}
	diag, err := openSession(unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, fmt.Errorf("open a sock_diag socket: %w", err)
	}
	defer diag.close()

	count := 0
	pace := pacer{perBurst: abortsPerBurst}
	for _, s := range sockets {
		if !isGone(s.local().Addr()) {
			continue
		}
		switch err := diag.execute(s.destroyRequest()); {
		case err == nil:
			count++
		case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE): // The connection has ended by itself.
		case errors.Is(err, unix.EOPNOTSUPP):
			return count, ErrAbortUnsupported
		default:
			return count, fmt.Errorf("close a TCP socket of %s: %w", s.local().Addr(), err)
		}
		if err := pace.step(ctx); err != nil {
			return count, err
		}
	}
	return count, nil
}

// The layout of sock_diag messages, from linux/inet_diag.h.
const (
	// getTCPSockets is TCPDIAG_GETSOCK. Unlike its successor, it lists both families in one pass over the kernel's table.
	getTCPSockets  = 18
	socketIDSize   = 48 // struct inet_diag_sockid
	socketIDOffset = 4  // in struct inet_diag_msg and struct inet_diag_req

	// connectedStates is the bit mask of the TCP states in which the peer may be waiting. Half-open connections are left
	// out, so that a SYN flood cannot fill a list.
	connectedStates = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_FIN_WAIT1 | 1<<netlink.TCP_CLOSE_WAIT |
		1<<netlink.TCP_LAST_ACK | 1<<netlink.TCP_CLOSING
)

// eachSocket calls visit for every connected TCP socket whose local end is one of the addresses.
func eachSocket(ctx context.Context, addresses []netip.Addr, visit func(socket)) error {
	wanted := setOf(addresses)
	query := make([]byte, socketIDOffset+socketIDSize+8) // struct inet_diag_req
	binary.NativeEndian.PutUint32(query[socketIDOffset+socketIDSize:], connectedStates)
	request := nl.NewNetlinkRequest(getTCPSockets, unix.NLM_F_DUMP)
	request.AddRawData(query)

	pace := pacer{perBurst: socketsPerBurst}
	err := request.ExecuteIter(unix.NETLINK_SOCK_DIAG, getTCPSockets, func(message []byte) bool {
		if len(message) >= socketIDOffset+socketIDSize {
			s := socket{family: message[0], id: [socketIDSize]byte(message[socketIDOffset:])}
			if wanted[s.local().Addr()] {
				visit(s)
			}
		}
		return pace.step(ctx) == nil
	})
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("list TCP sockets: %w", err)
	}
	return ctx.Err()
}

// socket identifies a TCP socket. Its ID has a cookie, so it never names a later socket with the same ports.
type socket struct {
	family uint8
	id     [socketIDSize]byte
}

func (s socket) local() netip.AddrPort { return s.end(0, 4) }
func (s socket) peer() netip.AddrPort  { return s.end(2, 20) }

// end reads one end of the connection from the ID. A dual-stack listener accepts IPv4 connections on IPv6 sockets.
func (s socket) end(portOffset, addressOffset int) netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(s.id[addressOffset:])).Unmap()
	if s.family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(s.id[addressOffset:]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(s.id[portOffset:]))
}

func (s socket) destroyRequest() *nl.NetlinkRequest {
	header := [8]byte{s.family, unix.IPPROTO_TCP} // struct inet_diag_req_v2, up to the ID
	request := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
	request.AddRawData(append(header[:], s.id[:]...))
	return request
}
