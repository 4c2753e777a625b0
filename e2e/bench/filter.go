package main

import (
	"slices"
	"strings"
)

// filter selects systems and faults by name. An empty list selects all.
type filter struct{ systems, faults []string }

func newFilter(systems, faults string) filter {
	return filter{list(systems), list(faults)}
}

// list splits at commas.
func list(text string) []string {
	var items []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// variants returns the variants whose name starts with a selected prefix.
func (f filter) variants(all []variant) []variant {
	if len(f.systems) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(v variant) bool {
		return !slices.ContainsFunc(f.systems, func(s string) bool { return strings.HasPrefix(v.name, s) })
	})
}

// wanted returns the selected faults.
func (f filter) wanted(all []fault) []fault {
	return slices.DeleteFunc(slices.Clone(all), func(x fault) bool { return !f.wants(string(x)) })
}

// wants reports whether a fault or a load is selected.
func (f filter) wants(name string) bool { return len(f.faults) == 0 || slices.Contains(f.faults, name) }
