package health

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"sync"

	"vipd/cluster/core/wire"
	"vipd/cluster/spec"
)

// Limits on the size of a report's JSON, in bytes.
const (
	maxPlain    = 1100                    // fits into one frame, even in a tunnel
	maxPacked   = wire.MaxDatagram - 1000 // leaves room for the headers of the datagram
	maxUnpacked = 4 << 20
)

// encode returns the report as JSON. A report that exceeds a frame is compressed. If it is still too large, the
// lists that do not affect placement are truncated.
func (r Report) encode() []byte {
	if body := r.pack(); len(body) <= maxPacked {
		return body
	}
	r.InUse = FirstFew(r.InUse)
	r.Scripts = FirstFew(r.Scripts)
	r.ScriptDigests = FirstFew(r.ScriptDigests)
	r.AttachFailed = FirstFew(r.AttachFailed)
	r.ServiceFailures = FirstFew(r.ServiceFailures)
	r.Conditions = r.Conditions[:min(len(r.Conditions), maxListed)]
	return r.pack()
}

// compressors are pooled, because each needs almost a megabyte.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func (r Report) pack() []byte {
	plain, err := json.Marshal(r)
	if err != nil {
		panic("encode report: " + err.Error()) // strings and numbers always encode
	}
	if len(plain) <= maxPlain {
		return plain
	}
	var packed bytes.Buffer
	w, _ := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&packed)
	_, _ = w.Write(plain) // a bytes.Buffer never fails
	_ = w.Close()
	return packed.Bytes()
}

func decodeReport(body []byte) (r Report, err error) {
	if bytes.HasPrefix(body, []byte("{")) {
		err = json.Unmarshal(body, &r)
		return r, err
	}
	plain, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	// A few kilobytes can unpack to millions of elements, and a removed witness still has the key to send them.
	if body, err = spec.ReadAll(plain, maxUnpacked); err != nil {
		return r, err
	}
	if err := spec.CheckJSONSize(body); err != nil {
		return r, err
	}
	err = json.Unmarshal(body, &r)
	return r, err
}
