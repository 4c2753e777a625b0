package fence

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
)

// A shape describes the parts of the tables that never change: sets, chains and rules, one per line. Shapes are always
// read back from the kernel, because each kernel version normalizes rules in its own way.
type shape []string

// readShape reads the shape of tables. A missing table contributes nothing.
func readShape(r *reader, tables []*table) (shape, error) {
	var s shape
	for _, t := range tables {
		if err := r.read(func(c *nftables.Conn) error { return s.addSetsAndChains(c, t) }); err != nil {
			return nil, err
		}
		rules, err := r.dumpRules(t.nft)
		if err != nil {
			return nil, fmt.Errorf("read the rules of table %s: %w", t.nft.Name, err)
		}
		for _, rule := range rules {
			s.add("rule in chain %s with hash %x", rule.chain, sha256.Sum224(rule.expressions))
		}
	}
	return s, nil
}

// sampleShape returns the shape that this version's tables have on this kernel. It creates a pair of tables that guard
// nothing, reads them, and removes them.
func sampleShape(r *reader, w *writer) (shape, error) {
	sample := newTables(Name + "-sample")
	if err := createTables(w, sample, addresses{}); err != nil {
		return nil, fmt.Errorf("create tables to compare with: %w", err)
	}
	s, err := readShape(r, sample)
	return s, errors.Join(err, removeTables(sample))
}

func (s *shape) add(format string, args ...any) { *s = append(*s, fmt.Sprintf(format, args...)) }

func (s *shape) addSetsAndChains(c *nftables.Conn, t *table) error {
	found, sets, err := t.find(c)
	if found == nil {
		return err
	}
	s.add("table of family %d with flags %d", found.Family, found.Flags) // the flag "dormant" disables the hooks
	slices.SortFunc(sets, func(a, b *nftables.Set) int { return cmp.Compare(a.Name, b.Name) })
	for _, set := range sets {
		s.add("set %s of %s, timeouts %t", set.Name, set.KeyType.Name, set.HasTimeout)
	}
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
	}
	return nil
}

// check returns an error that wraps ErrGone if the shape differs from the expected one.
func (s shape) check(expected shape) error {
	for i, line := range expected {
		if i >= len(s) || s[i] != line {
			return fmt.Errorf("%q is missing or has moved: %w", line, ErrGone)
		}
	}
	if len(s) > len(expected) {
		return fmt.Errorf("%q was added: %w", s[len(expected)], ErrGone)
	}
	return nil
}
