package fence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
)

// Verify reads both tables and returns ErrGone if they differ from what this Fence created. Its cost depends on the
// number of addresses.
func (f *Fence) Verify() error {
	f.mu.Lock()
	want := f.addresses.clone()
	f.mu.Unlock()
	if f.compare(want) == nil {
		return nil
	}
	// The difference may be due to a concurrent call. Compare again, this time with the lock held.
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.compare(f.addresses)
}

// compare returns ErrGone if the tables are not those that vipd makes, with these addresses.
func (f *Fence) compare(want addresses) error {
	if err := f.verifyShape(); err != nil {
		return err
	}
	return f.reader.read(func(c *nftables.Conn) error {
		for kind := range want {
			for _, s := range f.sets(kind) {
				got, err := s.read(c)
				if err != nil {
					return fmt.Errorf("verify the fence: %w", err)
				}
				if want := s.only(sorted(want[kind])); !slices.Equal(got, want) {
					return fmt.Errorf("verify the fence: set %s has %d addresses that differ from the %d expected: %w", s.Name, len(got), len(want), ErrGone)
				}
			}
		}
		return nil
	})
}

func (f *Fence) verifyShape() error {
	got, err := readShape(f.reader.read, f.tables)
	if err != nil {
		return fmt.Errorf("verify the fence: %w", err)
	}
	for i, want := range f.shape {
		if i >= len(got) || got[i] != want {
			return fmt.Errorf("verify the fence: not found where it was: %q: %w", want, ErrGone)
		}
	}
	if len(got) > len(f.shape) {
		return fmt.Errorf("verify the fence: %q was added: %w", got[len(f.shape)], ErrGone)
	}
	return nil
}

// blame adds ErrGone to the error of a failed write if another program has removed or changed the tables.
func (f *Fence) blame(err error) error {
	if gone := f.verifyShape(); errors.Is(gone, ErrGone) {
		return errors.Join(gone, err)
	}
	return err
}

// A shape describes the parts of the tables that never change: sets, chains and rules.
type shape []string

func (s *shape) add(format string, args ...any) { *s = append(*s, fmt.Sprintf(format, args...)) }

// readShape reads tables with the connection that with provides.
func readShape(with func(func(*nftables.Conn) error) error, tables []*table) (s shape, err error) {
	err = with(func(c *nftables.Conn) error {
		for _, t := range tables {
			found, sets, err := t.find(c)
			if found == nil {
				return err
			}
			s.add("table of family %d with flags %d", found.Family, found.Flags) // one of the flags, "dormant", disables the hooks
			slices.SortFunc(sets, func(a, b *nftables.Set) int { return cmp.Compare(a.Name, b.Name) })
			for _, set := range sets {
				s.add("set %s of %s, timeouts %t", set.Name, set.KeyType.Name, set.HasTimeout)
			}
			if err := s.addChains(c, t); err != nil {
				return err
			}
		}
		return nil
	})
	return s, err
}

func (s *shape) addChains(c *nftables.Conn, t *table) error {
	chains, err := c.ListChainsOfTableFamily(t.nft.Family)
	if err != nil {
		return fmt.Errorf("list chains: %w", err)
	}
	for _, chain := range chains {
		if chain.Table.Name != t.nft.Name {
			continue
		}
		s.add("chain %s", chain.Name)
		if chain.Hooknum != nil {
			s.add("hook %d priority %d policy %d", *chain.Hooknum, *chain.Priority, *chain.Policy)
		}
		rules, err := c.GetRules(t.nft, chain)
		if err != nil {
			return fmt.Errorf("read rules of %s: %w", chain.Name, err)
		}
		for _, r := range rules {
			line := "rule:"
			for _, e := range r.Exprs {
				line += fmt.Sprintf(" %T%+v", e, e)
			}
			s.add("%s", line)
		}
	}
	return nil
}
