package hold

import (
	"testing"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/state"
)

// The history has each takeover once, with how long nobody answered at most.
func TestTakeoversForTheHistory(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24")))
	s.commit(clustertest.Give(s.raft.View(), "b", "web"))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	s.step()
	s.clock.now = s.clock.now.Add(5 * time.Millisecond)
	s.promise("10.0.0.1")
	s.step()
	clustertest.Diff(t, "with a part of the group", 0, len(s.tookOver))
	s.clock.now = s.clock.now.Add(5 * time.Millisecond)
	s.promise("10.0.0.2")
	s.step()
	s.step()
	serial := func() uint64 { return s.raft.View().Assignments["web"].Generation }
	want := []health.Takeover{{Group: "web", Generation: serial(), At: s.clock.now, Gap: 10 * time.Millisecond}}
	clustertest.Diff(t, "with all of it", want, s.tookOver)

	// It had the group all the time, so there is no gap.
	s.commit(clustertest.Give(s.raft.View(), "b", "web"))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	s.step()
	want = append(want, health.Takeover{Group: "web", Generation: serial(), At: s.clock.now})
	clustertest.Diff(t, "when it was chosen anew", want, s.tookOver)

	// Nobody misses a new group.
	s = newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	s.step()
	s.clock.now = s.clock.now.Add(5 * time.Millisecond)
	s.promise("10.0.0.1")
	s.step()
	clustertest.Diff(t, "with a new group", []health.Takeover{{Group: "web", Generation: serial(), At: s.clock.now}}, s.tookOver)
}

// The next in line has a group before the log says so, and writes that down.
func TestUnrecordedTakeovers(t *testing.T) {
	s := newScene(t)
	s.commit(clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	s.commit(clustertest.Give(s.raft.View(), "b", "web"))
	unrecorded := func(what string, want ...state.Move) {
		t.Helper()
		s.step()
		clustertest.Diff(t, what, want, s.reconciler.Unrecorded(s.raft.View()))
	}
	now := func() state.Move {
		return state.Move{
			Groups: []state.Expected{{Group: "web", Generation: s.raft.View().Assignments["web"].Generation}}, To: "a",
			Reason: state.Reason{Cause: state.NodeFailed, Node: "b"}, Fault: true,
		}
	}
	unrecorded("while b has it")
	s.promise("10.0.0.1")
	unrecorded("when a took over", now())
	clustertest.Diff(t, "for the history before the log has it", 0, len(s.tookOver))
	s.commit(clustertest.Give(s.raft.View(), "a", "web"))
	unrecorded("when the log has it")
	clustertest.Diff(t, "for how long b was silent", 300*time.Millisecond, s.tookOver[0].Gap)

	s.commit(clustertest.Give(s.raft.View(), "b", "web"))
	unrecorded("when b is chosen, and may come")
	s.clock.now = s.clock.now.Add(patience + 1)
	unrecorded("when b does not come", now())
	s.fence.Shut()
	unrecorded("when a has nothing any more")
}
