package promise

import (
	"cmp"
	"net/netip"
	"slices"
)

// PerDatagram is how many claims or grants fit a datagram of 1400 bytes beside the rest. The other side asks for more at
// once.
const PerDatagram = 40

// Changes are the newest values of what changed, up to and including Upto. The receiver says up to where it knows them,
// and gets the rest again until it does. So lost, repeated and late messages need no other care.
type Changes[T any] struct {
	Upto uint64
	List []T
}

// journal has the newest value of each address, numbered by when it changed.
type journal[T any] struct {
	last   uint64
	values map[netip.Addr]numbered[T]
}

type numbered[T any] struct {
	number uint64
	value  T
}

func (j *journal[T]) set(address netip.Addr, value T) {
	j.last++
	if j.values == nil {
		j.values = map[netip.Addr]numbered[T]{}
	}
	j.values[address] = numbered[T]{j.last, value}
}

// after returns what the other side does not know yet, oldest first and no more than fits.
func (j *journal[T]) after(known uint64) Changes[T] {
	if known >= j.last {
		return Changes[T]{}
	}
	news := j.since(known)
	c := Changes[T]{Upto: j.last}
	if len(news) > PerDatagram {
		news = news[:PerDatagram]
		c.Upto = news[PerDatagram-1].number
	}
	for _, v := range news {
		c.List = append(c.List, v.value)
	}
	return c
}

// since returns the values that changed after a change, oldest first.
func (j *journal[T]) since(known uint64) (news []numbered[T]) {
	for _, v := range j.values {
		if v.number > known {
			news = append(news, v)
		}
	}
	slices.SortFunc(news, func(a, b numbered[T]) int { return cmp.Compare(a.number, b.number) })
	return news
}
