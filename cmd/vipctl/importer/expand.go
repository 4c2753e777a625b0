package importer

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"vipd/cluster/spec"
)

// line is a logical line, after includes, comments, conditions and variables have been processed. A brace outside
// double quotes is a line of its own.
type line struct {
	file   string
	number int
	text   string
	only   string // the hosts to which the line is restricted; empty if it applies here
}

// expander turns files into logical lines, as keepalived's preprocessor does.
type expander struct {
	id        string            // matched against @ conditions
	variables map[string]string // a value may have several lines
	lines     []line
	included  map[string]line // the line that includes each file
	work      int             // input processed so far; see maxWork
	problems

	elsewhere []line // the first line for each of the other hosts
	here      bool   // some condition matched this host
}

// Limits on the expansion of a configuration, far above what real ones need.
const (
	maxDepth = 64      // nesting of includes and variables
	maxWork  = 8 << 20 // bytes of text, plus lineCost for each line
	lineCost = 32
)

var (
	condition  = regexp.MustCompile(`(?s)^@(\^?)(\S*)\s*(.*)$`)
	definition = regexp.MustCompile(`(?s)^\$([A-Za-z_]\w*)=(.*)$`)
	reference  = regexp.MustCompile(`\$(?:\{([A-Za-z_]\w*)\}|([A-Za-z_]\w*)(\s|$))`)
	unexpanded = regexp.MustCompile(`\$([A-Za-z_]\w*)`)
	include    = regexp.MustCompile(`^include[rmwba]?\s+(\S.*)$`)

	// template matches the placeholders and statements of Jinja, Go, ERB, autoconf and the like.
	template = regexp.MustCompile(`\{\{|\{%|<%|\{\$\w+\}|(?:^|\s)@\w+@(?:\s|/|$)`)

	// continued matches a variable definition that a trailing backslash continues on the next line.
	continued = regexp.MustCompile(`(?s)^(?:@\S+\s+)?\$[A-Za-z_]\w*=.*\\$`)
)

// errTooMuch is the error once maxWork is exceeded.
var errTooMuch = fmt.Errorf("%w: import reads about %d MiB or %d lines, including all includes and the values of variables",
	spec.ErrTooLarge, maxWork>>20/2, maxWork/lineCost/2)

// file reads a file and what it includes.
func (e *expander) file(name string, depth int) error {
	data, err := spec.ReadFile(name, maxWork)
	if err != nil {
		return err // The error names the file.
	}
	text, err := spec.DecodeText(data)
	// Charge for the whole file now, so that nested includes cannot hold many large files in memory.
	e.work += len(text) + lineCost*strings.Count(text, "\n")
	if e.work > maxWork {
		err = errTooMuch
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	outer := e.variables["_PWD"]
	e.variables["_PWD"] = filepath.Dir(name)
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines) && len(e.rejected) == 0; {
		logical, count := joinContinued(lines[i:])
		e.line(line{file: name, number: i + 1, text: logical}, depth)
		i += count
	}
	e.variables["_PWD"] = outer
	return nil
}

