package harness

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/probe"
)

// formTimeout is how long a test's cluster may take to form on a busy machine.
const formTimeout = time.Minute

// failureLogSize is the number of bytes of each log that a failed test prints.
const failureLogSize = 8 << 10

// New is [Create] for tests. Without root, it skips the test, or fails it if CI=true. When the test ends, New fails it
// if a daemon is [Cluster.Spinning], prints the tail of each log if the test has failed, and closes the cluster.
func New(t lab.TB, o Options) *Cluster {
	t.Helper()
	lab.Require(t)
	ctx, cancel := context.WithTimeout(context.Background(), formTimeout)
	defer cancel()
	o.Lab.InMemory = true
	c, err := Create(ctx, o)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() {
		if busy := c.Spinning(); len(busy) > 0 {
			t.Errorf("%s", strings.Join(busy, "\n"))
		}
		if t.Failed() {
			t.Logf("%s", c.Logs(failureLogSize))
		}
		if err := c.Close(); err != nil {
			t.Logf("close cluster: %v", err)
		}
	})
	return c
}

// Main is the TestMain for packages whose tests run clusters. It removes the binaries that the tests built.
func Main(m *testing.M) {
	probe.Main()
	code := m.Run()
	if err := RemoveBinaries(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
