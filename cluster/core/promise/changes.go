package promise

import (
	"cmp"
	"net/netip"
	"slices"
)

// PerDatagram is how many claims or grants fit into a datagram of 1400 bytes. A client requests the rest at once.
const PerDatagram = 40

// Changes holds the latest value of each address that changed, up to and including change number Upto. The sender
// repeats whatever the receiver has not acknowledged, so lost, duplicated and reordered messages need no other handling.
type Changes[T any] struct {
	Upto uint64
	List []T
}

// journal holds the latest value of each address, numbered in the order of the changes.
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

// after returns the changes after number known, oldest first and at most PerDatagram of them.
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

// since returns all changes after number known, oldest first.
func (j *journal[T]) since(known uint64) (news []numbered[T]) {
	for _, v := range j.values {
		if v.number > known {
			news = append(news, v)
		}
	}
	slices.SortFunc(news, func(a, b numbered[T]) int { return cmp.Compare(a.number, b.number) })
	return news
}
