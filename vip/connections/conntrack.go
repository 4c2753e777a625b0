package connections

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"vipd/vip"
)

// This file speaks to the kernel's connection tracking. The netlink library can do that too, but only by loading a whole table into
// memory, which has millions of entries on a gateway.

// The constants of linux/netfilter/nfnetlink_conntrack.h and nf_conntrack_common.h that package nl lacks.
const (
	ctaFilter         = 25
	ctaStatusMask     = 26
	filterOriginal    = 1
	filterReply       = 2
	filterDestination = 1 << 1
	filterProtocol    = 1 << 3

	statusReplied      = 1 << 1
	statusConfirmed    = 1 << 3
	statusDNAT         = 1 << 5
	statusFixedTimeout = 1 << 10
)

const (
	flowsPerBurst    = 200
	requestsPerBurst = 50
	// maxFilteredDumps limits the IPv4 addresses that get a filtered dump each. Every dump scans the whole table, so more share one.
	maxFilteredDumps = 4
)

// usesConntrack reports whether the host tracks any connection. It does not ask with netlink, which would load the kernel's modules.
func usesConntrack() bool {
	count, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count")
	return err == nil && strings.TrimSpace(string(count)) != "0"
}

// A flow is an entry of the table.
type flow struct {
	client, server netip.AddrPort // as in the first packet, before NAT
	status         uint32
	attributes     vip.Attributes
}

func parseFlow(message []byte) flow {
	attributes := nested(message[min(len(message), nl.SizeofNfgenmsg):])
	tuple := nested(attributes[nl.CTA_TUPLE_ORIG])
	ips, ports := nested(tuple[nl.CTA_TUPLE_IP]), nested(tuple[nl.CTA_TUPLE_PROTO])
	end := func(v4, v6, port uint16) netip.AddrPort {
		ip := ips.IP(v4)
		if !ip.IsValid() {
			ip = ips.IP(v6)
		}
		return netip.AddrPortFrom(ip, uint16(bigEndian(ports[port])))
	}
	return flow{
		client:     end(nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC, nl.CTA_PROTO_SRC_PORT),
		server:     end(nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST, nl.CTA_PROTO_DST_PORT),
		status:     bigEndian(attributes[nl.CTA_STATUS]),
		attributes: attributes,
	}
}

// nested decodes attributes from the kernel, which sends no malformed ones.
func nested(b []byte) vip.Attributes {
	attributes, _ := vip.ParseAttributes(b)
	return attributes
}

func bigEndian(b []byte) (n uint32) {
	for _, digit := range b {
		n = n<<8 | uint32(digit)
	}
	return n
}

func (f flow) tcpState() int {
	return nested(nested(f.attributes[nl.CTA_PROTOINFO])[nl.CTA_PROTOINFO_TCP]).Number(nl.CTA_PROTOINFO_TCP_STATE)
}

func (f flow) zone() uint16 { return uint16(bigEndian(f.attributes[nl.CTA_ZONE])) }

// eachFlow calls visit for the flows of a protocol that lead to one of the addresses and have the given bits in their status.
func eachFlow(ctx context.Context, protocol uint8, addresses []netip.Addr, status uint32, visit func(flow)) error {
	wanted := setOf(addresses)
	pace := pacer{perBurst: flowsPerBurst}
	for _, destination := range searchesFor(addresses) {
		err := dumpRequest(protocol, destination, status).ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
			if f := parseFlow(message); wanted[f.server.Addr()] && f.status&status == status {
				visit(f)
			}
			return pace.step(ctx) == nil
		})
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return fmt.Errorf("list conntrack entries: %w", err)
		}
	}
	return ctx.Err()
}

// searchesFor returns the destination of each dump. An unspecified one stands for all of its IP version. Many kernels compare IPv6
// addresses wrongly in a filter.
func searchesFor(addresses []netip.Addr) []netip.Addr {
	searches := slices.DeleteFunc(slices.Clone(addresses), netip.Addr.Is6)
	if len(searches) > maxFilteredDumps {
		searches = []netip.Addr{netip.IPv4Unspecified()}
	}
	if slices.ContainsFunc(addresses, netip.Addr.Is6) {
		searches = append(searches, netip.IPv6Unspecified())
	}
	return searches
}

// dumpRequest asks for the flows to a destination. Linux 5.14 ignores the status.
func dumpRequest(protocol uint8, destination netip.Addr, status uint32) *nl.NetlinkRequest {
	request := conntrackRequest(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP, destination)
	tuple := nestedAttribute(nl.CTA_TUPLE_ORIG)
	tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil).AddRtAttr(nl.CTA_PROTO_NUM, []byte{protocol})
	compared := uint32(filterProtocol)
	if !destination.IsUnspecified() {
		compared |= filterDestination
		tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil).AddRtAttr(nl.CTA_IP_V4_DST, destination.AsSlice())
	}
	filter := nestedAttribute(ctaFilter)
	filter.AddRtAttr(filterOriginal, nl.Uint32Attr(compared))
	filter.AddRtAttr(filterReply, nl.Uint32Attr(0))
	request.AddData(tuple)
	request.AddData(filter)
	if status != 0 {
		request.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(status)))
		request.AddData(nl.NewRtAttr(ctaStatusMask, nl.BEUint32Attr(status)))
	}
	return request
}

