package importer

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
	"vipd/vrrp"
)

// tracker holds what a vrrp_instance and a vrrp_sync_group have in common.
type tracker struct {
	*directive
	kind    string // INSTANCE or GROUP
	name    string
	tracked []*use
	notify  notifyScripts
}

// instance is a vrrp_instance, and the group that it becomes.
type instance struct {
	tracker
	group state.Group

	id       int
	master   bool
	priority int // 0 if not set
	version  int // 0 to use that of global_defs
	family   int // 4 or 6; 0 until it is known
	strict   *bool
	checksum *bool
	authType string
	source   netip.Addr // of unicast adverts
	unicast  []netip.Addr

	advertised    []virtualAddress
	excluded      []virtualAddress
	ignored       spec.Errors // addresses and peers that keepalived leaves out
	routes, rules []*directive
	uses          []tracked
	sync          *syncGroup

	// prerequisites are changes to make on the peers before the group is applied. Until then the peers and vipd would
	// drop each other's adverts, which causes split brain.
	prerequisites []spec.Problem
}

// requires adds a change that has to be made before the group may be applied.
func (in *instance) requires(d *directive, format string, args ...any) {
	in.prerequisites = append(in.prerequisites, problemAt(d.line, format, args...))
}

// instanceTable returns the directives of vrrp_instance.
func instanceTable() table {
	t := table{
		"state":     {verdict: NotNeeded, text: "the priority decides, as in keepalived", read: (*reader).state},
		"interface": {verdict: Kept, read: (*reader).link},
		"priority":  {verdict: Kept, read: (*reader).priority},
		"virtual_router_id": {
			verdict: Kept,
			read:    func(r *reader, d *directive) { r.strictNumber(d, &r.instance.id, 1, 255) },
		},
		"advert_int": {
			verdict: Kept,
			read: func(r *reader, d *directive) {
				r.seconds(d, &r.instance.group.VRRP.AdvertInt, 10*time.Millisecond, 255*time.Second)
			},
		},
		"version": {verdict: Kept, read: (*reader).version},
		"authentication": {verdict: Kept, block: table{
			"auth_type": {verdict: Kept, read: (*reader).authType},
			"auth_pass": {verdict: Kept, read: (*reader).authPass},
		}},
		"auth_hmac":                  {verdict: Unsupported, text: "vipd does not sign adverts", read: (*reader).authHMAC},
		"virtual_ipaddress":          {verdict: Kept, values: (*reader).advertised},
		"virtual_ipaddress_excluded": {verdict: Kept, text: "held, not advertised", values: (*reader).excluded},
		"virtual_routes": {
			verdict: Kept,
			values:  func(r *reader, d *directive) { r.instance.routes = append(r.instance.routes, d) },
		},
		"virtual_rules": {
			verdict: Kept,
			values:  func(r *reader, d *directive) { r.instance.rules = append(r.instance.rules, d) },
		},
		"unicast_peer":   {verdict: Kept, values: (*reader).peer},
		"unicast_src_ip": {verdict: Translated, text: sourceIPText, read: (*reader).source},
		"mcast_src_ip":   {verdict: Translated, text: sourceIPText, read: (*reader).source},
		"native_ipv6":    {verdict: Kept, text: "implied by the addresses", read: (*reader).nativeIPv6},
		"use_vmac":       {read: (*reader).useVMAC},
		"mcast_dst_ip": {
			verdict:  Unsupported,
			text:     multicastText,
			defaults: vrrp.Group4.String() + " " + vrrp.Group6.String(),
		},
		"unicast_ttl": {
			verdict:  Unsupported,
			text:     "vipd sends adverts with a TTL of 255; adjust the peers' min_ttl and max_ttl",
			defaults: "255",
		},
		"nopreempt": {
			verdict: Kept,
			read:    func(r *reader, _ *directive) { r.instance.group.Preempt = false },
		},
		"preempt": {
			verdict: Kept,
			text:    "the default",
			read:    func(r *reader, _ *directive) { r.instance.group.Preempt = true },
		},
		"preempt_delay": {
			verdict: Kept,
			read:    func(r *reader, d *directive) { r.seconds(d, &r.instance.group.PreemptDelay, 0, 1000*time.Second) },
		},
		"v3_checksum_as_v2": {
			verdict: Kept,
			read:    func(r *reader, d *directive) { r.instance.checksum = r.flag(d, r.instance.checksum) },
		},
		"strict_mode": {
			verdict: Translated,
			text:    strictText,
			read:    func(r *reader, d *directive) { r.instance.strict = r.flag(d, r.instance.strict) },
		},
		"old_unicast_checksum": {
			verdict:  Unsupported,
			text:     "vipd does not support the checksum of keepalived before 1.3.7",
			defaults: "never",
		},
	}
	t.settings("")
	addTracking(t)
	addNotify(t)
	t.addAll(Translated, "multicast adverts use the virtual MAC address, which peers accept; "+
		"unicast adverts use the base interface", "vmac_xmit_base")
	t.addAll(Unsupported, "packets to the addresses are always accepted", "no_accept")
	t.addAll(Unsupported, "a node whose interface is down never holds the group; "+
		"use an interface that stays up, such as a bridge",
		"dont_track_primary")
	t.addAll(Unsupported, "vipd supports only one macvlan per group, shared by all its addresses",
		"use_vmac_addr", "use_ipvlan")
	t.addAll(Unsupported, syncText, "lvs_sync_daemon_interface", "lvs_sync_daemon")
	t.addAll(Unsupported, noneText, "vrf", "timer_expired_backup", "thread_timer_expired", "track_src_ip")
	t.addAll(NotNeeded, tuningText, "unicast_fault_no_peer", "kernel_rx_buf_size", "linkbeat_use_polling")
	t.addAll(NotNeeded, "vipd always does this", "accept", "promote_secondaries")
	t.addAll(NotNeeded, "implied by the addresses", "no_virtual_ipaddress")
	t.addAll(NotNeeded, ownText, "debug")
	return t
}

