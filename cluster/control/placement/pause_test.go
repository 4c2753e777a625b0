package placement

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

func (c *cluster) paused() *cluster {
	c.Paused = &state.Pause{}
	return c
}

// last records that an unassigned group lost its holder.
func (c *cluster) last(group, node string) *cluster {
	c.Assignments[group].Last = node
	c.Assignments[group].Reason = state.Reason{Cause: state.NodeFailed, Node: node}
	return c
}

func TestPaused(t *testing.T) {
	drained := newCluster(2).paused().group("web", "n1")
	drained.Nodes["n1"].Drained = true
	leaving := newCluster(2).paused().group("web", "n1")
	leaving.Nodes["n1"].Leaving = true
	suspectSuccessor := newCluster(3).paused().group("web", "n1").next("web", "n2", "n3").withHealth("n2", suspect)
	suspectSuccessor.Nodes["n1"].Leaving = true
	onlySuccessorIsSuspect := newCluster(2).paused().group("web", "n1").next("web", "n2").withHealth("n2", suspect)
	onlySuccessorIsSuspect.Nodes["n1"].Leaving = true
	lastHolderIsDrained := newCluster(2).paused().group("web", "").last("web", "n1")
	lastHolderIsDrained.Nodes["n1"].Drained = true
	lastHolderIsDrained.Assignments["web"].Reason = state.Reason{Cause: state.NodeDrained, Node: "n1", Detail: "it is drained"}
	failedHolderIsDrained := newCluster(2).paused().group("web", "").last("web", "n1")
	failedHolderIsDrained.Nodes["n1"].Incarnation = ""
	failedHolderIsDrained.Nodes["n1"].Drained = true
	witness := newCluster(2).paused().group("web", "n1")
	witness.Nodes["n1"].Wanted = state.Witness
	for _, tt := range []struct {
		name string
		in   *cluster
		want string
	}{
		{"a better node does not preempt", newCluster(2).paused().group("web", "n1", priorities(90, 110)), ""},
		{"a holder with a failing check keeps the group",
			newCluster(2).paused().group("web", "n1").withHealth("n1", failing), ""},
		{"a stopping holder releases the group",
			newCluster(2).paused().group("web", "n1").withHealth("n1", stopping),
			"web> n1 is stopping, while moves are paused"},
		{"a stale report releases nothing",
			newCluster(2).paused().group("web", "n1").withHealth("n1", stopping).withHealth("n1", unreported), ""},
		{"there is no failover", newCluster(2).paused().group("web", "").last("web", "n3"), ""},
		{"the previous holder gets the group back",
			newCluster(2).paused().group("web", "", priorities(90, 110)).last("web", "n1"),
			"web>n1 n1 is back, while moves are paused"},
		{"the previous holder must be eligible",
			newCluster(2).paused().group("web", "").last("web", "n1").withHealth("n1", stopping), ""},
		{"new groups are placed",
			newCluster(2).paused().group("web", "", priorities(90, 110)), "web>n2 the group is new"},
		{"a new group joins its set",
			newCluster(2).paused().group("a", "n1", together("s")).group("b", "", together("s")),
			"b>n1 n1 holds the rest of the `together` set"},
		{"a new group stays unassigned if the set's holder is excluded",
			newCluster(2).paused().group("a", "n1", together("s")).group("b", "", together("s"), onlyOn("n2")), ""},
		{"a drained node gives up its groups", drained, "web>n2 n1 is drained"},
		{"a leaving node gives up its groups", leaving, "web>n2 n1 is leaving the cluster"},
		{"a suspect successor is not awaited", suspectSuccessor, "web>n3 n1 is leaving the cluster"},
		{"a suspect successor is awaited if no other node is eligible", onlySuccessorIsSuspect, ""},
		{"a drain that found no successor is completed later", lastHolderIsDrained, "web>n2 n1 is drained"},
		{"a drain moves the groups of a failed holder", failedHolderIsDrained, "web>n2 n1 stopped responding"},
		{"a new witness gives up its groups", witness, "web>n2 n1 is a witness"},
		{"a partly unassigned set stays as it is",
			newCluster(2).paused().group("a", "n1", together("s")).group("b", "", together("s")).last("b", "n3"), ""},
		{"balance is suspended",
			newCluster(2).paused().group("a", "n1", balanced).group("b", "n1", balanced).group("c", "n1", balanced), ""},
		{"apart is suspended", newCluster(2).paused().group("a", "n1", apart()).group("b", "n1", apart()), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, show(Decide(tt.in.State, tt.in.health, 0, nil))); diff != "" {
				t.Errorf("decisions (-want +got):\n%s", diff)
			}
		})
	}
}

// During a pause, a group moves between nodes only if its holder is drained.
func TestPausedMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		c.Paused = &state.Pause{}
		for _, d := range decisions(Decide(c.State, c.health, 0, nil)) {
			holder, drained := c.Assignments[d.Group].Holder, false
			for _, g := range setOf(c.State, c.Groups[d.Group]) {
				n := c.Nodes[c.Assignments[g.Name].Holder]
				drained = drained || n != nil && n.Drained
			}
			if holder != "" && d.To != "" && !drained {
				t.Fatalf("%s goes from %s to %s: %s", d.Group, holder, d.To, d.Reason)
			}
		}
	})
}
