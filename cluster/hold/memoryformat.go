package hold

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"vipd/cluster/promise"
)

// memoryFormat is the first byte of a saved memory. It grows with each change of what follows, so that no other version of vipd reads
// that wrongly.
const memoryFormat = 2

var errMemoryFormat = errors.New("it is damaged, or of another version of vipd")

// fields writes values one after another, or reads them in the same order. A voter saves thousands of claims again and again during
// a large change, while members wait for its answer. So there is no reflection here.
type fields struct {
	data  []byte // what was written, or is left to read
	reads bool
	bad   bool         // what was read is no memory
	lists encodedLists // of the memory that was written before; nil: none
}

// encodedLists has the claims and grants of sessions as they were written. Most sessions are the same in the next memory.
type encodedLists map[promise.Run]encodedList

type encodedList struct {
	claims []promise.Claim
	grants []promise.GrantMemory
	data   []byte
}

// isSameList reports whether two lists are one. A voter makes a new one for each change.
func isSameList[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// encodeMemory encodes a memory. It uses and updates lists, unless that is nil.
func encodeMemory(m memory, lists encodedLists) []byte {
	if len(lists) > 2*len(m.Voter.Sessions) { // of sessions that have ended
		clear(lists)
	}
	size := 512 // about
	for _, s := range m.Voter.Sessions {
		size += 32 * (1 + len(s.Claims) + len(s.Grants))
	}
	f := fields{data: append(make([]byte, 0, size), memoryFormat), lists: lists}
	f.memory(&m)
	return f.data
}

func decodeMemory(data []byte) (m memory, err error) {
	if len(data) == 0 || data[0] != memoryFormat {
		return memory{}, errMemoryFormat
	}
	f := fields{data: data[1:], reads: true}
	if f.memory(&m); f.bad || len(f.data) > 0 {
		return memory{}, errMemoryFormat
	}
	return m, nil
}

func (f *fields) memory(m *memory) {
	f.text(&m.Boot)
	f.text(&m.DataDirID)
	numberOf(f, &m.Run)
	numberOf(f, &m.Opened)
	v := &m.Voter
	numberOf(f, &v.Timing.Renew)
	numberOf(f, &v.Timing.Lease)
	numberOf(f, &v.Timing.Margin)
	numberOf(f, &v.Timing.Idle)
	numberOf(f, &v.SilentUntil)
	numberOf(f, &v.Opened)
	numberOf(f, &v.Configured)
	numberOf(f, &v.Voters.Index)
	listOf(f, &v.Voters.Names, (*fields).text)
	numberOf(f, &v.Longest)
	listOf(f, &v.Sessions, (*fields).session)
}

func (f *fields) session(s *promise.SessionMemory) {
	numberOf(f, &s.Run)
	numberOf(f, &s.Number)
	numberOf(f, &s.Asked)
	numberOf(f, &s.Applied)
	numberOf(f, &s.Change)
	if was, known := f.lists[s.Run]; known && isSameList(was.claims, s.Claims) && isSameList(was.grants, s.Grants) {
		f.data = append(f.data, was.data...)
		return
	}
	start := len(f.data)
	listOf(f, &s.Claims, (*fields).claim)
	listOf(f, &s.Grants, (*fields).grant)
	if f.lists != nil {
		f.lists[s.Run] = encodedList{s.Claims, s.Grants, slices.Clone(f.data[start:])}
	}
}

func (f *fields) claim(c *promise.Claim) {
	f.address(&c.Address)
	numberOf(f, &c.Number)
	numberOf(f, &c.Line)
	numberOf(f, &c.Rank)
	f.flag(&c.Used)
}

func (f *fields) grant(g *promise.GrantMemory) {
	numberOf(f, &g.Change)
	f.address(&g.Grant.Address)
	numberOf(f, &g.Grant.Number)
	f.flag(&g.Grant.Vacant)
}

func numberOf[T ~int | ~int64 | ~uint64](f *fields, v *T) {
	if !f.reads {
		f.data = binary.AppendUvarint(f.data, uint64(*v))
		return
	}
	n, size := binary.Uvarint(f.data)
	f.bad = f.bad || size <= 0
	*v, f.data = T(n), f.data[max(size, 0):]
}

func (f *fields) flag(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	numberOf(f, &n)
	*v = n == 1
}

func (f *fields) text(v *string) {
	n := len(*v)
	numberOf(f, &n)
	if !f.reads {
		f.data = append(f.data, *v...)
		return
	}
	*v = string(f.next(n))
}

func (f *fields) address(v *netip.Addr) {
	n := v.BitLen() / 8
	numberOf(f, &n)
	if !f.reads {
		f.data, _ = v.WithZone("").AppendBinary(f.data) // a promised address has no zone
		return
	}
	ip, ok := netip.AddrFromSlice(f.next(n))
	*v, f.bad = ip, f.bad || !ok && n > 0
}

// next returns the next bytes to read.
func (f *fields) next(n int) []byte {
	if n < 0 || n > len(f.data) {
		f.bad = true
		return nil
	}
	part := f.data[:n]
	f.data = f.data[n:]
	return part
}

func listOf[T any](f *fields, v *[]T, each func(*fields, *T)) {
	n := len(*v)
	numberOf(f, &n)
	if f.reads && n > 0 {
		if n > len(f.data) {
			f.bad = true
			return
		}
		*v = make([]T, n)
	}
	for i := range *v {
		each(f, &(*v)[i])
	}
}
