package doctor

import (
	"bytes"

	"github.com/google/nftables"
)

// elements are the contents of a set or a map.
type elements struct {
	list []nftables.SetElement
	// areBounds is set if the elements describe intervals. Each is then the first key of an interval, or the first after one.
	areBounds bool
}

// isConcatenated reports whether the elements are concatenations such as { tcp . 7956 }, which match cannot evaluate.
func (s elements) isConcatenated(value []byte) bool {
	const register = 4 // bytes; a value is padded to a multiple
	return len(s.list) > 0 && len(s.list[0].Key) > (len(value)+register-1)/register*register
}

// find returns the element that matches a value, or nil.
func (s elements) find(value []byte) *nftables.SetElement {
	if s.areBounds {
		return s.findInterval(value)
	}
	for i, e := range s.list {
		if bytes.HasPrefix(e.Key, value) && len(bytes.TrimRight(e.Key[len(value):], "\x00")) == 0 { // The rest is padding.
			return &s.list[i]
		}
	}
	return nil
}

// findInterval returns the beginning of the interval that contains a value, or nil.
func (s elements) findInterval(value []byte) *nftables.SetElement {
	nearest := nftables.SetElement{IntervalEnd: true}
	for _, e := range s.list {
		order := bytes.Compare(e.Key, nearest.Key)
		isNearer := order > 0 || (order == 0 && !e.IntervalEnd) // An interval may begin where another ends.
		if isNearer && bytes.Compare(e.Key, value) <= 0 {
			nearest = e
		}
	}
	if nearest.IntervalEnd {
		return nil
	}
	return &nearest
}
