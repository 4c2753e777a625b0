package wire

import (
	"io"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// format is MessagePack, which is more compact than JSON, especially for binary content.
var format = &codec.MsgpackHandle{WriteExt: true}

func init() { format.StructToArray = true }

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

// Append appends the fields of a value to data, by position and without its type. It panics if the type cannot be encoded.
func Append[T any](data []byte, value T) []byte {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	e.data = e.data[:0]
	e.ResetBytes(&e.data)
	e.MustEncode(value)
	return append(data, e.data...)
}

// Decode decodes what Append has appended.
func Decode[T any](data []byte) (value T, err error) {
	if data == nil { // The decoder would go on with its former input.
		return value, io.ErrUnexpectedEOF
	}
	d := decoders.Get().(*codec.Decoder)
	defer decoders.Put(d)
	d.ResetBytes(data)
	err = d.Decode(&value)
	return value, err
}
