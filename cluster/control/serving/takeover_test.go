package serving

import (
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

func TestEachTakeoverIsRecordedOnceWithItsDowntime(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24", "10.0.0.2/24"))
	s.assign("web", "b")
	s.assign("web", "a")
	s.step()
	s.clock.advance(5 * time.Millisecond)
	s.grant("10.0.0.1")
	s.step()
	clustertest.Diff(t, "with a part of the group", 0, len(s.takeovers))
	s.clock.advance(5 * time.Millisecond)
	s.grant("10.0.0.2")
	s.step()
	s.step()
	want := []Takeover{{Group: "web", Generation: s.generation("web"), At: s.clock.now, Gap: 10 * time.Millisecond}}
	clustertest.Diff(t, "with the whole group", want, s.takeovers)

	// The node serves the group throughout, so there is no downtime.
	s.assign("web", "b")
	s.assign("web", "a")
	s.step()
	want = append(want, Takeover{Group: "web", Generation: s.generation("web"), At: s.clock.now, Continues: true})
	clustertest.Diff(t, "after a new assignment", want, s.takeovers)
}

func TestNewGroupHasNoDowntime(t *testing.T) {
	s := newScene(t)
	s.specify(clustertest.Group("web", "10.0.0.1/24"))
	s.assign("web", "a")
	s.step()
	s.clock.advance(5 * time.Millisecond)
	s.grant("10.0.0.1")
	s.step()
	clustertest.Diff(t, "takeovers", []Takeover{{Group: "web", Generation: s.generation("web"), At: s.clock.now}},
		s.takeovers)
}

// expectUnrecorded runs a step, and checks whether the node wants its takeover of web from b in the log.
func (s *scene) expectUnrecorded(when string, unrecorded bool) {
	s.t.Helper()
	s.step()
	var want []state.Move
	if unrecorded {
		want = append(want, state.Move{
			Groups: []state.Expected{{Group: "web", Generation: s.generation("web")}},
			To:     "a",
			Reason: state.Reason{Cause: state.NodeFailed, Node: "b"},
			Fault:  true,
		})
	}
	var got []state.Move
	if cmd := s.reconciler.Unrecorded(s.raft.View()); cmd != nil {
		got = cmd.Assign.Moves
	}
	clustertest.Diff(s.t, "moves "+when, want, got)
}

func TestSuccessorWritesItsTakeoverToTheLog(t *testing.T) {
	s := sceneOfSuccessor(t, "10.0.0.1/24")
	s.expectUnrecorded("while b holds the group", false)
	s.grant("10.0.0.1")
	s.expectUnrecorded("after the takeover", true)
	clustertest.Diff(t, "history before the log", 0, len(s.takeovers))
	s.assign("web", "a")
	s.expectUnrecorded("once the log has it", false)
	clustertest.Diff(t, "downtime", peerDowntime, s.takeovers[0].Gap)

	s.assign("web", "b")
	s.expectUnrecorded("while b may still claim the group", false)
	s.clock.advance(successorTimeout + 1)
	s.expectUnrecorded("when b has not claimed it", true)
	s.gate.Shut()
	s.expectUnrecorded("without a lease", false)
}

// A prepare script may wait for the fencing token, so the takeover has to reach the log while the script runs.
func TestTakeoverIsWrittenDuringPrepare(t *testing.T) {
	s := newScene(t)
	g := clustertest.Group("web", "10.0.0.1/24")
	g.Prepare = &state.Hook{Path: "/prepare"}
	s.specify(g)
	s.assign("web", "b")
	s.grant("10.0.0.1")
	s.expectUnrecorded("during prepare", true)
	s.assign("web", "a")
	s.step()
	clustertest.Diff(t, "history during prepare", 0, len(s.takeovers))
	s.clock.advance(time.Second)
	s.endScript(nil)
	s.step()
	clustertest.Diff(t, "downtime", peerDowntime+time.Second, s.takeovers[0].Gap)
}
