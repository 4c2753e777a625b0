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
	// Only in the first layout do renewal packets have a hook of their own in the inet table.
	err = f.reader.read(func(c *nftables.Conn) error {
		_, err := c.ListChain(f.tables[inetTable].nft, renewalHook)
		return err
	})
	f.hasFirstLayout = err == nil
	if f.hasFirstLayout {
		f.shape, err = readShape(&f.reader, f.tables) // The predecessor has verified these rules until it exited.
	} else {
		f.shape, err = sampleShape(&f.reader, &f.writer, patternsOf(f.addresses))
	}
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

// Upgrade replaces the rules of adopted tables with those of this version, in one transaction. The sets, and so the timers, stay as
// they are. Call it once no earlier version will have to adopt the tables again. It usually has nothing to do.
func (f *Fence) Upgrade() error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if !f.hasFirstLayout {
		return nil
	}
	p := patternsOf(f.snapshot())
	err := withConn(func(c *nftables.Conn) error {
		obsolete := &nftables.Chain{Table: f.tables[inetTable].nft, Name: renewalHook}
		c.FlushChain(obsolete)
		c.DelChain(obsolete)
		for _, t := range f.tables {
			t.createChains(c, p)
		}
		return c.Flush()
	})
	if err == nil {
		f.leaveFirstLayout()
		err = f.learnShape(p)
	}
	if err != nil {
		return fmt.Errorf("upgrade the fence: %w", f.diagnose(err))
	}
	return nil
}

// leaveFirstLayout records that the tables have the rules of this version. The caller holds writeMu.
func (f *Fence) leaveFirstLayout() {
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	if f.hasFirstLayout {
		f.hasFirstLayout, f.shape = false, shape{}
	}
}
