package iproute

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Limits of a rule's priority. The kernel's own rules have 0 (local table) and 32766 (main table).
const (
	minPriority = 1
	maxPriority = 32765
)

// Rule is a policy routing rule: the packets that match it are routed by a table.
type Rule struct {
	IPv6      bool
	From, To  netip.Prefix // if unset, all addresses match
	Interface string       // the incoming interface; if empty, all match
	Mark      uint32       // the firewall mark; if 0, all match
	Table     uint32
	Priority  uint32 // rules with lower values are evaluated first
}

const ruleUsage = "use `ip rule add` syntax: [from PREFIX] [to PREFIX] [iif INTERFACE] [fwmark N] " +
	"table N priority N; for other options, use a `notify` script"

// String returns the rule in the syntax of `ip rule add`. An IPv6 rule without selectors gets ::/0, to show its family.
func (r Rule) String() string {
	from := network(r.From)
	if r.IPv6 && !r.From.IsValid() && !r.To.IsValid() {
		from = "::/0"
	}
	text := option("from", from, from != "") +
		option("to", network(r.To), r.To.IsValid()) +
		option("iif", r.Interface, r.Interface != "") +
		option("fwmark", r.Mark, r.Mark != 0) +
		option("table", r.Table, true) +
		option("priority", r.Priority, true)
	return text[1:]
}

// MarshalText implements [encoding.TextMarshaler].
func (r Rule) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a rule in the syntax of `ip rule add`.
func (r *Rule) UnmarshalText(text []byte) error {
	w := parser{words: strings.Fields(string(text)), usage: ruleUsage}
	*r = Rule{}
	for len(w.words) > 0 && w.err == nil {
		switch word := w.next(); word {
		case "from":
			r.From = w.selector(word, r)
		case "to":
			r.To = w.selector(word, r)
		case "iif", "dev":
			r.Interface = w.value(word)
		case "fwmark":
			r.Mark = w.number(word)
		case "table", "lookup":
			r.Table = w.table()
		case "priority", "preference", "pref", "order":
			r.Priority = w.number(word)
		default:
			w.fail("unknown rule option %q", word)
		}
	}
	if w.err == nil {
		w.err = r.Validate()
	}
	return w.err
}

// Validate returns an error, with a remedy, if the kernel would refuse the rule.
func (r Rule) Validate() error {
	isOtherFamily := func(p netip.Prefix) bool { return p.IsValid() && p.Addr().Is6() != r.IPv6 }
	switch {
	case isOtherFamily(r.From) || isOtherFamily(r.To):
		return errors.New("the rule mixes IPv4 and IPv6: use one address family")
	case r.Table == 0:
		return errors.New("the rule has no table: add `table N`")
	case r.Priority < minPriority || r.Priority > maxPriority:
		return fmt.Errorf("priority %d is out of range: add `priority N`, %d to %d; lower values are evaluated first",
			r.Priority, minPriority, maxPriority)
	}
	return nil
}
