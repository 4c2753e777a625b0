package placement

import (
	"testing"

	"vipd/cluster/core/state"
)

func fallsBack(g *state.Group) { g.OnQuorumLoss = state.QuorumLossVRRP }

// Without a quorum, VRRP compares nothing but this number. It has to express every rule that placement would apply.
func TestPriorityWithoutQuorum(t *testing.T) {
	alone := func() *cluster { return newCluster(2).group("web", "n2", fallsBack) }
	inASet := func() *cluster {
		return newCluster(2).group("db", "n2", fallsBack, together("s", 120)).group("web", "n2", fallsBack, together("s", 110))
	}
	keptApart := func(dbHolder, webHolder string) *cluster {
		return newCluster(2).group("db", dbHolder, fallsBack, strict).group("web", webHolder, fallsBack, strict)
	}
	unchecked := func(h *NodeHealth) { h.Unknown = map[string]string{"web": "it has not run check x yet"} }
	drained, restarted := alone(), alone()
	drained.Nodes["n1"].Drained = true
	restarted.Nodes["n1"].Incarnation = ""

	for _, tt := range []struct {
		name    string
		in      *cluster
		db, web int // the priorities of n1
	}{
		{name: "a healthy node", in: alone(), web: 100},
		{name: "the log does not have the node as running", in: restarted, web: 100},
		{name: "a drained node", in: drained},
		{name: "a check fails", in: alone().withHealth("n1", failing)},
		{name: "a check has not run yet", in: alone().withHealth("n1", unchecked)},
		{name: "a weighted check fails", in: alone().withHealth("n1", adjusted(-20)), web: 80},
		{name: "a refusal makes the node the last resort", in: alone().withHealth("n1", refused), web: LastResort},
		{name: "no weight does that", in: alone().withHealth("n1", adjusted(-200)), web: LastResort + 1},

		{name: "a set has its lowest priority", in: inASet(), db: 110, web: 110},
		{name: "a check fails in a set", in: inASet().withHealth("n1", failing)},
		{name: "a check in a set has not run yet", in: inASet().withHealth("n1", unchecked)},
		{name: "a refusal in a set", in: inASet().withHealth("n1", refused), db: LastResort, web: LastResort},

		{name: "strictly apart, holding the first group", in: keptApart("n1", "n2"), db: 100},
		{name: "strictly apart, holding the second group", in: keptApart("n2", "n1"), web: 100},
		{name: "strictly apart, holding neither", in: keptApart("n2", ""), db: 100},
	} {
		want := map[string]int{"db": tt.db, "web": tt.web}
		for name, g := range tt.in.Groups {
			if got := PriorityWithoutQuorum(tt.in.State, tt.in.Nodes["n1"], tt.in.health["n1"], g); got != want[name] {
				t.Errorf("%s: the priority for %s is %d, want %d", tt.name, name, got, want[name])
			}
		}
	}
}