func (r *reader) beginInstance(d *directive) {
	r.instance = &instance{
		tracker: tracker{directive: d, kind: "INSTANCE", name: r.value(d), notify: notifyScripts{}},
		group:   state.Group{Preempt: true, Probe: true, VRRP: &state.VRRP{AdvertInt: time.Second}},
	}
	r.tracker = &r.instance.tracker
	r.instance.group.Name = r.instance.name
}

// endInstance adds the instance unless its name is taken, in which case keepalived uses the first definition.
func (r *reader) endInstance(d *directive) {
	if len(r.instances) == spec.MaxGroups {
		r.reject(d.line, "the file has more than %d instances, which is the limit of a specification", spec.MaxGroups)
		r.lines = nil
		return
	}
	for _, other := range r.instances {
		if other.name == r.instance.name {
			r.duplicate(d, other.directive)
			return
		}
	}
	r.instances = append(r.instances, r.instance)
}

// duplicate reports a block whose name was used above.
func (r *reader) duplicate(d, first *directive) {
	for _, e := range append(Report{d.Entry}, d.parts...) {
		e.setVerdict(NotNeeded, "already defined at %s:%d; keepalived uses the first definition", first.File, first.Line)
	}
	if d.File != first.File || d.Line != first.Line { // Otherwise the same file was included twice.
		r.warn(d.line, "%s is already defined at %s:%d, so keepalived ignores this definition; "+
			"rename it if you need both", redact(d.line.text), first.File, first.Line)
	}
}

// finish resolves everything that depends on the whole configuration.
func (r *reader) finish() {
	addresses := 0
	for _, in := range r.instances {
		if addresses += len(in.advertised) + len(in.excluded); addresses > spec.MaxAddresses {
			r.reject(in.line, "the file has more than %d addresses, which is the limit of a specification", spec.MaxAddresses)
			return
		}
	}
	for _, g := range r.groups {
		r.finishSyncGroup(g)
	}
	for i, in := range r.instances {
		r.finishInstance(in)
		for _, other := range r.instances[:i] {
			isMulticast := len(in.unicast) == 0 && len(other.unicast) == 0
			if in.id != 0 && isMulticast && in.sameRouter(other) {
				r.reject(in.line, "vrrp_instance %s uses virtual_router_id %d on %s, as does %s at line %d", in.name,
					in.id, in.group.Interface, other.name, other.Line)
			}
		}
	}
	var lost spec.Errors // why instances have no address
	r.instances = slices.DeleteFunc(r.instances, func(in *instance) bool {
		if len(in.advertised) == 0 {
			lost = append(lost, in.ignored...)
			r.warnOfLostChecks(in)
		}
		return len(in.advertised) == 0
	})
	if len(r.instances) == 0 {
		for _, p := range lost { // No usable instance remains.
			p.Remedy = "write an address such as 192.168.1.100; if this is a template, render it first"
			r.rejected = append(r.rejected, p)
		}
	}
	for _, in := range r.instances {
		r.finishTracking(in)
	}
}

