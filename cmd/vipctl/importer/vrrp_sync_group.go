package importer

import "slices"

// syncGroup is a vrrp_sync_group.
type syncGroup struct {
	tracker
	names   []*directive // lines with names of instances
	members []*instance
	weights bool // sync_group_tracking_weight is set
}

// syncGroupTable returns the directives of vrrp_sync_group.
func syncGroupTable() table {
	weights := keyword{verdict: Kept, read: func(r *reader, _ *directive) { r.group.weights = true }}
	t := table{
		"group": {
			verdict: Kept, values: func(r *reader, d *directive) { r.group.names = append(r.group.names, d) },
		},
		"sync_group_tracking_weight": weights,
		"global_tracking":            weights, // its former name
		"smtp_alert":                 {verdict: Unsupported, text: mailText, defaults: off},
	}
	addTracking(t)
	addNotify(t)
	return t
}

func (r *reader) beginSyncGroup(d *directive) {
	r.group = &syncGroup{tracker: tracker{directive: d, kind: "GROUP", name: r.value(d), notify: notifyScripts{}}}
	r.tracker = &r.group.tracker
	r.groups = append(r.groups, r.group)
}

// finishSyncGroup resolves the members and puts them in a `together` set. The sync group's notify scripts are attached
// to its first member.
func (r *reader) finishSyncGroup(g *syncGroup) {
	for _, d := range g.names {
		for _, name := range d.words {
			i := slices.IndexFunc(r.instances, func(in *instance) bool { return in.name == name && in.sync == nil })
			if i < 0 {
				r.warnIgnored(d,
					"there is no vrrp_instance %s, or it is in an earlier sync group, so keepalived ignores it", name)
				continue
			}
			r.instances[i].sync = g
			g.members = append(g.members, r.instances[i])
		}
	}
	switch len(g.members) {
	case 0:
		r.warnIgnored(g.directive, "keepalived ignores a sync group without members; list them in `group { }`")
		return
	case 1:
		g.setVerdict(NotNeeded, "a sync group with one member has no effect")
	default:
		set := validName(g.name)
		g.setVerdict(Translated, "becomes `together: %s`, which keeps its groups on one node", set)
		for _, in := range g.members {
			in.group.Together = set
		}
	}
	first := g.members[0]
	for keyword, n := range g.notify {
		if first.notify[keyword] != nil {
			n.setVerdict(Unsupported, "%s already has a script for this event; call both from there", first.name)
			continue
		}
		first.notify[keyword] = n
		n.addNote("attached to %s, the sync group's first member", first.name)
	}
}
