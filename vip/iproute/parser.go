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
	words []string // the remaining input
	usage string   // appended to each error
	err   error
}

func (w *parser) fail(text string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf("%s: %s", fmt.Sprintf(text, args...), w.usage)
	}
}

func (w *parser) next() string {
	if len(w.words) == 0 {
		return ""
	}
	word := w.words[0]
	w.words = w.words[1:]
	return word
}

// value consumes the argument of a keyword.
func (w *parser) value(keyword string) string {
	if len(w.words) == 0 {
		w.fail("%s needs a value", keyword)
	}
	return w.next()
}

func (w *parser) number(keyword string) uint32 {
	text := w.value(keyword)
	n, err := strconv.ParseUint(text, 0, 32)
	if err != nil {
		w.fail("%q is not a number for %s", text, keyword)
	}
	return uint32(n)
}

// table consumes a table number or a standard table name. Other names are refused, because they can differ between
// hosts.
func (w *parser) table() uint32 {
	if len(w.words) > 0 {
		if n, ok := tables[w.words[0]]; ok {
			w.next()
			return n
		}
	}
	return w.number("table")
}

func (w *parser) address(keyword string) netip.Addr {
	text := w.value(keyword)
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" || ip.Is4In6() {
		w.fail("%q is not an address for %s", text, keyword)
		return netip.Addr{}
	}
	return ip
}

func (w *parser) prefix(text string) netip.Prefix {
	p, err := netip.ParsePrefix(text)
	if ip, addrErr := netip.ParseAddr(text); addrErr == nil { // A bare address is a host prefix.
		p = netip.PrefixFrom(ip, ip.BitLen())
		err = nil
	}
	switch {
	case err != nil || p.Addr().Zone() != "" || p.Addr().Is4In6():
		w.fail("%q is not a prefix", text)
		return netip.Prefix{}
	case p != p.Masked():
		w.fail("%s has host bits set; the network is %s", p, p.Masked())
	}
	return p
}

// selector parses the source or destination of a rule. The zero prefix means all addresses.
func (w *parser) selector(keyword string, r *Rule) netip.Prefix {
	text := w.value(keyword)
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

// network formats a prefix as ip(8) does, without a length for a single address. It returns "" for the zero prefix.
func network(p netip.Prefix) string {
	switch {
	case !p.IsValid():
		return ""
	case p.IsSingleIP():
		return p.Addr().String()
	}
	return p.String()
}
