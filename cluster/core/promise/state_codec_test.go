package promise

import (
	"bytes"
	"slices"
	"time"

	"vipd/cluster/uptime"
)

// The explorer stores each state as bytes, in a canonical form: states with the same future have equal bytes. Instants
// are relative to now, and numbers are reduced to what the rules can observe of them. The same methods both encode and
// decode, so the two directions cannot drift apart.

// domain is a set of numbers that are compared with each other. There are at most 3 lease IDs and 3 voters.
type domain int

func requestsOf(r LeaseID) domain { return domain(r) }
func claimsOf(r LeaseID) domain   { return domain(3 + r) }
func sessionsOf(voter int) domain { return domain(7 + voter) }

const domains = 10

// stateCodec encodes or decodes a state.
type stateCodec struct {
	*searchSpace
	reading bool
	passed  uptime.Instant // the time that passes while the state is written
	bytes   []byte         // the output so far; its capacity is large enough that it is never reallocated
	rest    []byte         // the input that is left to read
	marks   []mark
	inUse   [domains][]uint64 // the numbers that have been written, by domain
	groups  [][][]byte        // runs of interchangeable parts of the output
	sorted  []byte            // a buffer for sort
	other   bool              // the state has traces of a predecessor or a rival
}

// mark records where a number was written. It is replaced by its rank once all numbers of its domain are known.
type mark struct {
	at     int
	domain domain
	number uint64
}

// write returns the bytes of a state. They are valid until the next call.
func (c *stateCodec) write(s *state) []byte {
	c.reading, c.other = false, s.hasOther()
	c.bytes, c.marks, c.groups = c.bytes[:0], c.marks[:0], c.groups[:0]
	for d := range c.inUse {
		c.inUse[d] = c.inUse[d][:0]
	}
	c.state(s)
	for _, m := range c.marks {
		i, _ := slices.BinarySearch(c.inUse[m.domain], m.number)
		c.bytes[m.at] = byte(i + 1)
	}
	for _, group := range c.groups {
		c.sort(group)
	}
	return c.bytes
}

// sort orders adjacent interchangeable parts by their bytes, so that only one of their permutations is explored.
func (c *stateCodec) sort(group [][]byte) {
	if len(group) < 2 {
		return
	}
	first := group[0]
	slices.SortFunc(group, bytes.Compare)
	c.sorted = c.sorted[:0]
	for _, b := range group {
		c.sorted = append(c.sorted, b...)
	}
	copy(first[:cap(first)], c.sorted)
}

// read decodes the result of write into s.
func (c *stateCodec) read(s *state, b []byte) {
	c.reading, c.rest = true, b
	c.state(s)
}

// small encodes or decodes a number below 256.
func (c *stateCodec) small(n int) int {
	if c.reading {
		n, c.rest = int(c.rest[0]), c.rest[1:]
		return n
	}
	c.bytes = append(c.bytes, byte(n))
	return n
}

// has encodes or decodes whether an optional part is present.
func (c *stateCodec) has(something bool) bool {
	n := 0
	if something {
		n = 1
	}
	return c.small(n) == 1
}

func (c *stateCodec) flag(b *bool) { *b = c.has(*b) }

// number encodes a number of which only the order matters.
func (c *stateCodec) number(d domain, n *uint64) {
	if c.reading {
		*n = uint64(c.small(0))
		return
	}
	if *n == 0 {
		c.small(0)
		return
	}
	c.marks = append(c.marks, mark{len(c.bytes), d, *n})
	if i, known := slices.BinarySearch(c.inUse[d], *n); !known {
		c.inUse[d] = slices.Insert(c.inUse[d], i, *n)
	}
	c.small(0)
}

// name encodes a number of which only equality matters. Numbers are renamed to 1, 2 and so on in order of appearance.
func (c *stateCodec) name(d domain, n *uint64) {
	if c.reading || *n == 0 {
		*n = uint64(c.small(0))
		return
	}
	i := slices.Index(c.inUse[d], *n)
	if i < 0 {
		i = len(c.inUse[d])
		c.inUse[d] = append(c.inUse[d], *n)
	}
	c.small(i + 1)
}

// claimsAck encodes a claim acknowledgement. Only whether newer claims exist matters.
func (c *stateCodec) claimsAck(s *state, r LeaseID, n *uint64) {
	if c.reading {
		*n = uint64(c.small(0))
		return
	}
	switch {
	case *n == 0:
		c.small(0)
	case int(r) <= len(s.clients) && *n == s.clients[r-1].claims.last:
		c.small(newest)
	default:
		c.small(1)
	}
}

// grantsAck encodes a grant acknowledgement. Only whether it covers the current grant matters.
func (c *stateCodec) grantsAck(t *session, n *uint64) {
	known := false
	if !c.reading && t != nil {
		g, granted := t.grants.values[x1]
		known = granted && *n >= g.number
	}
	if known = c.has(known); c.reading {
		*n = 0
		if known {
			*n = 1
		}
	}
}

// instant encodes a deadline, or 0 for none. Deadlines that passed long ago are all equal.
func (c *stateCodec) instant(t *uptime.Instant, beyond uptime.Instant) {
	n := 0
	if *t != 0 {
		n = int(max(*t-c.passed, now0-beyond)-now0+beyond) + 1
	}
	if n = c.small(n); c.reading {
		*t = 0
		if n != 0 {
			*t = now0 - beyond + uptime.Instant(n-1)
		}
	}
}

// end encodes an instant that is irrelevant once it has passed.
func (c *stateCodec) end(t *uptime.Instant) {
	n := 0
	if !c.reading {
		n = int(max(*t-c.passed-now0, 0))
	}
	if n = c.small(n); c.reading {
		*t = 0
		if n != 0 {
			*t = now0 + uptime.Instant(n)
		}
	}
}

// previous encodes a previous lease ID, which is irrelevant once no trace of it remains.
func (c *stateCodec) previous(r *LeaseID) {
	n := int(*r)
	if !c.other {
		n = 0
	}
	if n = c.small(n); c.reading {
		*r = LeaseID(n)
	}
}

func (c *stateCodec) lease(d *time.Duration) { *d = time.Duration(c.small(int(*d))) }

// committed encodes a voter configuration by its index.
func (c *stateCodec) committed(v *VotersCommitted) {
	if index := c.small(int(v.Index)); c.reading {
		*v = c.configs[index-1]
	}
}

func (c *stateCodec) place(claim *Claim) {
	claim.Address = x1
	claim.Generation = uint64(c.small(int(claim.Generation)))
	claim.Rank = c.small(claim.Rank-Leave) + Leave
}

func (c *stateCodec) claim(r LeaseID, claim *Claim) {
	c.name(claimsOf(r), &claim.Number)
	c.place(claim)
	c.flag(&claim.Used)
	c.flag(&claim.Yielding)
}

func (c *stateCodec) grant(r LeaseID, g *Grant) {
	g.Address = x1
	c.name(claimsOf(r), &g.Number)
	c.flag(&g.Vacant)
}
