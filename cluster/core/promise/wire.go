package promise

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// A datagram consists of the format version, the kind of message, and the message's fields as a MessagePack array.

// MessageVersion is the first byte of each datagram.
const MessageVersion = 1

// MaxDatagram is the maximum length of a datagram in bytes: UDP's limit minus gossip's overhead.
const MaxDatagram = 60_000

// Errors of ParseMessage.
var (
	ErrMessageVersion = errors.New("datagram of another version")
	ErrKind           = errors.New("datagram of an unknown kind")
	ErrContent        = errors.New("datagram with invalid content")
)

// Message is the content of a datagram: a RenewMessage, RenewResponse, SendVoters, ReportMessage or
// ProgressMessage.
type Message any

// RenewMessage carries a node's request to a voter.
type RenewMessage struct {
	Node    string
	Request RenewRequest
}

// ReportMessage is a node's status. The health package encodes the body.
type ReportMessage struct {
	Node, Incarnation string // the process that reports
	Seq               uint64
	Body              []byte
}

// ProgressMessage says how far a node has come. The progress package encodes the body.
type ProgressMessage struct {
	Node, Incarnation string // the process that sends it
	Seq               uint64
	Body              []byte
}

// kinds lists the message types. A type's index is the second byte of its datagrams.
var kinds = []reflect.Type{
	nil,
	reflect.TypeFor[RenewMessage](),
	reflect.TypeFor[RenewResponse](),
	reflect.TypeFor[SendVoters](),
	reflect.TypeFor[ReportMessage](),
	reflect.TypeFor[ProgressMessage](),
}

// format is MessagePack, which is more compact than JSON, especially for binary content.
var format = &codec.MsgpackHandle{WriteExt: true}

func init() { format.StructToArray = true }

// MarshalMessage encodes a message. It panics if m is not one of the message types.
func MarshalMessage(m Message) []byte {
	kind := slices.Index(kinds, reflect.TypeOf(m))
	if kind <= 0 {
		panic(fmt.Sprintf("wire: %T is not a message", m))
	}
	return appendEncoded(append(make([]byte, 0, usualSize), MessageVersion, byte(kind)), m)
}

// usualSize is enough bytes for a renewal without claims.
const usualSize = 96

// Encoders and decoders are pooled, because creating one takes longer than handling a renewal.
var (
	encoders = sync.Pool{New: func() any {
		e := &encoder{}
		e.Encoder = codec.NewEncoderBytes(&e.data, format)
		return e
	}}
	decoders = sync.Pool{New: func() any { return codec.NewDecoderBytes([]byte{}, format) }}
)

type encoder struct {
	*codec.Encoder
	data []byte
}

// Encode encodes a value without its type. It panics if the type cannot be encoded.
func Encode(v any) []byte { return appendEncoded(nil, v) }

func appendEncoded(data []byte, v any) []byte {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	e.data = e.data[:0]
	e.ResetBytes(&e.data)
	e.MustEncode(v)
	return append(data, e.data...)
}

// Decode decodes what Encode returned.
func Decode(data []byte, v any) error {
	if data == nil { // the decoder would go on with its former input
		return io.ErrUnexpectedEOF
	}
	d := decoders.Get().(*codec.Decoder)
	defer decoders.Put(d)
	d.ResetBytes(data)
	return d.Decode(v)
}

// ParseMessage decodes a datagram. The message shares no memory with it.
func ParseMessage(data []byte) (Message, error) {
	switch {
	case len(data) < 2 || data[0] != MessageVersion:
		return nil, fmt.Errorf("%w than %d", ErrMessageVersion, MessageVersion)
	case data[1] == 0 || int(data[1]) >= len(kinds):
		return nil, fmt.Errorf("%w: %d", ErrKind, data[1])
	}
	m := reflect.New(kinds[data[1]])
	if err := Decode(data[2:], m.Interface()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrContent, err)
	}
	return m.Elem().Interface(), nil
}
