package vm

import (
	"regexp"
	"strconv"
	"strings"

	"vipd/e2e/vm/guest/task"
)

// outcome is the result of a test inside the machine.
type outcome int

const (
	unfinished outcome = iota
	passed
	failed
	skipped
)

// result is one top-level test with its output, including that of its subtests.
type result struct {
	name    string
	outcome outcome
	lines   []string
}

func (r *result) output() string { return strings.Join(r.lines, "\n") }

// results parses the output of a test binary that runs with -test.v. It attributes the output of parallel tests by the
// "=== " lines that package testing prints.
type results struct {
	tests   []*result
	current *result
	exited  bool // whether the machine's init saw the test binary exit
	code    int  // the exit status, if exited
}

var (
	beginLine = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +([^ /]+)`)
	endLine   = regexp.MustCompile(`^--- (PASS|FAIL|SKIP): ([^ /]+) \(`)
	outcomes  = map[string]outcome{"PASS": passed, "FAIL": failed, "SKIP": skipped}
)

// add parses the next line.
func (r *results) add(line string) {
	if code, ok := strings.CutPrefix(line, task.ExitPrefix); ok {
		n, err := strconv.Atoi(code)
		r.exited = err == nil
		r.code = n
		return
	}
	if m := beginLine.FindStringSubmatch(line); m != nil {
		r.current = r.find(m[1])
	} else if m := endLine.FindStringSubmatch(line); m != nil {
		r.current = r.find(m[2])
		r.current.outcome = outcomes[m[1]]
	}
	if r.current != nil {
		r.current.lines = append(r.current.lines, line)
	}
}

func (r *results) find(name string) *result {
	for _, t := range r.tests {
		if t.name == name {
			return t
		}
	}
	t := &result{name: name}
	r.tests = append(r.tests, t)
	return t
}
