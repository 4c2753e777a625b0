package fence

import (
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/google/nftables"
)

// Adopt takes over the tables of a predecessor that has exited, without changing them: held addresses stay held, under
// the lease that the predecessor wrote, without interruption.
//
// ErrShut means that the lease has expired; ErrGone means that the tables are missing or were not made by this version.
// In both cases, and after any other error, use [Create].
func Adopt(opts Options) (*Fence, error) {
	f := newFence(opts)
	if err := f.adopt(); err != nil {
		return nil, fmt.Errorf("adopt the fence: %w", err)
	}
	return f, nil
}

func (f *Fence) adopt() (err error) {
	if f.shape, err = newShape(); err != nil {
		return err
	}
	if err := f.verifyShape(); err != nil {
		return err
	}
	if f.addresses, err = f.readAddresses(); err != nil {
		return err
	}
	if err := f.compare(f.addresses); err != nil { // both tables must have the same ones
		return err
	}
	f.until = math.MaxInt64 // unknown; the kernel stores a relative timeout
	return connect(f.findSlot)
}

// newShape determines the expected structure of the tables by creating and reading a pair that guards nothing.
func newShape() (s shape, err error) {
	sample := newTables(Name + "-sample")
	err = connect(func(c *nftables.Conn) error { return create(c, sample, addresses{}) })
	if err != nil {
		return nil, fmt.Errorf("make tables to compare with: %w", err)
	}
	s, err = readShape(connect, sample)
	return s, errors.Join(err, connect(func(c *nftables.Conn) error { return drop(c, sample) }))
}

// readAddresses reads the addresses from the inet table. The arp table repeats a part of them.
func (f *Fence) readAddresses() (all addresses, err error) {
	all = addresses{setOf(), setOf(), setOf()}
	return all, connect(func(c *nftables.Conn) error {
		for _, s := range f.tables[inetTable].addresses {
			list, err := s.read(c)
			if err != nil {
				return err
			}
			maps.Copy(all[s.kind], setOf(list))
		}
		return nil
	})
}

// findSlot finds the lease set in use. It returns ErrShut unless both tables use the same one, for all their protocols, and it
// has not expired. The kernel does not list expired elements.
func (f *Fence) findSlot(c *nftables.Conn) error {
	found := 0
	for _, t := range f.tables {
		for slot := range t.use {
			used, err1 := c.GetSetElements(t.use[slot])
			left, err2 := c.GetSetElements(t.lease[slot])
			if err := errors.Join(err1, err2); err != nil {
				return fmt.Errorf("read the lease: %w", err)
			}
			protos := len(t.protos) / int(t.use[slot].KeyType.Bytes)
			switch {
			case len(used) == 0:
			case found > 0 && f.slot != slot, len(used) != protos, len(left) != protos:
				return ErrShut
			default:
				f.slot, found = slot, found+1
			}
		}
	}
	if found != len(f.tables) {
		return ErrShut
	}
	return nil
}
