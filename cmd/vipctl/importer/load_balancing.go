package importer

import (
	"net/netip"
	"slices"
	"strings"

	"vipd/cluster/core/state"
)

// block is a directive with its nested block, if any.
type block struct {
	text     string
	words    []string // ends with "", so that the argument of a keyword can be read without a length check
	hasBody  bool
	children []block
}

// blocks parses lines up to the end of the enclosing block, and returns the remaining lines.
func blocks(lines []line) (list []block, rest []line) {
	for len(lines) > 0 {
		l := lines[0]
		lines = lines[1:]
		switch {
		case l.only != "":
		case l.text == "}":
			return list, lines
		case l.text == "{" && len(list) > 0:
			last := &list[len(list)-1]
			last.hasBody = true
			last.children, lines = blocks(lines)
		case l.text != "{":
			list = append(list, block{text: l.text, words: append(words(l.text), "")})
		}
	}
	return list, nil
}

// write formats the block in keepalived's syntax.
func (b block) write(to *strings.Builder, indent string) {
	to.WriteString(indent + b.text)
	if b.hasBody {
		to.WriteString(" {\n")
		for _, child := range b.children {
			child.write(to, indent+"    ")
		}
		to.WriteString(indent + "}")
	}
	to.WriteString("\n")
}

const restHeader = "# keepalived's load balancing configuration; vipd holds the addresses. " +
	`Start keepalived with --check to disable VRRP:
# set DAEMON_ARGS="--check" in /etc/default/keepalived (Debian),
# or KEEPALIVED_OPTIONS="--check" in /etc/sysconfig/keepalived (Red Hat).
`

// loadBalancing returns the load balancing part of a configuration, which remains with keepalived, or "" if there is
// none.
func loadBalancing(all []block) string {
	if !slices.ContainsFunc(all, func(b block) bool { return b.words[0] == "virtual_server" }) {
		return ""
	}
	var text strings.Builder
	text.WriteString(restHeader)
	for _, b := range all {
		switch b.words[0] {
		case "global_defs":
			b.children = slices.DeleteFunc(slices.Clone(b.children), isVRRPSetting)
		case "virtual_server", "virtual_server_group", "SSL", "track_file", "vrrp_track_file", "bfd_instance":
		default:
			continue
		}
		text.WriteString("\n")
		b.write(&text, "")
	}
	return text.String()
}

// isVRRPSetting reports whether a directive of global_defs is useless without VRRP.
func isVRRPSetting(b block) bool {
	name := b.words[0]
	return strings.Contains(name, "vrrp") || name == "lvs_sync_daemon" || name == "notify_fifo"
}

// directServers returns the addresses of the virtual servers that use direct routing or tunnelling. The real servers
// have these addresses too. marked is set if such a server is selected by fwmark, so that its addresses are unknown.
func directServers(all []block) (ips []netip.Addr, marked bool) {
	groups := map[string][]block{}
	for _, b := range all {
		if b.words[0] == "virtual_server_group" {
			groups[b.words[1]] = b.children
		}
	}
	selectsDirect := func(d block) bool {
		return (d.words[0] == "lb_kind" || d.words[0] == "lvs_method") && d.words[1] != "NAT"
	}
	for _, b := range all {
		if b.words[0] != "virtual_server" || !slices.ContainsFunc(b.children, selectsDirect) {
			continue
		}
		servers := []block{{words: b.words[1:]}}
		if b.words[1] == "group" {
			servers = groups[b.words[2]]
		}
		for _, s := range servers {
			marked = marked || s.words[0] == "fwmark"
			if ip, ok := hostAddress(s.words[0]); ok {
				ips = append(ips, ip)
			}
		}
	}
	return ips, marked
}

// guardDirect sets `guard: arp`, so that real servers can receive packets for the virtual IP.
func (in *instance) guardDirect(ips []netip.Addr, marked bool) {
	if marked || slices.ContainsFunc(in.group.IPs(), func(ip netip.Addr) bool { return slices.Contains(ips, ip) }) {
		in.group.Guard = state.GuardARP
	}
}
