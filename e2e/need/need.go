// Package need handles tests that the machine cannot run, for lack of privileges or tools. Such a test is skipped,
// or fails if the environment has CI=true. `go test -short` skips every test that has a prerequisite, so that it
// behaves the same on all machines.
//
// Tests named TestLong... together take hours, so every function here skips such a test unless the -run flag selects it.
package need

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TB is the subset of testing.TB that this package uses.
type TB interface {
	Helper()
	Name() string
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
}

// OK skips or fails the test if err, the result of checking a prerequisite, is not nil.
func OK(t TB, err error) {
	t.Helper()
	skipUnselectedLongTest(t)
	switch {
	case testing.Short():
		t.Skipf("needs privileges or tools; skipped with -short")
	case err == nil:
	case os.Getenv("CI") == "true":
		t.Fatalf("cannot run here: %v", err)
	default:
		t.Skipf("cannot run here: %v", err)
	}
}

// Root skips or fails the test unless it runs as root.
func Root(t TB) {
	t.Helper()
	var err error
	if os.Geteuid() != 0 {
		err = errors.New("needs root")
	}
	OK(t, err)
}

// Time skips a test that takes more than about a second if the -short flag is set.
func Time(t TB) {
	t.Helper()
	skipUnselectedLongTest(t)
	if testing.Short() {
		t.Skipf("slow; skipped with -short")
	}
}

func skipUnselectedLongTest(t TB) {
	t.Helper()
	hasSelection := flag.Lookup("test.run").Value.String() != ""
	if strings.HasPrefix(t.Name(), "TestLong") && !hasSelection {
		t.Skipf("long; `make test-long` runs it, and so does -run")
	}
}

// Tools skips or fails the test unless all named programs are in PATH.
func Tools(t TB, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		if err != nil {
			err = fmt.Errorf("needs %s: %w", name, err)
		}
		OK(t, err)
	}
}
