package fence

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
)

// Verify reads both tables and returns ErrGone if they differ from what this Fence created. Its cost grows with the
// number of addresses.
func (f *Fence) Verify() error {
	if f.verify() == nil {
		return nil
	}
	// A concurrent call may have caused the difference. Compare again with writers excluded.
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if err := f.verify(); err != nil {
		return fmt.Errorf("verify the fence: %w", err)
	}
	return nil
}

func (f *Fence) verify() error {
	if err := f.verifyShape(); err != nil {
		return err
	}
	return f.verifyAddresses()
}

func (f *Fence) verifyShape() error {
	actual, err := readShape(&f.reader, f.tables)
	if err != nil {
		return err
	}
	f.addressesMu.Lock()
	defer f.addressesMu.Unlock()
	return actual.check(f.shape)
}

func (f *Fence) verifyAddresses() error {
	expected := f.snapshot()
	return f.reader.read(func(c *nftables.Conn) error {
		for _, s := range slices.Concat(f.tables[arpTable].addresses, f.tables[inetTable].addresses) {
			got, err := s.read(c)
			if err != nil {
				return err
			}
			want := s.ofFamily(sorted(expected[s.kind]))
			if !slices.Equal(got, want) {
				return fmt.Errorf("set %s has %d addresses that differ from the %d expected: %w",
					s.Name, len(got), len(want), ErrGone)
			}
		}
		return nil
	})
}

// diagnose adds ErrGone to the error of a failed change if another program has removed or changed the tables.
func (f *Fence) diagnose(err error) error {
	if gone := f.verifyShape(); errors.Is(gone, ErrGone) {
		return errors.Join(gone, err)
	}
	return err
}

// Restore creates the tables again after another program removed or changed them. The fence is then shut, and no address
// is held. The same addresses are guarded, except those in serving: they keep passing, so that the caller can reopen
// the fence without an outage. The caller must then call Pass or Block for each of them, or Restore again.
//
// ErrGone means that another program has removed the new tables too.
func (f *Fence) Restore(serving []netip.Addr) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()

	// From here on, Extend returns ErrShut instead of waiting for the transaction.
	f.leaseMu.Lock()
	f.lease.open = false
	f.leaseMu.Unlock()

	content := f.unheld()
	removeFrom(guarded).record(content, serving)
	p := patternsOf(content)
	if err := createTables(&f.writer, f.tables, content, p); err != nil {
		return fmt.Errorf("create the fence: %w", err)
	}
	f.exposed = setOf(serving)
	f.setAddresses(content)
	f.leaveFirstLayout()
	if err := f.learnShape(p); err != nil {
		return fmt.Errorf("read the new fence: %w", err)
	}
	return nil
}
