package promise

import (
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
	numbers, values := j.oldest(PerDatagram+1, known)
	if len(values) > PerDatagram {
		return Changes[T]{Upto: numbers[PerDatagram-1], List: values[:PerDatagram]}
	}
	return Changes[T]{Upto: j.last, List: values}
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
	numbers, values := j.oldest(maxAhead*PerDatagram, max(*sent, next.Upto))
	for list := range slices.Chunk(values, PerDatagram) {
		datagrams = append(datagrams, Changes[T]{List: list})
	}
	if len(numbers) > 0 {
		*sent = numbers[len(numbers)-1]
	}
	return datagrams
}

// oldest returns the first n changes after number known, in order. It sorts only the numbers, which is far faster than moving values.
func (j *journal[T]) oldest(n int, known uint64) (numbers []uint64, values []T) {
	for _, v := range j.values {
		if v.number > known {
			numbers = append(numbers, v.number)
		}
	}
	if len(numbers) == 0 {
		return nil, nil
	}
	slices.Sort(numbers)
	numbers = numbers[:min(len(numbers), n)]
	values = make([]T, len(numbers))
	for _, v := range j.values {
		if i, found := slices.BinarySearch(numbers, v.number); found {
			values[i] = v.value
		}
	}
	return numbers, values
}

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
