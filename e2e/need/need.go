// Package need handles tests that the machine cannot run, for lack of privileges or tools. Such a test is skipped,
// or fails if the environment has CI=true.
package need

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// TB is the subset of testing.TB that this package uses.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
}

// OK skips or fails the test if err, the result of checking a prerequisite, is not nil.
func OK(t TB, err error) {
	t.Helper()
	switch {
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
	if os.Geteuid() != 0 {
		OK(t, errors.New("needs root"))
	}
}

// Tools skips or fails the test unless all named programs are in PATH.
func Tools(t TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			OK(t, fmt.Errorf("needs %s: %w", name, err))
		}
	}
}
