package importer

import (
	"slices"
	"time"

	"vipd/cluster/core/state"
	"vipd/vrrp"
)

// use is one line of a track_* block.
type use struct {
	*directive
	kind    string // script, process, file or interface
	weight  *int   // nil to use the check's own weight
	reverse string // "reverse", "noreverse", or "" to use the check's own setting
}

func (u *use) name() string { return u.words[0] }

func (u *use) tracksSameAs(other *use) bool { return u.kind == other.kind && u.name() == other.name() }

// addTracking adds the track_* blocks, which instances and sync groups share.
func addTracking(t table) {
	for _, kind := range []string{"script", "process", "file", "interface"} {
		t["track_"+kind] = keyword{
			verdict: Kept, values: func(r *reader, d *directive) { r.track(&use{directive: d, kind: kind}) },
		}
	}
	t.addAll(Unsupported, bfdText, "track_bfd")
}

// track reads "NAME [weight N [reverse|noreverse]]".
func (r *reader) track(u *use) {
	if slices.ContainsFunc(r.tracker.tracked, u.tracksSameAs) {
		u.setVerdict(NotNeeded, "already tracked above; keepalived uses the first entry")
		return
	}
	if len(u.words) > 1 {
		if u.words[1] != "weight" || len(u.words) == 2 {
			r.warnIgnored(u.directive,
				"keepalived ignores this line because of the text after the name, so %s is not tracked", u.name())
			return
		}
		if v, _ := strtol(u.words[2]); v < -state.MaxWeight || v > state.MaxWeight {
			u.setVerdict(Translated, "without the weight, which keepalived ignores as out of range")
		} else {
			if u.kind == "script" || u.kind == "interface" {
				v = min(max(v, -state.MaxWeight+1), state.MaxWeight-1)
			}
			u.weight = &v
		}
	}
	if len(u.words) > 3 {
		u.reverse = u.words[3]
		if u.kind == "file" && u.reverse != "reverse" && u.reverse != "noreverse" {
			r.warnIgnored(u.directive, "keepalived ignores this line because of %s, so %s is not tracked",
				u.reverse, u.name())
			return
		}
	}
	r.tracker.tracked = append(r.tracker.tracked, u)
}

// tracked is a use and the check that it refers to.
type tracked struct {
	*use
	check *check
	state.CheckUse
}

// finishTracking collects the checks that an instance and its sync group track, except those that keepalived ignores.
func (r *reader) finishTracking(in *instance) {
	r.trackForInstance(in)
	if in.sync != nil {
		r.trackForSyncGroup(in)
	}
}

// trackForInstance collects the checks that the instance tracks itself. keepalived ignores weights for the address
// owner and, with some exceptions, in a sync group that lacks sync_group_tracking_weight.
func (r *reader) trackForInstance(in *instance) {
	isOwner := in.priority == vrrp.PriorityOwner
	inUnweightedGroup := in.sync != nil && !in.sync.weights
	for _, u := range in.tracked {
		t, ok := r.resolve(in, u)
		if !ok {
			continue
		}
		weightApplies := !isOwner && (!inUnweightedGroup || u.kind == "process")
		isTrackedByGroup := in.sync != nil && slices.ContainsFunc(in.sync.tracked, u.tracksSameAs)
		switch {
		case t.Weight == 0 || weightApplies:
			// The check is used as it is.
		case u.kind == "process" && isTrackedByGroup:
			// The sync group replaces the weight, but keepalived still takes reverse from this line.
		case u.kind == "interface" && !isOwner:
			u.addNote("keepalived applies this weight in a sync group, although its log says otherwise")
		case u.kind == "file" && t.Weight == 1:
			u.addNote("a failure is a fault: keepalived ignores the weight in a sync group, and at priority 255")
			t.Weight = 0
		default:
			r.warnIgnored(u.directive,
				"keepalived ignores weights at priority 255, and in a sync group without "+
					"sync_group_tracking_weight, so nothing happens if %s fails", u.name())
			continue
		}
		in.uses = append(in.uses, t)
	}
}

// trackForSyncGroup adds the checks that the instance's sync group tracks.
func (r *reader) trackForSyncGroup(in *instance) {
	hasOwner := slices.ContainsFunc(in.sync.members, func(m *instance) bool { return m.priority == vrrp.PriorityOwner })
	for _, u := range in.sync.tracked {
		t, ok := r.resolve(in, u)
		if !ok {
			continue
		}
		if hasOwner {
			t.Weight = 0
		}
		u.setVerdict(Translated, "for each of its groups")
		i := slices.IndexFunc(in.uses, func(o tracked) bool { return o.tracksSameAs(u) })
		switch {
		case i < 0:
			in.uses = append(in.uses, t)
		case in.uses[i].Weight != 0: // Weight 0 always takes precedence.
			in.uses[i].Weight = t.Weight
			if u.kind != "process" {
				in.uses[i].Reverse = t.Reverse
			}
		}
	}
}

// resolve finds the tracked check, or creates one for an interface. ok is false if the check is undefined or is one of
// the group's own interfaces, which are always monitored. The line may override the check's weight and reverse.
func (r *reader) resolve(in *instance, u *use) (t tracked, ok bool) {
	c := r.checkOf(u.kind, u.name())
	if c != nil {
		c.isTracked = true
	}
	switch {
	case u.kind == "interface":
		c = &check{directive: u.directive, kind: u.kind, name: u.name(),
			state: state.Check{Interface: u.name(), Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}}
		u.setVerdict(Translated, "becomes a check that the interface is up and running")
	case c == nil:
		u.setVerdict(NotNeeded, "not defined, so keepalived ignores it")
		var defined []string
		for _, c := range r.checks {
			defined = append(defined, c.name)
		}
		r.warn(u.line, "%s is tracked but not defined, so it never runs%s", u.name(), didYouMean(u.name(), defined))
		return t, false
	case c.omitted:
		u.setVerdict(Unsupported, "the check is omitted; see line %d", c.Line)
		return t, false
	case c.File == u.File && c.Line > u.Line:
		r.warn(u.line, "%s is defined below, at line %d: keepalived 2.2 therefore does not track it, but vipd does",
			u.name(), c.Line)
	}
	reverse := c.state.Reverse
	switch u.reverse {
	case "reverse":
		reverse = true
	case "noreverse":
		reverse = false
	}
	t = tracked{use: u, check: c, CheckUse: state.CheckUse{Weight: c.state.Weight, Reverse: reverse}}
	if u.weight != nil {
		t.Weight = *u.weight
	}
	isOwnInterface := u.name() == in.group.Interface ||
		slices.ContainsFunc(in.group.Addresses, func(a state.Address) bool { return a.Interface == u.name() })
	if u.kind == "interface" && isOwnInterface {
		u.setVerdict(NotNeeded,
			"a group's own interfaces are always tracked, and their failure is a fault, as in keepalived")
		return t, false
	}
	return t, true
}

// warnOfLostChecks warns about the checks of an instance that is not imported. They decide its state, and so that of its sync group.
func (r *reader) warnOfLostChecks(in *instance) {
	uses := in.tracked
	if in.sync != nil && !slices.ContainsFunc(in.sync.members, func(m *instance) bool { return len(m.advertised) > 0 }) {
		uses = slices.Concat(uses, in.sync.tracked)
	}
	for _, u := range uses {
		if c := r.checkOf(u.kind, u.name()); c != nil {
			c.hasLostUse = true
		}
		r.warn(u.line, "vrrp_instance %s is not imported, so its tracking of %s is lost; "+
			"add the check to the groups that should move when it fails", in.name, u.name())
	}
}
