package lab

import (
	"context"

	"vipd/e2e/need"
)

// TB is the subset of testing.TB that the helpers use.
type TB interface {
	need.TB
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Failed() bool
	Cleanup(func())
}

// tailSize is the number of bytes of each log that a failed test prints.
const tailSize = 8 << 10

// Require skips the test if labs cannot be created. With CI=true, it fails the test instead.
func Require(t TB) {
	t.Helper()
	need.OK(t, Available())
}

// New is [Create] for tests. It closes the lab when the test ends, and prints the tail of each process log if the test
// has failed.
func New(t TB, options Options) *Lab {
	t.Helper()
	Require(t)
	options.InMemory = true
	l, err := Create(context.Background(), options)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			l.showLogs(t)
		}
		if err := l.Close(); err != nil {
			t.Errorf("close lab: %v", err)
		}
	})
	return l
}

func (l *Lab) showLogs(t TB) {
	l.mu.Lock()
	defer l.mu.Unlock()
	shown := map[string]bool{}
	for _, p := range l.processes {
		if !shown[p.Spec.LogFile] {
			shown[p.Spec.LogFile] = true
			t.Logf("--- %s: %s\n%s", p.Host, p.Spec.Name, p.Log(tailSize))
		}
	}
}
