package spec

import (
	"fmt"
	"slices"
	"strings"

	"vipd/cluster/core/state"
)

// NotShown replaces potential passwords in output for read-only users. Validation rejects it, so redacted output cannot
// be applied by accident.
const NotShown = "(not shown)"

// redacted is the value that WithoutSecrets substitutes.
var redacted = []string{NotShown}

// withSecrets returns a copy of s in which each potential password is replaced by the result of replace. Those are
// VRRP passwords, URL queries and script arguments. what identifies the place, both for people and as a map key.
func (s Spec) withSecrets(replace func(what string, value []string) []string) Spec {
	s.Groups = slices.Clone(s.Groups)
	s.Checks = slices.Clone(s.Checks)
	script := func(what string, old *state.ScriptCheck) *state.ScriptCheck {
		if old == nil || len(old.Args) == 0 {
			return old
		}
		return &state.ScriptCheck{
			Path: old.Path, Args: replace(fmt.Sprintf("the arguments of %s (%s)", what, old.Path), old.Args),
		}
	}
	hook := func(what string, old *state.Hook) *state.Hook {
		if old == nil {
			return nil
		}
		return &state.Hook{Path: old.Path, Args: script(what, old.Script()).Args, Timeout: old.Timeout}
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		if g.VRRP != nil && g.VRRP.AuthPass != "" {
			section := *g.VRRP
			section.AuthPass = replace("the VRRP password of group "+g.Name, []string{section.AuthPass})[0]
			g.VRRP = &section
		}
		if g.Notify != nil {
			n := *g.Notify
			for _, h := range scriptsOf(&n) {
				*h.script = script("notify."+h.key+" of group "+g.Name, *h.script)
			}
			g.Notify = &n
		}
		if g.Attach != nil {
			g.Attach = new(*g.Attach)
			g.Attach.Args = script("attach of group "+g.Name, g.Attach.Script()).Args
		}
		g.Prepare = hook("prepare of group "+g.Name, g.Prepare)
		g.Release = hook("release of group "+g.Name, g.Release)
	}
	for i := range s.Checks {
		c := &s.Checks[i]
		c.Script = script("check "+c.Name, c.Script)
		if c.HTTP == nil {
			continue
		}
		if page, query, _ := strings.Cut(c.HTTP.URL, "?"); query != "" {
			request := *c.HTTP
			request.URL = page + "?" +
				replace(fmt.Sprintf("the query of check %s (%s)", c.Name, page), []string{query})[0]
			c.HTTP = &request
		}
	}
	return s
}

// WithoutSecrets returns a copy of s with potential passwords replaced by NotShown, and describes what it withheld.
func (s Spec) WithoutSecrets() (shown Spec, withheld []string) {
	shown = s.withSecrets(func(what string, _ []string) []string {
		withheld = append(withheld, what)
		return redacted
	})
	slices.Sort(withheld)
	return shown, withheld
}

// isRedacted reports whether s has NotShown in place of a password.
func (s Spec) isRedacted() bool {
	_, missing := s.WithSecretsOf()
	return len(missing) > 0
}

// WithSecretsOf replaces each NotShown with the value at the same place in the first of others that has one. missing
// describes the places for which none has.
func (s Spec) WithSecretsOf(others ...Spec) (full Spec, missing []string) {
	known := map[string][]string{}
	for _, other := range slices.Backward(others) {
		other.withSecrets(func(what string, value []string) []string {
			known[what] = value
			return value
		})
	}
	full = s.withSecrets(func(what string, value []string) []string {
		if !slices.Equal(value, redacted) {
			return value
		}
		if known[what] == nil {
			missing = append(missing, what)
			return redacted
		}
		return known[what]
	})
	slices.Sort(missing)
	return full, missing
}

// withoutQuery replaces a URL's query with NotShown. Validation already rejects URLs with user information.
func withoutQuery(text string) string {
	if page, query, _ := strings.Cut(text, "?"); query != "" {
		return page + "?" + NotShown
	}
	return text
}
