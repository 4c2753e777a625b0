package importer

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"vipd/vrrp"
)

// link reads the interface name. keepalived does not start unless the interface exists.
func (r *reader) link(d *directive) {
	name := r.value(d)
	r.instance.group.Interface = name
	if link, _, isLabel := strings.Cut(name, ":"); isLabel {
		r.reject(d.line, "%s: this is the label of an address, not an interface; write `interface %s`", d.line.text, link)
	} else if strings.ContainsAny(name, "$<%") {
		r.reject(d.line, "%s: not a valid interface name; if this is a template, render it first", d.line.text)
	}
}

// version reads the VRRP version. keepalived ignores the directive if it contradicts earlier ones.
func (r *reader) version(d *directive) {
	in := r.instance
	var version int
	if !r.number(d, &version, vrrp.V2, vrrp.V3) {
		return
	}
	contradictsVersion := in.version != 0 && in.version != version
	contradictsFamily := version == vrrp.V2 && in.isIPv6()
	if contradictsVersion || contradictsFamily {
		d.setVerdict(NotNeeded, "contradicts an earlier directive, so keepalived ignores it")
		return
	}
	in.version = version
}

func (r *reader) nativeIPv6(d *directive) {
	if in := r.instance; in.family == 4 {
		d.setVerdict(NotNeeded, "there is an IPv4 address above, so keepalived ignores it")
	} else {
		in.family = 6
		in.version = vrrp.V3
	}
}

// finishVersion settles the VRRP version, and rounds the advertisement interval to what that version can express.
func (in *instance) finishVersion(global int) {
	v := in.group.VRRP
	if in.isIPv6() {
		if in.version == vrrp.V2 && !*in.strict {
			in.requires(in.byKeyword["version"],
				"set `version 3` on all keepalived peers: vipd does not support version 2 over IPv6")
		}
		in.version = vrrp.V3
	}
	in.version = cmp.Or(in.version, global)
	v.Version = uint8(in.version)
	v.ChecksumAsV2 = *in.checksum && v.Version == vrrp.V3 && !in.isIPv6()
	unit, longest := vrrp.Intervals(v.Version)
	if d := min(max(v.AdvertInt.Round(unit), unit), longest); d != v.AdvertInt {
		v.AdvertInt = d
		in.decide(Translated, d.String()+", rounded as in keepalived", "advert_int")
	}
}

func (r *reader) authType(d *directive) {
	if t := r.value(d); t != "PASS" && t != "AH" {
		r.warnIgnored(d, "keepalived ignores this unknown type; write exactly `PASS` or `AH`")
		return
	}
	r.instance.authType = d.words[1]
}

func (r *reader) authPass(d *directive) {
	pass := r.value(d)
	if len(pass) > vrrp.MaxPassword {
		d.setVerdict(Kept, "truncated to %d bytes, as in keepalived", vrrp.MaxPassword)
		pass = pass[:vrrp.MaxPassword]
	}
	r.instance.group.VRRP.AuthPass = pass
}

func (r *reader) authHMAC(d *directive) {
	r.instance.requires(d, "remove auth_hmac on all keepalived peers: vipd does not sign adverts, so they would drop them")
}

// finishAuthentication drops a password that keepalived would not send: peers would drop adverts that have it.
func (in *instance) finishAuthentication() {
	v := in.group.VRRP
	switch {
	case in.authType == "" || *in.strict || v.Version == vrrp.V3 || v.AuthPass == "":
		in.decide(NotNeeded, "keepalived sends no password without an auth_type, in strict mode, and in version 3",
			"authentication", "auth_type", "auth_pass")
	case in.authType == "AH":
		in.decide(Unsupported,
			"AH is not supported: it mistakes a failover for a replay, and keepalived itself advises against it",
			"authentication", "auth_type", "auth_pass")
		in.requires(in.byKeyword["auth_type"],
			"remove `authentication` on all keepalived peers: vipd does not support AH")
	case !utf8.ValidString(v.AuthPass):
		in.decide(Unsupported, "keepalived cuts this password inside a character, and vipd's has to be text", "auth_pass")
		in.requires(in.byKeyword["auth_pass"], "shorten auth_pass to its first %d characters on all keepalived peers, and import again",
			utf8.RuneCountInString(strings.ToValidUTF8(v.AuthPass, "")))
	default:
		return
	}
	v.AuthPass = ""
}

// state reads the initial state. As in keepalived, BACKUP does not undo an earlier MASTER, but an unknown value does.
func (r *reader) state(d *directive) {
	switch r.value(d) {
	case "MASTER":
		r.instance.master = true
	case "BACKUP":
	default:
		r.instance.master = false
	}
}

