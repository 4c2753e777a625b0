// Package wire defines the datagrams that members exchange: those of the lease protocol, the envelopes of health reports and
// of progress, and the probes of links. A datagram consists of the format version, the kind of message, and the message's fields
// as a MessagePack array.
package wire

import (
	"errors"
	"fmt"

	"vipd/cluster/core/link"
	"vipd/cluster/core/promise"
)

// Version is the first byte of each datagram.
const Version = 1

// MaxDatagram is the maximum length of a datagram in bytes: UDP's limit minus gossip's overhead.
const MaxDatagram = 60_000

// usualSize is enough bytes for a renewal without claims.
const usualSize = 96

// Errors of Parse.
var (
	ErrVersion = errors.New("datagram of another version")
	ErrKind    = errors.New("datagram of an unknown kind")
	ErrContent = errors.New("datagram with invalid content")
)

// Message is the content of a datagram.
type Message interface{ kind() kind }

// The messages of the lease protocol.
type (
	// Renewal carries a node's request to a voter.
	Renewal promise.Renewal
	// Response carries a voter's grants to a node.
	Response promise.RenewResponse
	// Voters tells a node that its voter configuration is outdated.
	Voters promise.SendVoters
)

// Report is a node's status. The health package encodes the body.
type Report struct {
	Node, Incarnation string // the process that reports
	Seq               uint64
	Body              []byte
}

// Progress says how far a node has come. The progress package encodes the body.
type Progress struct {
	Node, Incarnation string // the process that sends it
	Seq               uint64
	Body              []byte
}

// Probe tests a link. Package mesh handles it.
type Probe link.Probe

// IsProbe reports whether a datagram is a [Probe].
func IsProbe(data []byte) bool {
	return len(data) >= 2 && data[0] == Version && kind(data[1]) == probeKind
}

// kind is the second byte of a datagram.
type kind byte

const (
	renewalKind kind = iota + 1
	responseKind
	votersKind
	reportKind
	progressKind
	probeKind
)

func (Renewal) kind() kind  { return renewalKind }
func (Response) kind() kind { return responseKind }
func (Voters) kind() kind   { return votersKind }
func (Report) kind() kind   { return reportKind }
func (Progress) kind() kind { return progressKind }
func (Probe) kind() kind    { return probeKind }

// Marshal encodes a message.
func Marshal(m Message) []byte {
	return Append(append(make([]byte, 0, usualSize), Version, byte(m.kind())), m)
}

// Parse decodes a datagram. The message shares no memory with it.
func Parse(data []byte) (Message, error) {
	if len(data) < 2 || data[0] != Version {
		return nil, fmt.Errorf("%w than %d", ErrVersion, Version)
	}
	switch fields := data[2:]; kind(data[1]) {
	case renewalKind:
		return parseAs[Renewal](fields)
	case responseKind:
		return parseAs[Response](fields)
	case votersKind:
		return parseAs[Voters](fields)
	case reportKind:
		return parseAs[Report](fields)
	case progressKind:
		return parseAs[Progress](fields)
	case probeKind:
		return parseAs[Probe](fields)
	}
	return nil, fmt.Errorf("%w: %d", ErrKind, data[1])
}

func parseAs[M Message](fields []byte) (Message, error) {
	m, err := Decode[M](fields)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrContent, err)
	}
	return m, nil
}
