package iproute

import (
	"fmt"
	"net/netip"
	"strconv"
)

// Tables that have the same names on every host.
const (
	defaultTable = 253
	mainTable    = 254
	localTable   = 255 // the kernel's own addresses
)

var tables = map[string]uint32{"default": defaultTable, "main": mainTable, "local": localTable}

// A parser consumes a line word by word. err is the first error.
type parser struct {
	list []string
	form string // the remedy of each error
	err  error
}

func (w *parser) fail(text string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf("%s: %s", fmt.Sprintf(text, args...), w.form)
	}
}

func (w *parser) next() string {
	if len(w.list) == 0 {
		return ""
	}
	word := w.list[0]
	w.list = w.list[1:]
	return word
}

// value returns the next word, which is the value of the keyword of.
func (w *parser) value(of string) string {
	if len(w.list) == 0 {
		w.fail("%s lacks a value", of)
	}
	return w.next()
}

func (w *parser) number(of string) uint32 {
	text := w.value(of)
	n, err := strconv.ParseUint(text, 0, 32)
	if err != nil {
		w.fail("%q is not a number for %s", text, of)
	}
	return uint32(n)
}

// table returns the number of a table. It refuses other names, because hosts may name their tables differently.
func (w *parser) table() uint32 {
	if len(w.list) > 0 {
		if n, ok := tables[w.list[0]]; ok {
			w.next()
			return n
		}
	}
	return w.number("table")
}

func (w *parser) address(of string) netip.Addr {
	text := w.value(of)
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" || ip.Is4In6() {
		w.fail("%q is not an address for %s", text, of)
		return netip.Addr{}
	}
	return ip
}

func (w *parser) prefix(text string) netip.Prefix {
	p, err := netip.ParsePrefix(text)
	if ip, alone := netip.ParseAddr(text); alone == nil {
		p, err = netip.PrefixFrom(ip, ip.BitLen()), nil
	}
	switch {
	case err != nil || p.Addr().Zone() != "" || p.Addr().Is4In6():
		w.fail("%q is not a prefix", text)
		return netip.Prefix{}
	case p != p.Masked():
		w.fail("%s has bits beyond its length; %s is the network", p, p.Masked())
	}
	return p
}

// selector parses the source or destination of a rule. The zero prefix means all addresses.
func (w *parser) selector(of string, r *Rule) netip.Prefix {
	text := w.value(of)
	if text == "all" || text == "any" || text == "default" {
		return netip.Prefix{}
	}
	p := w.prefix(text)
	r.IPv6 = r.IPv6 || p.Addr().Is6()
	if p.Bits() == 0 {
		return netip.Prefix{}
	}
	return p
}

// option returns " name value", or "" if present is false.
func option(name string, value any, present bool) string {
	if !present {
		return ""
	}
	return fmt.Sprintf(" %s %v", name, value)
}

func network(p netip.Prefix) string {
	switch {
	case !p.IsValid():
		return ""
	case p.IsSingleIP():
		return p.Addr().String()
	}
	return p.String()
}