// defaultPriority is what keepalived uses without a priority, and instead of an invalid one.
const defaultPriority = 100

func (r *reader) priority(d *directive) {
	r.instance.priority = defaultPriority
	r.strictNumber(d, &r.instance.priority, 1, 255)
}

// finishPriority sets the default priority, which is 255 with `state MASTER`, and drops the preemption settings that
// keepalived ignores.
func (r *reader) finishPriority(in *instance) {
	if in.priority == 0 && in.master {
		in.priority = vrrp.PriorityOwner
		in.decide(Translated, "priority 255, since no priority is given", "state")
	}
	in.priority = cmp.Or(in.priority, defaultPriority)
	if in.priority == vrrp.PriorityOwner {
		in.decide(Translated, "254, so that a keepalived with 255 stays master", "priority")
	}
	g := &in.group
	if in.master || in.priority == vrrp.PriorityOwner {
		if !g.Preempt {
			r.warn(in.byKeyword["nopreempt"].line,
				"keepalived ignores nopreempt with state MASTER, and at priority 255; "+
					"to disable preemption, set `preempt: false`")
		}
		g.Preempt = true
		g.PreemptDelay = 0
		in.decide(NotNeeded, "keepalived ignores it with state MASTER, and at priority 255",
			"nopreempt", "preempt_delay")
	}
	if g.PreemptDelay > 0 && (*in.strict || !g.Preempt) {
		g.PreemptDelay = 0
		in.decide(NotNeeded, "keepalived ignores it with nopreempt, and in strict mode", "preempt_delay")
	}
}

const sourceIPText = "vipd sends adverts from the interface's primary address, which must be this one " +
	"if peers check the source"

// hostAddress parses a host address. Like keepalived, it ignores a trailing mask or range.
func hostAddress(word string) (netip.Addr, bool) {
	if i := strings.IndexAny(word, "-/"); i >= 0 {
		word = word[:i]
	}
	ip, err := netip.ParseAddr(word)
	return ip, err == nil && ip.Zone() == ""
}

// source reads the address that adverts come from.
func (r *reader) source(d *directive) {
	if ip, ok := hostAddress(r.value(d)); !ok || !r.instance.acceptsFamily(ip) {
		r.warnIgnored(d, "not an address of the instance's family, so keepalived ignores it")
	} else {
		r.instance.source = ip
	}
}

// peer reads "ADDRESS [min_ttl N] [max_ttl N]".
func (r *reader) peer(d *directive) {
	ip, ok := hostAddress(d.words[0])
	if !ok || !r.instance.acceptsFamily(ip) {
		r.ignoreAddress(d, "not an address of the instance's family, so keepalived ignores it")
		return
	}
	if !slices.Contains(r.instance.unicast, ip) {
		r.instance.unicast = append(r.instance.unicast, ip)
	}
	switch {
	case len(d.words) == 1:
	case strings.HasSuffix(d.words[1], "_ttl"):
		d.setVerdict(Translated,
			"without %s: `min_ttl` in the vrrp section applies to all peers; set it there if it suits them all",
			strings.Join(d.words[1:], " "))
	default:
		r.warn(d.line, "keepalived ignores %s after the first address; put it on its own line",
			strings.Join(d.words[1:], " "))
	}
}

// finishPeers verifies that vipd and the peers will receive each other's adverts.
func (in *instance) finishPeers(c globals) {
	multicast := c.group4
	if in.isIPv6() {
		multicast = c.group6
	}
	multicast = cmp.Or(in.byKeyword["mcast_dst_ip"], multicast)
	switch {
	case len(in.unicast) > 0 && *in.strict:
		in.requires(in.byKeyword["unicast_peer"],
			"remove vrrp_strict on all keepalived peers: in strict mode, keepalived does not start with unicast peers")
	case len(in.unicast) == 0 && multicast != nil:
		in.requires(multicast, "remove %s on all keepalived peers: vipd sends adverts only to the standard VRRP group",
			multicast.words[0])
	case len(in.unicast) == 0:
		in.decide(NotNeeded, "there are no peers, so keepalived uses multicast", "unicast_peer", "unicast_src_ip")
		in.source = netip.Addr{}
	case in.byKeyword["old_unicast_checksum"] != nil && in.version == vrrp.V3 && !in.isIPv6():
		in.requires(in.byKeyword["old_unicast_checksum"],
			"remove old_unicast_checksum on all keepalived peers: vipd does not support that checksum")
	}
}
