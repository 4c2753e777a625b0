package health

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"

	"vipd/cluster/promise"
)

// Sizes of a report's JSON, in bytes.
const (
	maxPlain    = promise.MaxDatagram - 1000 // beside the rest of the datagram
	maxUnpacked = 4 << 20
)

// encode returns a report as JSON. If that does not fit a datagram, it says the same about hundreds of groups, and is compressed.
// If it still does not fit, it names only a few of the problems that decide nothing.
func (a Report) encode() []byte {
	if body := a.pack(); len(body) <= maxPlain {
		return body
	}
	a.InUse, a.AttachFailed = FirstFew(a.InUse), FirstFew(a.AttachFailed)
	return a.pack()
}

func (a Report) pack() []byte {
	plain, err := json.Marshal(a)
	if err != nil {
		panic("encode report: " + err.Error()) // strings and numbers always encode
	}
	if len(plain) <= maxPlain {
		return plain
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(plain) // to memory
	_ = w.Close()
	return packed.Bytes()
}

func decodeReport(body []byte) (a Report, err error) {
	if bytes.HasPrefix(body, []byte("{")) {
		err = json.Unmarshal(body, &a)
		return a, err
	}
	plain, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	err = json.NewDecoder(io.LimitReader(plain, maxUnpacked)).Decode(&a)
	return a, err
}