// joinContinued returns the first line without its comment, and the number of lines that it takes. A backslash continues the
// definition of a variable.
func joinContinued(lines []string) (text string, count int) {
	parts := []string{uncomment(lines[0])}
	isContinued := continued.MatchString(parts[0])
	for count = 1; isContinued && count < len(lines); count++ {
		more := uncomment(lines[count])
		if more == "" && strings.TrimRight(lines[count], "\r") != "" {
			continue // An empty line ends the definition, but a comment line does not.
		}
		parts[len(parts)-1] = strings.TrimSuffix(parts[len(parts)-1], `\`)
		parts = append(parts, more)
		isContinued = strings.HasSuffix(more, `\`)
	}
	return strings.Join(parts, "\n"), count
}

// uncomment trims a line and removes its comment, which starts at # or ! outside double quotes. A backslash does not
// escape these characters, because keepalived removes it and then scans for comments again.
func uncomment(s string) string {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			if !quoted && i+1 < len(s) && (s[i+1] == '#' || s[i+1] == '!') {
				return strings.Trim(s[:i], blanks)
			}
			i++
		case '"':
			quoted = !quoted
		case '#', '!':
			if !quoted {
				return strings.Trim(s[:i], blanks)
			}
		}
	}
	return strings.Trim(s, blanks)
}

// line expands one line in keepalived's order: condition, definition, variables, include.
func (e *expander) line(l line, depth int) {
	e.work += len(l.text) + lineCost
	if depth > maxDepth {
		e.reject(l, "the variables or includes expand endlessly")
	} else if e.work > maxWork {
		e.reject(l, "%v", errTooMuch)
	}
	if l.text == "" || len(e.rejected) > 0 {
		return
	}
	isControl := func(c rune) bool { return unicode.IsControl(c) && c != '\t' && c != '\n' }
	if i := strings.IndexFunc(l.text, isControl); i >= 0 {
		e.reject(l, "the line contains the control character %+q", []rune(l.text[i:])[0])
		return
	}
	if strings.ContainsRune(l.text, unicode.ReplacementChar) {
		e.reject(l, "the line is not valid UTF-8 text")
		return
	}
	if template.MatchString(l.text) {
		e.reject(l, "%s: this is a template; render it first, or import the file from a host", redact(l.text))
		return
	}
	if m := condition.FindStringSubmatch(l.text); m != nil {
		if !e.applies(l, m[1] != "", m[2], m[3]) {
			return
		}
		l.text = m[3]
	}
	if strings.HasPrefix(l.text, "~") {
		e.reject(l, "%s: ~SEQ and ~LST are not supported; expand them by hand", redact(l.text))
		return
	}
	if m := definition.FindStringSubmatch(l.text); m != nil {
		e.variables[m[1]] = strings.Trim(m[2], blanks+"\n")
		return
	}
	if text, found := e.substitute(l.text); found {
		for text := range strings.SplitSeq(text, "\n") {
			l.text = uncomment(text)
			e.line(l, depth+1)
		}
		return
	}
	if m := include.FindStringSubmatch(l.text); m != nil {
		e.include(l, strings.Trim(m[1], `"`), depth+1)
		return
	}
	e.split(l)
}

// applies evaluates the condition of the line "@host rest", or of "@^host rest" if negated is set. A line that is meant
// for other hosts is kept for the report.
func (e *expander) applies(l line, negated bool, host, rest string) bool {
	if (host == e.id) != negated {
		e.here = true
		return true
	}
	l.only = host
	if negated {
		l.only = "hosts other than " + host
	}
	if !slices.ContainsFunc(e.elsewhere, func(other line) bool { return other.only == l.only }) {
		e.elsewhere = append(e.elsewhere, l)
	}
	if !definition.MatchString(rest) {
		e.lines = append(e.lines, l)
	}
	return false
}

// checkID warns if the file has conditional lines for other hosts but none for this one. The host probably appears
// under another name.
func (e *expander) checkID() {
	if e.here || len(e.elsewhere) == 0 {
		return
	}
	var hosts []string
	for _, l := range e.elsewhere {
		hosts = append(hosts, l.only)
	}
	e.warn(e.elsewhere[0], "the file has @ lines for %s, but none for %s; pass the right name with --config-id, or "+
		"change it to %s in the file", strings.Join(hosts, " and "), e.id, e.id)
}

// substitute replaces the first reference to a variable that is defined, and reports whether there was one.
func (e *expander) substitute(text string) (string, bool) {
	for _, m := range reference.FindAllStringSubmatchIndex(text, -1) {
		// The first group matches the name in ${NAME}, and the second one that in $NAME.
		var name string
		end := m[1]
		if isBraced := m[2] >= 0; isBraced {
			name = text[m[2]:m[3]]
		} else {
			name = text[m[4]:m[5]]
			end = m[5] // The space after the name stays.
		}
		if value, defined := e.variables[name]; defined {
			return text[:m[0]] + value + text[end:], true
		}
	}
	return text, false
}

// include reads the files that match pattern, which is relative to the including file.
func (e *expander) include(l line, pattern string, depth int) {
	if !filepath.IsAbs(pattern) {
		pattern = filepath.Join(filepath.Dir(l.file), pattern)
	}
	names, err := filepath.Glob(pattern)
	switch {
	case err != nil:
		e.reject(l, "include %s: %v", pattern, err)
	case len(names) == 0 && strings.ContainsRune(pattern, '{'):
		e.reject(l, "include %s: braces are not supported; write a line for each name", pattern)
	case len(names) == 0:
		e.warn(l, "include %s matches no file; if the host has such files, copy them to the same path here", pattern)
	}
	for _, name := range names {
		if len(e.rejected) > 0 {
			return
		}
		e.included[name] = l
		if err := e.file(name, depth); err != nil {
			e.reject(l, "include: %v", err)
		}
	}
}

// split adds a line, with each brace outside double quotes as a line of its own.
func (e *expander) split(l line) {
	quoted := false
	from := 0
	text := l.text
	if strings.ContainsAny(text, "“”") {
		e.warn(l, "%s: “ and ” are ordinary characters to keepalived; write \" for a quote", redact(text))
	}
	if strings.ContainsFunc(text, spec.IsInvisible) {
		e.hint(l, "the line contains a non-ASCII space or an invisible character, "+
			"probably pasted from a web page; retype it")
	}
	for _, m := range unexpanded.FindAllStringSubmatch(text, -1) {
		if _, defined := e.variables[m[1]]; defined {
			e.warn(l, "%s: keepalived expands $%s only before a space; write ${%s}", redact(text), m[1], m[1])
		}
	}
	add := func(to int) {
		l.text = strings.Trim(text[from:to], blanks)
		if l.text != "" {
			e.lines = append(e.lines, l)
		}
		from = to
	}
	for i, c := range text {
		isBrace := !quoted && (c == '{' || c == '}')
		switch {
		case c == '"':
			quoted = !quoted
		case !isBrace:
			continue
		case c == '{' && i > 0 && text[i-1] == '$':
			e.reject(l, "%s: a variable is not defined; if this is a template, render it first", redact(text))
			return
		default:
			add(i)
			add(i + 1)
		}
	}
	add(len(text))
}
