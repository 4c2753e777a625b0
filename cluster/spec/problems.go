package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Problem is one error in a configuration, with its location and a remedy.
type Problem struct {
	File   string `json:"file,omitempty"`
	Line   int    `json:"line,omitempty"`   // 1-based; 0 if unknown
	Key    string `json:"key,omitempty"`    // such as groups[0].addresses[1]; empty for the whole file
	Text   string `json:"text"`             // what is wrong
	Remedy string `json:"remedy,omitempty"` // what to write instead
}

// Error returns "file:line: key: text: remedy", omitting empty parts.
func (p Problem) Error() string {
	place := p.File
	if p.File != "" && p.Line > 0 {
		place = fmt.Sprintf("%s:%d", p.File, p.Line)
	}
	parts := slices.DeleteFunc([]string{place, p.Key, p.Text, p.Remedy}, func(s string) bool { return s == "" })
	return strings.Map(printable, strings.Join(parts, ": "))
}

// printable replaces control characters, which could break the line or manipulate the terminal.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return unicode.ReplacementChar
	}
	return r
}

// Errors lists the problems of a configuration in line order.
type Errors []Problem

// Error returns one line per problem.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, p := range e {
		lines[i] = p.Error()
	}
	return strings.Join(lines, "\n")
}

// In locates problems in the file from which a specification was read. It translates keys of the form that Validate
// returns, such as groups[web].priority, to indexes and line numbers.
func (e Errors) In(file string, text []byte) Errors {
	var s Spec
	doc := rules.Decode(file, text, &s)
	indexed := map[string]string{}
	var withoutFile Document
	for i, g := range s.Groups {
		indexed[withoutFile.Item("groups", i, g.Name)] = doc.Item("groups", i, g.Name)
	}
	found := make(Errors, len(e))
	for i, p := range e {
		item, rest, _ := strings.Cut(p.Key, "]")
		if key, known := indexed[item+"]"]; known {
			p.Key = key + rest
		}
		p.File = file
		p.Line = doc.line(p.Key)
		found[i] = p
	}
	slices.SortStableFunc(found, func(a, b Problem) int { return cmp.Compare(a.Line, b.Line) })
	return found
}

const maxProblems = 200

// Document collects the problems of a configuration and knows the line of each key. The zero value serves
// configurations that did not come from a file, whose problems have no line numbers.
type Document struct {
	file     string
	lines    map[string]int // by key
	problems Errors
	failed   []string // keys that have a problem

	invisible map[rune]bool // the invisible characters in the file
}

// Add reports a problem with the value at key, such as groups[0].name. If the key is absent, the line of its closest
// ancestor is used. The problem is dropped if the value, an ancestor or a descendant already has one, because it is
// probably a consequence.
func (d *Document) Add(key, text, remedy string) {
	if len(d.problems) < maxProblems && !d.Failed(key) {
		d.problems = append(d.problems, Problem{File: d.file, Line: d.line(key), Key: key, Text: text, Remedy: remedy})
		d.failed = append(d.failed, key)
	}
}

// AddError calls Add if err is not nil. If err is a Problem, its remedy is kept.
func (d *Document) AddError(key string, err error) {
	var p Problem
	switch {
	case errors.As(err, &p):
		d.Add(key, p.Text, p.Remedy)
	case err != nil:
		d.Add(key, err.Error(), "")
	}
}

// Failed reports whether the value at key, an ancestor or a descendant has a problem.
func (d *Document) Failed(key string) bool {
	return slices.ContainsFunc(d.failed, func(failed string) bool {
		return isWithin(key, failed) || isWithin(failed, key)
	})
}

// isWithin reports whether key equals outer or is nested in it. The empty key contains all keys.
func isWithin(key, outer string) bool {
	if outer == "" || key == outer {
		return true
	}
	return strings.HasPrefix(key, outer+".") || strings.HasPrefix(key, outer+"[")
}

// line returns the line of key or of its closest ancestor in the file, or 0 if there is no file.
func (d *Document) line(key string) int {
	for key != "" && !d.Has(key) {
		key = key[:max(0, strings.LastIndexAny(key, ".["))]
	}
	return d.lines[key]
}

// Has reports whether the file contains key.
func (d *Document) Has(key string) bool {
	_, ok := d.lines[key]
	return ok
}

// Item returns the key of a list element: by index if there is a file, and otherwise by name.
func (d *Document) Item(list string, i int, name string) string {
	if d.lines == nil {
		return list + "[" + Short(name) + "]"
	}
	return fmt.Sprintf("%s[%d]", list, i)
}

// Where describes the location of key for a message: "on line 4", or "at KEY" if there is no file.
func (d *Document) Where(key string) string {
	if line := d.line(key); line > 0 {
		return fmt.Sprintf("on line %d", line)
	}
	return "at " + key
}

// Err returns all problems as Errors, or nil.
func (d *Document) Err() error {
	if len(d.problems) == 0 {
		return nil
	}
	slices.SortStableFunc(d.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Key, b.Key))
	})
	return d.problems
}

// JoinKeys appends a mapping key to a path.
func JoinKeys(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}
