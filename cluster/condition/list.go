package condition

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// List is the set of conditions that an operator sees.
type List []Condition

// Sort orders the conditions by severity, then by their position in the table, then by subject.
func (l List) Sort() {
	slices.SortStableFunc(l, func(a, b Condition) int {
		return cmp.Or(
			a.Severity.Compare(b.Severity),
			cmp.Compare(a.Code.position(), b.Code.position()),
			cmp.Compare(a.Subject, b.Subject),
			cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Detail, b.Detail),
		)
	})
}

// Find returns the first condition with the given code and subject.
func (l List) Find(code Code, subject string) (Condition, bool) {
	for _, c := range l {
		if c.Code == code && c.Subject == subject {
			return c, true
		}
	}
	return Condition{}, false
}

// Has reports whether the list has a condition with the given code and subject.
func (l List) Has(code Code, subject string) bool {
	_, found := l.Find(code, subject)
	return found
}

// Unfolded returns the conditions together with their consequences.
func (l List) Unfolded() List {
	var all List
	for _, c := range l {
		all = append(append(all, c), c.Consequences...)
	}
	return all
}

// WithCode returns the conditions that have the given code.
func (l List) WithCode(code Code) List {
	return slices.DeleteFunc(slices.Clone(l), func(c Condition) bool { return c.Code != code })
}

// AtLeast returns the conditions that are at least as urgent as the given severity.
func (l List) AtLeast(severity Severity) List {
	return slices.DeleteFunc(slices.Clone(l), func(c Condition) bool { return c.Severity.Compare(severity) > 0 })
}

// String returns the code and the message of each condition, for logs and test failures.
func (l List) String() string {
	lines := make([]string, len(l))
	for i, c := range l {
		lines[i] = string(c.Code) + " (" + c.Message() + ")"
	}
	return "[" + strings.Join(lines, ", ") + "]"
}

// MarshalJSON adds the keys "message" and "remedy" to each condition, so that a script does not need the table. Nodes
// send each other plain slices of conditions, which are smaller.
func (l List) MarshalJSON() ([]byte, error) {
	type described struct {
		Condition
		Message string `json:"message"`
		Remedy  string `json:"remedy"`
	}
	all := make([]described, len(l))
	for i, c := range l {
		all[i] = described{c, c.Message(), c.Remedy()}
	}
	return json.Marshal(all)
}
