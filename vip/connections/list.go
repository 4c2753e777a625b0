package connections

import (
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
)

// List is the TCP connections of one local address, in a compact form that is also their wire format. Each record has
// the local port, the peer's port and the peer's address, in network byte order: 8 bytes for IPv4, and 20 for IPv6.
type List struct {
	Local   netip.Addr `json:"local"`
	Records []byte     `json:"records,omitempty"`
	// Translated is the number of connections, at the end of the list, whose destination the host translates. Their server may be
	// another machine, on which they can survive.
	Translated int `json:"translated,omitempty"`
	// Zone is the conntrack zone of the connections. If they are spread over several zones, the list records only one.
	Zone uint16 `json:"zone,omitempty"`
}

// portsSize is the size of the two ports at the start of a record.
const portsSize = 4

func (l List) recordSize() int { return portsSize + l.Local.BitLen()/8 }

// IsValid reports whether the list has a local address and consists of whole records.
func (l List) IsValid() bool { return l.Local.IsValid() && len(l.Records)%l.recordSize() == 0 }

// Len returns the number of connections.
func (l List) Len() int { return len(l.Records) / l.recordSize() }

// Add appends a connection. The peer must be of the same family as the local address.
func (l *List) Add(localPort uint16, peer netip.AddrPort) {
	l.Records = binary.BigEndian.AppendUint16(l.Records, localPort)
	l.Records = binary.BigEndian.AppendUint16(l.Records, peer.Port())
	l.Records = append(l.Records, peer.Addr().AsSlice()...)
}

// All iterates over the local port and the peer of each connection. The list must be valid.
func (l List) All() iter.Seq2[uint16, netip.AddrPort] {
	return func(yield func(uint16, netip.AddrPort) bool) {
		for record := range slices.Chunk(l.Records, l.recordSize()) {
			if !yield(parseRecord(record)) {
				return
			}
		}
	}
}

func parseRecord(record []byte) (localPort uint16, peer netip.AddrPort) {
	ip, _ := netip.AddrFromSlice(record[portsSize:])
	return binary.BigEndian.Uint16(record), netip.AddrPortFrom(ip, binary.BigEndian.Uint16(record[2:]))
}

// Split returns the list in parts of at most n connections. An empty list has one empty part.
func (l List) Split(n int) (parts []List) {
	if len(l.Records) == 0 {
		return []List{l}
	}
	after := l.Len()
	for records := range slices.Chunk(l.Records, n*l.recordSize()) {
		part := List{Local: l.Local, Records: records, Zone: l.Zone}
		after -= part.Len()
		part.Translated = min(max(l.Translated-after, 0), part.Len())
		parts = append(parts, part)
	}
	return parts
}
