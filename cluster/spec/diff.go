package spec

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"vipd/cluster/core/state"
)

// Action is the kind of a change.
type Action string

// The actions. String shows them as +, ~ and -.
const (
	Add    Action = "add"
	Change Action = "change"
	Remove Action = "remove"
)

// Diff contains the changes that applying a specification would make.
type Diff struct {
	Changed bool       `json:"changed"`
	Checks  []ItemDiff `json:"checks,omitempty"` // sorted by name
	Groups  []ItemDiff `json:"groups,omitempty"` // sorted by name
}

// ItemDiff is the change to one group or check. Addresses and What describe the item after the change or, if it is
// removed, before.
type ItemDiff struct {
	Name      string `json:"name"`
	Action    Action `json:"action"`
	Addresses int    `json:"addresses,omitempty"` // for a group, the number of addresses
	What      string `json:"what,omitempty"`      // for a check, the result of What; for a group, its first addresses
	// Changes describes each change for people, for example "priority 100 → 120" or "+ 10.0.0.7/24".
	Changes []string `json:"changes,omitempty"`
}

// Compare returns the changes from old to new, both of which must be in normal form. The result contains no passwords.
func Compare(old, new Spec) Diff {
	old, new = withoutEqualSecrets(old, new)
	d := Diff{
		Checks: compare("checks[]", old.Checks, new.Checks, func(c *state.Check) ItemDiff {
			return ItemDiff{Name: c.Name, What: What(c)}
		}),
		Groups: compare("groups[]", old.Groups, new.Groups, func(g *state.Group) ItemDiff {
			return ItemDiff{Name: g.Name, Addresses: len(g.Addresses), What: ListAddresses(g.Addresses)}
		}),
	}
	d.Changed = len(d.Groups)+len(d.Checks) > 0
	return d
}

// compare matches the groups or checks of two specifications by name, and returns those that differ, sorted by name.
func compare[T any](rule string, old, new []T, describe func(*T) ItemDiff) (list []ItemDiff) {
	before := map[string]*T{}
	for i := range old {
		before[describe(&old[i]).Name] = &old[i]
	}
	for i := range new {
		d := describe(&new[i])
		d.Action = Add
		if was := before[d.Name]; was != nil {
			d.Action = Change
			d.Changes = changesOf(rules.Changes(rule, was, &new[i]))
		}
		delete(before, d.Name)
		if d.Action == Add || len(d.Changes) > 0 {
			list = append(list, d)
		}
	}
	for _, was := range before {
		d := describe(was)
		d.Action = Remove
		list = append(list, d)
	}
	slices.SortFunc(list, func(a, b ItemDiff) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// changesOf formats changes for [ItemDiff.Changes].
func changesOf(changes []KeyChange) (texts []string) {
	for _, c := range changes {
		key := c.Key + " "
		if c.Key == "addresses" {
			key = "" // An address needs no label.
		}
		switch {
		case c.Before == "" && c.After == "":
			texts = append(texts, c.Key+" reordered")
		case c.Before == "":
			texts = append(texts, "+ "+key+c.After)
		case c.After == "":
			texts = append(texts, "- "+key+c.Before)
		default:
			texts = append(texts, key+c.Before+" → "+c.After)
		}
	}
	return texts
}

// withoutEqualSecrets replaces potential passwords with placeholders, which differ only where the passwords do.
func withoutEqualSecrets(old, new Spec) (Spec, Spec) {
	known := map[string][]string{}
	old = old.withSecrets(func(what string, value []string) []string {
		known[what] = value
		return redacted
	})
	new = new.withSecrets(func(what string, value []string) []string {
		if before, ok := known[what]; ok && !slices.Equal(before, value) {
			return []string{"(another)"}
		}
		return redacted
	})
	return old, new
}

// maxListedAddresses limits how many addresses a message names.
const maxListedAddresses = 8

// ListAddresses names the first addresses of a list, and counts the rest.
func ListAddresses(addresses []state.Address) string {
	var names []string
	for _, a := range addresses[:min(len(addresses), maxListedAddresses)] {
		names = append(names, a.Prefix.String())
	}
	if more := len(addresses) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

func (i ItemDiff) kind() string {
	if i.Addresses == 0 {
		return "check"
	}
	return "group"
}

// String returns one line per changed check or group, such as "+ group web (2 addresses)".
func (d Diff) String() string {
	var b strings.Builder
	for _, i := range slices.Concat(d.Checks, d.Groups) {
		what := i.What
		if i.Addresses > 0 && (i.Action == Add || what == "") { // The operator's file has the addresses of a new group.
			what = fmt.Sprintf("%d addresses", i.Addresses)
			if i.Addresses == 1 {
				what = "1 address"
			}
		}
		switch i.Action {
		case Add:
			fmt.Fprintf(&b, "+ %s %s (%s)\n", i.kind(), i.Name, what)
		case Remove:
			fmt.Fprintf(&b, "- %s %s (%s)\n", i.kind(), i.Name, what)
		case Change:
			fmt.Fprintf(&b, "~ %s %s: %s\n", i.kind(), i.Name, strings.Join(i.Changes, ", "))
		}
	}
	return b.String()
}

// Limits of a summary, in characters. The history keeps a thousand events in memory and in every snapshot.
const (
	maxSummary     = 1000
	maxSummaryItem = 500
)

// Summary describes the changes in one line for the history, such as "group web removed (192.0.2.10/24)". Removals come
// first, because a long list is cut off. The result is empty if nothing has changed.
func (d Diff) Summary() string {
	items := slices.Concat(d.Groups, d.Checks)
	order := []Action{Remove, Change, Add}
	slices.SortStableFunc(items, func(a, b ItemDiff) int {
		return cmp.Compare(slices.Index(order, a.Action), slices.Index(order, b.Action))
	})
	verbs := map[Action]string{Add: "added", Change: "changed", Remove: "removed"}
	var phrases []string
	length := 0
	for n, i := range items {
		if length > maxSummary {
			phrases = append(phrases, fmt.Sprintf("%d more", len(items)-n))
			break
		}
		detail := []rune(cmp.Or(strings.Join(i.Changes, ", "), i.What))
		if len(detail) > maxSummaryItem {
			detail = append(detail[:maxSummaryItem], '…')
		}
		phrase := fmt.Sprintf("%s %s %s (%s)", i.kind(), i.Name, verbs[i.Action], string(detail))
		phrases = append(phrases, phrase)
		length += len(phrase)
	}
	return strings.Join(phrases, "; ")
}

// What briefly describes what a check tests, such as "process nginx". Unprivileged users see it, so it omits passwords.
func What(c *state.Check) string {
	kind := kindsOf(c)[0]
	value := reflect.Indirect(reflect.ValueOf(c).Elem().FieldByName(kind))
	if value.Kind() == reflect.Struct {
		value = value.Field(0)
	}
	return strings.ToLower(kind) + " " + withoutQuery(value.String())
}

// CompareRedacted is like Compare, but the result does not depend on the values of potential passwords. Read-only users
// get this diff, because an exact one would let them confirm a guessed password.
func CompareRedacted(old, new Spec) Diff {
	old, _ = old.WithoutSecrets()
	new, _ = new.WithoutSecrets()
	return Compare(old, new)
}
