package probe

import (
	"net"
	"net/netip"
	"time"
)

// Station is a host that may serve a watched address.
type Station struct {
	Name string           `json:"name"`
	MAC  net.HardwareAddr `json:"-"`
}

// virtual reports whether the MAC address is that of a VRRP virtual router (RFC 9568, section 7.3). Such an address
// does not identify a host.
func (s Station) virtual() bool {
	m := s.MAC
	return len(m) == 6 && m[0] == 0 && m[1] == 0 && m[2] == 0x5e && m[3] == 0 && (m[4] == 1 || m[4] == 2)
}

// Stream is a kind of request.
type Stream uint8

// The streams are described in the package comment.
const (
	Echo Stream = iota
	Resolve
	CensusEcho
	CensusResolve
	streams
)

// Event is a received frame that concerns a watched address.
type Event struct {
	// Received is the kernel's receive timestamp, in Unix nanoseconds.
	Received int64
	// Sent is when the matching request was sent, on the same clock. It is 0 for an announcement.
	Sent int64
	// Round numbers the census rounds, each of which queries every known host once. It is 0 for streams other than
	// CensusEcho.
	Round uint32
	// Sequence numbers the requests of the Echo stream for one address. It is 0 for other streams.
	Sequence uint32
	// Addr and Host are indices into the recording's Addrs and Hosts.
	Addr, Host uint16
	Stream     Stream
	// Announcement is true for a gratuitous ARP or an unsolicited neighbour advertisement, and false for a reply.
	Announcement bool
}

// Mark is a caller's annotation in the timeline.
type Mark struct {
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}

// Stall is a period in which the prober failed to send its requests on schedule.
type Stall struct {
	Start    time.Time     `json:"start"`
	Duration time.Duration `json:"duration_ns"`
}

// Recording holds everything that one probe sent and received.
type Recording struct {
	Start, End time.Time
	Addrs      []netip.Addr
	// Hosts lists the configured hosts, followed by unknown ones in order of appearance.
	Hosts []Station
	// Known is the number of configured hosts.
	Known  int
	Events []Event
	// Sent counts requests by address and stream.
	Sent  [][streams]int
	Marks []Mark
	// Capture holds the frames in pcap format, in consecutive chunks. It is set only once a probe with
	// [Options.EvidenceDir] has stopped.
	Capture [][]byte
	// Prober describes the prober itself.
	Prober Prober
	// Timeout, Window and Threshold are as in [Options].
	Timeout, Window, Threshold time.Duration
}