// sameRouter reports whether two instances are one virtual router to keepalived, whatever their names.
func (in *instance) sameRouter(other *instance) bool {
	return in.id == other.id && in.group.Interface == other.group.Interface && in.isIPv6() == other.isIPv6()
}

func (in *instance) sharesAddress(other *instance) bool {
	return slices.ContainsFunc(in.group.IPs(), func(ip netip.Addr) bool { return slices.Contains(other.group.IPs(), ip) })
}

func (in *instance) isIPv6() bool { return in.family == 6 }

// acceptsFamily reports whether ip is in the instance's address family. The first address in any directive sets the
// family.
func (in *instance) acceptsFamily(ip netip.Addr) bool {
	family := 4
	if ip.Is6() {
		family = 6
	}
	in.family = cmp.Or(in.family, family)
	return in.family == family
}

// decide sets the verdict of those keywords that the instance contains.
func (in *instance) decide(v Verdict, text string, keywords ...string) {
	for _, k := range keywords {
		if d := in.byKeyword[k]; d != nil {
			d.setVerdict(v, "%s", text)
		}
	}
}

// finishInstance applies the defaults and keepalived's rules that involve several directives, and completes the group.
func (r *reader) finishInstance(in *instance) {
	v := in.group.VRRP
	v.RouterID = uint8(in.id)
	r.warnings = append(r.warnings, in.ignored...)
	idLine := in.byKeyword["virtual_router_id"]
	switch {
	case in.id == 0 && idLine != nil:
		r.reject(idLine.line, "%s: not an integer from 1 to 255, so keepalived drops vrrp_instance %s",
			idLine.line.text, in.name)
		return
	case in.id == 0:
		r.reject(in.line, "vrrp_instance %s has no virtual_router_id, so keepalived drops it", in.name)
		return
	case in.group.Interface == "" && !in.source.IsValid():
		r.reject(in.line, "vrrp_instance %s has no interface, so keepalived drops it", in.name)
		return
	case len(in.advertised)+len(in.excluded) == 0:
		in.setVerdict(Unsupported, "a group needs at least one virtual_ipaddress; keep this instance in keepalived")
		in.parts.omit("an instance")
		return
	case len(in.advertised) == 0:
		in.advertised = in.excluded[:1]
		in.excluded = in.excluded[1:]
		in.acceptsFamily(in.advertised[0].Prefix.Addr())
		in.requires(in.advertised[0].line,
			"move this address to virtual_ipaddress on all keepalived peers: their adverts list no address, and "+
				"vipd's list at least one")
	}
	// Without a usable peer, keepalived silently falls back to multicast.
	if peers := in.byKeyword["unicast_peer"]; len(in.unicast) == 0 && peers != nil {
		in.prerequisites = append(in.prerequisites, in.ignored...)
		if slices.ContainsFunc(peers.parts, func(e *Entry) bool { return strings.HasPrefix(e.Text, onlyOnPrefix) }) {
			in.requires(peers, "all peers are restricted to other hosts; pass this host's name with --config-id")
		}
	}
	in.strict = cmp.Or(in.strict, r.globals.strict)
	in.checksum = cmp.Or(in.checksum, r.globals.checksumV2)
	in.finishVersion(r.globals.version)
	in.finishAuthentication()
	r.finishPriority(in)
	in.finishPeers(r.globals)
	in.finishAddresses()
	r.routesAndRules(in)
	name := vrrp.VirtualMAC{VRID: v.RouterID, IPv6: in.isIPv6()}.LinkName()
	if v.VirtualMACName == name {
		v.VirtualMACName = ""
	}
	name = cmp.Or(v.VirtualMACName, name)
	in.decide(Translated, "becomes virtual_mac; the interface is named "+name+" and is up only on the holder", "use_vmac")
}

// useVMAC reads "use_vmac [NAME] [MAC]". The name is kept because firewall rules may refer to it.
func (r *reader) useVMAC(d *directive) {
	v := r.instance.group.VRRP
	v.VirtualMAC = true
	for _, word := range d.words[1:] {
		if v.VirtualMACName == "" && word != "netlink_notify_msg" && spec.InterfaceName.Check(word) == nil {
			v.VirtualMACName = word
		} else {
			r.warn(d.line, "use_vmac: vipd ignores %s, and always uses the standard VRRP MAC address", word)
		}
	}
}
