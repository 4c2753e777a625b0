package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Make the netlink package's errors include the kernel's explanation, such as "Nexthop has invalid gateway".
func init() { nl.EnableErrorMessageReporting = true }

// Netlink sends requests to the kernel. Its methods may be called concurrently. The zero value can only list, and opens
// a socket in the network namespace of the calling thread for each request.
type Netlink struct {
	handle *nl.SocketHandle
	Port   uint32 // the sender of this socket's changes in notifications
}

// openNetlink opens a socket in the network namespace of the calling thread.
func openNetlink() (*Netlink, error) {
	s, err := nl.GetNetlinkSocketAt(netns.None(), netns.None(), unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	port, err := s.GetPid()
	if err := errors.Join(err, s.SetExtAck(true)); err != nil {
		s.Close()
		return nil, fmt.Errorf("set up a netlink socket: %w", err)
	}
	return &Netlink{handle: &nl.SocketHandle{Socket: s}, Port: port}, nil
}

// Close closes the socket.
func (s *Netlink) Close() { s.handle.Close() }

// NewNetlinkRequest returns a request with its fixed part.
func NewNetlinkRequest(kind, flags int, body nl.NetlinkRequestData) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	r.AddData(body)
	return r
}

// List dumps objects, and returns the replies of the given type without their netlink headers.
func (s *Netlink) List(r *nl.NetlinkRequest, replyType uint16) ([][]byte, error) {
	r.Flags |= unix.NLM_F_DUMP
	if s.handle != nil {
		r.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: s.handle}
	}
	return ConsistentList(func() ([][]byte, error) { return r.Execute(unix.NETLINK_ROUTE, replyType) })
}

// maxBatch limits the changes in one datagram, so that their acknowledgements fit the socket's buffer.
const maxBatch = 100

// errNoReply means that the reply to a request was lost. Only reading back shows whether the request took effect.
var errNoReply = errors.New("the kernel's reply was lost")

// Change makes changes in order, and returns the result of each. The kernel continues after one that it refused.
func (s *Netlink) Change(requests []*nl.NetlinkRequest) []error {
	s.handle.Socket.Lock()
	defer s.handle.Socket.Unlock()
	results := make([]error, 0, len(requests))
	for part := range slices.Chunk(requests, maxBatch) {
		results = append(results, s.exchange(part)...)
	}
	return results
}

// exchange sends requests in one datagram and returns the result of each. The caller has locked the socket.
func (s *Netlink) exchange(requests []*nl.NetlinkRequest) []error {
	fd := s.handle.Socket.GetFd()
	first := s.handle.Seq + 1
	var datagram []byte
	for _, r := range requests {
		s.handle.Seq++
		r.Seq = s.handle.Seq
		r.Flags |= unix.NLM_F_ACK
		datagram = append(datagram, r.Serialize()...)
	}
	err := unix.Sendto(fd, datagram, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	if err == nil {
		err = errNoReply
	}
	results := slices.Repeat([]error{err}, len(requests))
	buffer := make([]byte, 8<<10)
	for { // All replies are queued by the time Sendto returns, so there is no need to wait.
		n, _, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT)
		if err != nil {
			return results
		}
		messages, _ := syscall.ParseNetlinkMessage(buffer[:n])
		for _, m := range messages {
			// The difference wraps around for older messages, to more than any length.
			if i := m.Header.Seq - first; m.Header.Type == unix.NLMSG_ERROR && i < uint32(len(results)) {
				results[i] = parseAck(m)
			}
		}
	}
}

// parseAck returns the result of a request: nil, or the kernel's error with its explanation if there is one.
func parseAck(m syscall.NetlinkMessage) error {
	errno := syscall.Errno(-int32(binary.NativeEndian.Uint32(m.Data)))
	if errno == 0 {
		return nil
	}
	request := int(binary.NativeEndian.Uint32(m.Data[4:])) // its length; it precedes the explanation
	if m.Header.Flags&unix.NLM_F_ACK_TLVS == 0 || len(m.Data) < 4+request {
		return errno
	}
	extendedAck, err := ParseAttributes(m.Data[4+request:])
	if text := extendedAck.Text(unix.NLMSGERR_ATTR_MSG); err == nil && text != "" {
		return fmt.Errorf("%w (%s)", errno, text)
	}
	return errno
}

const maxDumps = 20

// ConsistentList calls list until its netlink dump is not interrupted by a concurrent change, at most 20 times.
func ConsistentList[T any](list func() (T, error)) (found T, err error) {
	for range maxDumps {
		found, err = list()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return found, err
}

// Links lists the network interfaces.
func (s *Netlink) Links() ([]Link, error) {
	const skipStats = 1 << 3 // RTEXT_FILTER_SKIP_STATS of linux/rtnetlink.h
	r := NewNetlinkRequest(unix.RTM_GETLINK, 0, nl.NewIfInfomsg(unix.AF_UNSPEC))
	r.AddData(nl.NewRtAttr(unix.IFLA_EXT_MASK, nl.Uint32Attr(skipStats)))
	messages, err := s.List(r, unix.RTM_NEWLINK)
	if err != nil {
		return nil, fmt.Errorf("list the network interfaces: %w", err)
	}
	links := make([]Link, len(messages))
	for i, m := range messages {
		links[i], err = ParseLink(m)
		if err != nil {
			return nil, fmt.Errorf("list the network interfaces: %w", err)
		}
	}
	return links, nil
}
