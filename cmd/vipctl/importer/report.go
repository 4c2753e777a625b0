package importer

import (
	"fmt"
	"strings"
)

// Verdict classifies how a directive was handled.
type Verdict string

// The verdicts.
const (
	Kept        Verdict = "kept"        // vipd has the same feature
	Translated  Verdict = "translated"  // vipd achieves the same in another way
	NotNeeded   Verdict = "not needed"  // nothing is lost without it
	Unsupported Verdict = "unsupported" // a feature is lost
)

// Entry is one line of the report: a directive and its verdict.
type Entry struct {
	File      string  `json:"file"`
	Line      int     `json:"line"`
	Directive string  `json:"directive"` // with its enclosing blocks, and without secrets
	Verdict   Verdict `json:"verdict"`
	Text      string  `json:"text,omitempty"` // explanation or advice
}

// setVerdict sets the verdict and its explanation.
func (e *Entry) setVerdict(v Verdict, format string, args ...any) {
	e.Verdict = v
	e.Text = fmt.Sprintf(format, args...)
}

// addNote appends to the explanation.
func (e *Entry) addNote(format string, args ...any) {
	e.Text = strings.Trim(e.Text+"; "+fmt.Sprintf(format, args...), "; ")
}

// onlyOnPrefix starts the explanation of a line whose @ condition selects other hosts.
const onlyOnPrefix = "only on "

// String formats the entry as one line.
func (e *Entry) String() string {
	s := fmt.Sprintf("%s:%d: %s: %s", e.File, e.Line, e.Directive, e.Verdict)
	if e.Text != "" {
		s += ": " + e.Text
	}
	return s
}

// Report lists how each directive was handled.
type Report []*Entry

// deduplicated removes duplicates from the reports of all nodes. A line that is conditional on other hosts is kept only
// if it applies to none of the nodes.
func (r Report) deduplicated() (out Report) {
	here := map[Entry]bool{}
	seen := map[Entry]bool{}
	for _, e := range r {
		if !strings.HasPrefix(e.Text, onlyOnPrefix) {
			here[Entry{File: e.File, Line: e.Line}] = true
		}
	}
	for _, e := range r {
		elsewhere := strings.HasPrefix(e.Text, onlyOnPrefix) && here[Entry{File: e.File, Line: e.Line}]
		if !elsewhere && !seen[*e] {
			seen[*e] = true
			out = append(out, e)
		}
	}
	return out
}

// omit marks directives as parts of a block that is left out.
func (r Report) omit(of string) {
	for _, e := range r {
		e.setVerdict(NotNeeded, "part of %s that is omitted", of)
	}
}
