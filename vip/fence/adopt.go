package fence

import (
	"errors"
	"fmt"
	"maps"

	"github.com/google/nftables"
)

// Adopt takes over the tables of a predecessor that has exited. Held addresses keep passing without interruption, until
// the deadline that the predecessor wrote.
//
// ErrShut means that the lease has expired. ErrGone means that the tables are missing, were changed, or were created by a later
// version. After these and any other error, use [Create].
func Adopt(opts Options) (*Fence, error) {
	f := newFence(opts)
	if err := f.adopt(); err != nil {
		f.Detach()
		return nil, fmt.Errorf("adopt the fence: %w", err)
	}
	return f, nil
}

func (f *Fence) adopt() (err error) {
	if err := f.reader.read(f.loadAddresses); err != nil {
		return errors.Join(ErrGone, err) // The library does not tell a missing set from other errors.
	}
	if err := withConn(f.convertFirstLayout); err != nil {
		return fmt.Errorf("convert the tables of an earlier version: %w", errors.Join(ErrGone, err))
	}
	f.shape, err = sampleShape(&f.reader, &f.writer, patternsOf(f.addresses))
	if err != nil {
		return err
	}
	if err := f.verify(); err != nil { // This also requires the arp table to agree with the inet table.
		return err
	}
	return f.lease.adopt()
}

// loadAddresses replaces f.addresses by the content of the inet table.
func (f *Fence) loadAddresses(c *nftables.Conn) error {
	f.addresses = addresses{setOf(), setOf(), setOf()}
	for _, s := range f.tables[inetTable].addresses {
		list, err := s.read(c)
		if err != nil {
			return err
		}
		maps.Copy(f.addresses[s.kind], setOf(list))
	}
	return nil
}

// convertFirstLayout replaces the rules of 76ef2cd0 in one transaction. Its sets, and so its timers, stay as they are. Only in that
// layout do renewal packets have a hook of their own in the inet table.
func (f *Fence) convertFirstLayout(c *nftables.Conn) error {
	inet := f.tables[inetTable].nft
	if _, err := c.ListChain(inet, renewalHook); err != nil {
		return nil //nolint:nilerr // The chain is missing, or else the comparison that follows fails too.
	}
	obsolete := &nftables.Chain{Table: inet, Name: renewalHook}
	c.FlushChain(obsolete)
	c.DelChain(obsolete)
	for _, t := range f.tables {
		t.createChains(c, patternsOf(f.addresses))
	}
	return c.Flush()
}
