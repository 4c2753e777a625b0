package promise

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
)

// PerDatagram is how many claims or grants fit into a datagram of 1400 bytes. A client requests the rest at once.
const PerDatagram = 40

// maxAhead limits a burst of datagrams to what a switch and a socket can queue.
const maxAhead = 16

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
	news := smallest(PerDatagram+1, j.since(known), compareNumbers)
	c := Changes[T]{Upto: j.last}
	if len(news) > PerDatagram {
		news = news[:PerDatagram]
		c.Upto = news[PerDatagram-1].number
	}
	c.List = valuesOf(news)
	return c
}

// ahead returns the changes that did not fit in the datagram next, split into further datagrams. Sending them all at once saves a
// large move a round trip per datagram. *sent is the number of the last change that ahead has returned, so that it returns each
// change only once.
//
// The further datagrams have no Upto, because the receiver cannot tell whether one of them was lost. It applies their changes without
// acknowledging them, so the sender later repeats them in the ordinary way.
func (j *journal[T]) ahead(next Changes[T], sent *uint64) (datagrams []Changes[T]) {
	if len(next.List) < PerDatagram {
		return nil
	}
	news := slices.SortedFunc(j.since(max(*sent, next.Upto)), compareNumbers)
	for chunk := range slices.Chunk(news[:min(len(news), maxAhead*PerDatagram)], PerDatagram) {
		*sent = chunk[len(chunk)-1].number
		datagrams = append(datagrams, Changes[T]{List: valuesOf(chunk)})
	}
	return datagrams
}

func valuesOf[T any](changes []numbered[T]) (values []T) {
	for _, c := range changes {
		values = append(values, c.value)
	}
	return values
}

// since iterates over the changes after number known, in no particular order.
func (j *journal[T]) since(known uint64) iter.Seq[numbered[T]] {
	return func(yield func(numbered[T]) bool) {
		for _, v := range j.values {
			if v.number > known && !yield(v) {
				return
			}
		}
	}
}

func compareNumbers[T any](a, b numbered[T]) int { return cmp.Compare(a.number, b.number) }

// smallest returns the n smallest values in ascending order. It fills a datagram from thousands of candidates far faster
// than sorting them all would.
func smallest[T any](n int, values iter.Seq[T], compare func(a, b T) int) (sorted []T) {
	for value := range values {
		if len(sorted) == n {
			if n == 0 || compare(value, sorted[n-1]) >= 0 {
				continue
			}
			sorted = sorted[:n-1]
		}
		at, _ := slices.BinarySearchFunc(sorted, value, compare)
		sorted = slices.Insert(sorted, at, value)
	}
	return sorted
}
