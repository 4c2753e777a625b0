package harness

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
)

func TestMain(m *testing.M) { Main(m) }

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// The harness can form a cluster, kill and restart a node, add a node, and observe a partition.
func TestClusterLifeCycle(t *testing.T) {
	c := New(t, Options{Nodes: 3})
	ctx := testContext(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(c.AwaitHealthy(ctx))
	_, err := c.Apply(ctx, Group("web", "10.9.0.50", "fd09::50:1"))
	check(err)
	holder, err := c.Holder(ctx, "web")
	check(err)

	check(holder.Kill())
	if holder.Running() {
		t.Errorf("%s runs after kill -9", holder)
	}
	check(c.AwaitGroup(ctx, "web", "moved", func(g api.GroupStatus) bool { return g.Holder != holder.Name }))
	check(holder.Restart(ctx))
	check(c.AwaitHealthy(ctx))

	_, err = c.AddNode(ctx, "node4")
	check(err)
	check(c.AwaitHealthy(ctx))
	if n := len(c.Nodes); n != 4 {
		t.Errorf("the cluster has %d nodes, want 4", n)
	}

	leader, err := c.Leader(ctx)
	check(err)
	check(c.Lab.Partition(HostsOf(leader), HostsOf(c.Except(leader)...)))
	next, err := c.Leader(ctx)
	check(err)
	check(Await(ctx, "another node is the leader", func(ctx context.Context) (err error) {
		if next, err = c.Leader(ctx); err == nil && next == leader {
			err = errors.New("the isolated node is still the leader")
		}
		return err
	}))
	check(c.Lab.Heal())
	check(c.AwaitHealthy(ctx))
	for _, n := range c.Nodes {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if err := n.Terminate(ctx); err != nil {
			t.Fatalf("%v\n%s", err, n.Log(64<<10))
		}
	}
}

// If a daemon cannot start, the error includes the daemon's own message.
func TestStartFails(t *testing.T) {
	c := New(t, Options{Nodes: 1, Standalone: true})
	ctx := testContext(t)
	_, err := c.AddHost(ctx, "node2", NodeOptions{Config: "fence: wall\n"})
	if err == nil || !strings.Contains(err.Error(), "wall is not a valid choice") {
		t.Errorf("AddHost = %v, want the daemon's error", err)
	}
}

// When Await times out, the error names the condition and its last result.
func TestAwaitTimeout(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*pollInterval)
	defer cancel()
	err := Await(ctx, "the port is open", func(context.Context) error { return errors.New("connection refused") })
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the port is open") ||
		!strings.Contains(err.Error(), "connection refused") {
		t.Errorf("Await = %v, want a timeout with the condition and its last error", err)
	}
}
