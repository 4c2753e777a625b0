package fence

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// A rule consists of its concatenated parts.
type rule struct {
	comment string // may be empty
	parts   [][]expr.Any
}

func newRule(comment string, parts ...[]expr.Any) rule { return rule{comment, parts} }

// A chain is a named list of rules.
type chain struct {
	name  string
	rules []rule
}

// A hook is a base chain.
type hook struct {
	chain
	num      nftables.ChainHook
	priority nftables.ChainPriority
}

// create queues the chain, or replaces its rules if it exists.
func (ch chain) create(c *nftables.Conn, table *nftables.Table) {
	ch.fill(c, c.AddChain(&nftables.Chain{Table: table, Name: ch.name}))
}

// create queues the base chain, or replaces its rules if it exists.
func (h hook) create(c *nftables.Conn, table *nftables.Table) {
	h.fill(c, addBaseChain(c, table, h.name, h.num, h.priority))
}

func (ch chain) fill(c *nftables.Conn, created *nftables.Chain) {
	c.FlushChain(created)
	for _, r := range ch.rules {
		addRule(c, created, r.comment, r.parts...)
	}
}

// replaceRules queues the rules in place of those that the chain has.
func (ch chain) replaceRules(tx *transaction, table *nftables.Table) {
	tx.flushChain(table, ch.name)
	for _, r := range ch.rules {
		tx.addRule(table, ch.name, r)
	}
}
