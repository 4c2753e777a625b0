package hook

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"vipd/cluster/control/serving"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/script"
)

// scene is the environment of a hook on node a, in virtual time. It implements Holder and script.Executor.
type scene struct {
	raft    *clustertest.Replica
	changed loop.Topic

	mu      sync.Mutex
	active  serving.ActiveGroups
	exec    func(context.Context, script.Command) (string, error)
	refused map[string]error // by path
}

func newScene(t *testing.T, groups ...state.Group) *scene {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(groups...))
	return &scene{raft: clustertest.ReplicaOf(view)}
}

// serve sets the served groups, and waits until the hooks have reacted.
func (s *scene) serve(groups ...string) {
	active := serving.ActiveGroups{Groups: map[string]uint64{}}
	for _, group := range groups {
		active.Groups[group] = 1
	}
	s.locked(func() { s.active = active })
	s.changed.Notify()
	synctest.Wait()
}

func (s *scene) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *scene) Active() serving.ActiveGroups {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.active
}

func (s *scene) ActiveChanged() *loop.Topic { return &s.changed }
func (s *scene) MayRun(path string) error   { return s.refused[path] }

func (s *scene) Exec(ctx context.Context, c script.Command) (string, error) { return s.exec(ctx, c) }

// hang behaves like a script that never exits by itself.
func hang(ctx context.Context, _ script.Command) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}
