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
		rules, err := r.dumpRules(t.nft, allChains)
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
			part.addRule(rule)
		}
	}
	return s, nil
}

// readOwnHooks reads the rules of the hooks that this process has just written, in the order of readShape. They are a small part of
// the tables. It returns ErrGone if another program has added or removed rules since, because the result would then make a broken
// fence look right.
func readOwnHooks(r *reader, tables []*table, p patterns) (found lines, err error) {
	for _, t := range tables {
		hooks := t.hooks(p)
		slices.SortFunc(hooks, func(a, b hook) int { return cmp.Compare(a.name, b.name) })
		for _, h := range hooks {
			rules, err := r.dumpRules(t.nft, h.name)
			if err != nil {
				return nil, fmt.Errorf("read the rules of chain %s: %w", h.name, err)
			}
			if len(rules) != len(h.rules) {
				return nil, fmt.Errorf("chain %s has %d rules instead of %d: %w", h.name, len(rules), len(h.rules), ErrGone)
			}
			for _, rule := range rules {
				found.addRule(rule)
			}
		}
	}
	return found, nil
}

// readOwnShape returns the shape of tables whose hooks this process has just written. It reads the fixed part only if that is nil.
func readOwnShape(r *reader, tables []*table, p patterns, fixed lines) (shape, error) {
	hookRules, err := readOwnHooks(r, tables, p)
	if err != nil || fixed != nil {
		return shape{hookRules: hookRules, fixed: fixed}, err
	}
	whole, err := readShape(r, tables)
	return whole, cmp.Or(err, whole.hookRules.check(hookRules))
}

// sampleShape returns the shape that this version's tables have on this kernel. It creates a pair of tables that guard
// nothing, reads them, and removes them.
func sampleShape(r *reader, w *writer, p patterns) (shape, error) {
	sample := newTables(Name + "-sample")
	if err := createTables(w, sample, addresses{}, p); err != nil {
		return shape{}, fmt.Errorf("create tables to compare with: %w", err)
	}
	s, err := readOwnShape(r, sample, p, nil)
	return s, errors.Join(err, removeTables(sample))
}

// check returns an error that wraps ErrGone if the shape differs from the expected one.
func (s shape) check(expected shape) error {
	return cmp.Or(s.fixed.check(expected.fixed), s.hookRules.check(expected.hookRules))
}

func (l *lines) add(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l *lines) addRule(rule encodedRule) {
	l.add("rule in chain %s with hash %x", rule.chain, sha256.Sum224(rule.expressions))
}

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
