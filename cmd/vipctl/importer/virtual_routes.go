package importer

import (
	"encoding"
	"slices"
	"strconv"
	"strings"

	"vipd/vip/iproute"
)

// firstPriority is given to the first rule without a priority. Later ones count down from it, as in keepalived.
const firstPriority = 16384

// routesAndRules translates an instance's virtual_routes and virtual_rules.
func (r *reader) routesAndRules(in *instance) {
	g := &in.group
	for _, d := range in.routes {
		words := withoutNoOps(d.words)
		if !containsAny(words, "via", "gw", "dev", "oif", "nexthop") {
			words = append(words, "dev", g.Interface)
		}
		var route iproute.Route
		if d.parseInto(&route, words) {
			g.Routes = append(g.Routes, route)
		}
	}
	for _, d := range in.rules {
		words := withoutNoOps(d.words)
		if !containsAny(words, "priority", "preference", "pref", "order") {
			words = append(words, "priority", strconv.Itoa(firstPriority-r.rules))
			r.rules++
		}
		var rule iproute.Rule
		if d.parseInto(&rule, words) {
			g.Rules = append(g.Rules, rule)
		}
	}
}

// parseInto parses a route or rule into to, and records the translation in the report.
func (d *directive) parseInto(to encoding.TextUnmarshaler, words []string) bool {
	if err := to.UnmarshalText([]byte(strings.Join(words, " "))); err != nil {
		d.setVerdict(Unsupported, "%v", err)
		return false
	}
	d.setVerdict(Translated, "becomes `%v`", to)
	return true
}

// containsAny reports whether words includes any of the wanted ones.
func containsAny(words []string, wanted ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(wanted, w) })
}

// withoutNoOps removes the words that have no effect in vipd: tracking options, and a scope that the kernel would
// choose anyway.
func withoutNoOps(words []string) []string {
	rest := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "no_track" })
	scope := "link"
	if containsAny(rest, "via", "gw", "nexthop") {
		scope = "global"
	}
	for i := len(rest) - 2; i >= 0; i-- {
		isDefaultScope := rest[i] == "scope" && rest[i+1] == scope
		if isDefaultScope || rest[i] == "track_group" {
			rest = slices.Delete(rest, i, i+2)
		}
	}
	return rest
}
