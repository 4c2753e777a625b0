package fence

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
)

// A shape describes the tables apart from the elements of their sets. Shapes are always read back from the kernel, because each
// kernel version normalizes rules in its own way.
type shape struct {
	hookRules lines // these depend on the patterns
	fixed     lines // the sets, the chains, and all other rules
}

// lines describes one set, chain or rule in each element.
type lines []string

// readShape reads the shape of tables. A missing table contributes nothing.
func readShape(r *reader, tables []*table) (s shape, err error) {
	for _, t := range tables {
		if err := r.read(func(c *nftables.Conn) error { return s.fixed.addSetsAndChains(c, t) }); err != nil {
			return shape{}, err
		}
		rules, err := r.dumpRules(t.nft)
		if err != nil {
			return shape{}, fmt.Errorf("read the rules of table %s: %w", t.nft.Name, err)
		}
		slices.SortStableFunc(rules, func(a, b encodedRule) int { return cmp.Compare(a.chain, b.chain) })
		hooks := t.hooks(patterns{})
		for _, rule := range rules {
			part := &s.fixed
			if slices.ContainsFunc(hooks, func(h hook) bool { return h.name == rule.chain }) {
				part = &s.hookRules
			}
			part.add("rule in chain %s with hash %x", rule.chain, sha256.Sum224(rule.expressions))
		}
	}
	return s, nil
}

// readOwnShape reads the shape of tables whose hooks this process has just written. It returns ErrGone if another program has added
// or removed rules since, because the result would then make a broken fence look right.
func readOwnShape(r *reader, tables []*table, p patterns) (shape, error) {
	written := 0
	for _, t := range tables {
		for _, h := range t.hooks(p) {
			written += len(h.rules)
		}
	}
	s, err := readShape(r, tables)
	if err == nil && len(s.hookRules) != written {
		return shape{}, fmt.Errorf("the base chains have %d rules instead of %d: %w", len(s.hookRules), written, ErrGone)
	}
	return s, err
}

// sampleShape returns the shape that this version's tables have on this kernel. It creates a pair of tables that guard
// nothing, reads them, and removes them.
func sampleShape(r *reader, w *writer, p patterns) (shape, error) {
	sample := newTables(Name + "-sample")
	if err := createTables(w, sample, addresses{}, p); err != nil {
		return shape{}, fmt.Errorf("create tables to compare with: %w", err)
	}
	s, err := readOwnShape(r, sample, p)
	return s, errors.Join(err, removeTables(sample))
}

// check returns an error that wraps ErrGone if the shape differs from the expected one.
func (s shape) check(expected shape) error {
	return cmp.Or(s.fixed.check(expected.fixed), s.hookRules.check(expected.hookRules))
}

func (l *lines) add(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l *lines) addSetsAndChains(c *nftables.Conn, t *table) error {
	found, sets, err := t.find(c)
	if found == nil {
		return err
	}
	l.add("table of family %d with flags %d", found.Family, found.Flags) // the flag "dormant" disables the hooks
	slices.SortFunc(sets, func(a, b *nftables.Set) int { return cmp.Compare(a.Name, b.Name) })
	for _, set := range sets {
		l.add("set %s of %s, timeouts %t", set.Name, set.KeyType.Name, set.HasTimeout)
	}
	chains, err := c.ListChainsOfTableFamily(t.nft.Family)
	if err != nil {
		return fmt.Errorf("list chains: %w", err)
	}
	slices.SortFunc(chains, func(a, b *nftables.Chain) int { return cmp.Compare(a.Name, b.Name) })
	for _, chain := range chains {
		if chain.Table.Name != t.nft.Name {
			continue
		}
		l.add("chain %s", chain.Name)
		if chain.Hooknum != nil {
			l.add("hook %d priority %d policy %d", *chain.Hooknum, *chain.Priority, *chain.Policy)
		}
	}
	return nil
}

func (l lines) check(expected lines) error {
	for i, line := range expected {
		if i >= len(l) || l[i] != line {
			return fmt.Errorf("%q is missing or has moved: %w", line, ErrGone)
		}
	}
	if len(l) > len(expected) {
		return fmt.Errorf("%q was added: %w", l[len(expected)], ErrGone)
	}
	return nil
}