// deleteRequest names the flow's ID, so that it spares a later flow with the same ports.
func (f flow) deleteRequest() *nl.NetlinkRequest {
	request := conntrackRequest(nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK, f.server.Addr())
	request.AddData(nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_ORIG, slices.Clone(f.attributes[nl.CTA_TUPLE_ORIG])))
	for _, kind := range []uint16{nl.CTA_ID, nl.CTA_ZONE} {
		if value := f.attributes[kind]; value != nil {
			request.AddData(nl.NewRtAttr(int(kind), slices.Clone(value)))
		}
	}
	return request
}

// deleteFlows sends the results of deleteRequest, and returns the number of flows that still existed.
func deleteFlows(ctx context.Context, requests []*nl.NetlinkRequest) (count int, err error) {
	if len(requests) == 0 {
		return 0, nil
	}
	conntrack, err := openSession(unix.NETLINK_NETFILTER)
	if err != nil {
		return 0, fmt.Errorf("open a conntrack socket: %w", err)
	}
	defer conntrack.close()
	pace := pacer{perBurst: requestsPerBurst}
	for _, request := range requests {
		if err := conntrack.execute(request); err == nil {
			count++
		} else if !errors.Is(err, unix.ENOENT) { // The entry may have expired.
			return count, fmt.Errorf("delete a conntrack entry: %w", err)
		}
		if err := pace.step(ctx); err != nil {
			return count, err
		}
	}
	return count, nil
}

// lookupRequest fails unless the default zone has an entry for the TCP segments from one end to another.
func lookupRequest(from, to netip.AddrPort) *nl.NetlinkRequest {
	// Without the acknowledgement, the netlink library would wait forever for further parts of the reply.
	request := conntrackRequest(nl.IPCTNL_MSG_CT_GET, unix.NLM_F_ACK, from.Addr())
	request.AddData(tcpTuple(nl.CTA_TUPLE_ORIG, from, to)) // The kernel searches both directions.
	return request
}

// admitRequest creates the entry of an established TCP connection without NAT, unless the connection has one. The entry accepts any
// sequence number, and lasts for one second.
func admitRequest(client, server netip.AddrPort, zone uint16) *nl.NetlinkRequest {
	const beLiberal = 0x08
	request := conntrackRequest(nl.IPCTNL_MSG_CT_NEW, unix.NLM_F_ACK|unix.NLM_F_CREATE|unix.NLM_F_EXCL, server.Addr())
	request.AddData(tcpTuple(nl.CTA_TUPLE_ORIG, client, server))
	request.AddData(tcpTuple(nl.CTA_TUPLE_REPLY, server, client))
	if zone != 0 { // A kernel without zones refuses the attribute.
		request.AddData(nl.NewRtAttr(nl.CTA_ZONE, nl.BEUint16Attr(zone)))
	}
	request.AddData(nl.NewRtAttr(nl.CTA_TIMEOUT, nl.BEUint32Attr(1)))
	request.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(statusConfirmed|statusReplied|statusFixedTimeout)))
	info := nestedAttribute(nl.CTA_PROTOINFO)
	tcp := info.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_PROTOINFO_TCP, nil)
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_STATE, []byte{nl.TCP_CONNTRACK_ESTABLISHED})
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, []byte{beLiberal, beLiberal}) // the flags and their mask
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_FLAGS_REPLY, []byte{beLiberal, beLiberal})
	request.AddData(info)
	return request
}

func tcpTuple(kind int, from, to netip.AddrPort) *nl.RtAttr {
	source, destination := nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
	if from.Addr().Is4() {
		source, destination = nl.CTA_IP_V4_SRC, nl.CTA_IP_V4_DST
	}
	tuple := nestedAttribute(kind)
	ips := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil)
	ips.AddRtAttr(source, from.Addr().AsSlice())
	ips.AddRtAttr(destination, to.Addr().AsSlice())
	ports := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
	ports.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_TCP})
	ports.AddRtAttr(nl.CTA_PROTO_SRC_PORT, binary.BigEndian.AppendUint16(nil, from.Port()))
	ports.AddRtAttr(nl.CTA_PROTO_DST_PORT, binary.BigEndian.AppendUint16(nil, to.Port()))
	return tuple
}

func nestedAttribute(kind int) *nl.RtAttr { return nl.NewRtAttr(unix.NLA_F_NESTED|kind, nil) }

// conntrackRequest begins a request for the IP version of an address.
func conntrackRequest(operation, flags int, ip netip.Addr) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|operation, flags)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: uint8(nl.GetIPFamily(ip.AsSlice())), Version: nl.NFNETLINK_V0})
	return request
}
