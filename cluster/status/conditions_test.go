package status

import (
	"net/netip"
	"testing"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/control/health"
	"vipd/cluster/core/link"
	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
)

// Only a pair that survives every single fault may be called healthy without a witness.
func TestPairWithoutAWitness(t *testing.T) {
	for name, tt := range map[string]struct {
		clusterAddress string
		fallsBack      bool // true of the second group; the first always does
		want           condition.Code
	}{
		"a cable and the fallback":         {"192.168.0.1:7000", true, condition.NoWitness},
		"one group without the fallback":   {"192.168.0.1:7000", false, condition.TwoVoters},
		"the cluster uses the same switch": {"10.0.0.1:7000", true, condition.TwoVoters},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "a")
			f.State = clustertest.ClusterOf(t, "a", "b")
			f.apply(clustertest.Groups(clustertest.Group("web", "10.0.0.100/24"), clustertest.Group("db", "10.0.0.101/24")))
			f.State.Groups["web"].OnQuorumLoss = state.QuorumLossVRRP
			if tt.fallsBack {
				f.State.Groups["db"].OnQuorumLoss = state.QuorumLossVRRP
			}
			f.State.Nodes["a"].Address = tt.clusterAddress
			f.report("a").Networks = map[string][]netip.Prefix{"eth0": {netip.MustParsePrefix("10.0.0.0/24")}}
			conditions := Conditions(f.input())
			for _, code := range []condition.Code{condition.NoWitness, condition.TwoVoters} {
				clustertest.Diff(t, string(code), code == tt.want, len(conditions.WithCode(code)) > 0)
			}
		})
	}
}

// A drill hides the failure that it rehearses, but not a real one that happens meanwhile.
func TestDrillHidesOnlyItsOwnFailure(t *testing.T) {
	f := newFixture(t, "b", "c", "d")
	f.State.Drill = &state.Drill{Process: clustertest.ProcessOf("a"), Groups: []string{"web"}}
	f.crash("a")
	f.crash("c")
	f.report("d").NoLease = true
	conditions := Take(f.input()).Conditions.Unfolded()
	clustertest.Diff(t, "in a drill", []string{"a"}, nodesWith(conditions, condition.Drill))
	clustertest.Diff(t, "failed", []string{"c"}, nodesWith(conditions, condition.NodeFailed))
	clustertest.Diff(t, "without a lease", []string{"d"}, nodesWith(conditions, condition.NodeWithoutLease))
}

// An election follows from the failure of the leader. One that does not end needs an alert of its own.
func TestLastingLackOfALeaderIsNotFolded(t *testing.T) {
	for name, tt := range map[string]struct {
		leader   string
		since    time.Duration
		isListed bool
	}{
		"the leader has just failed": {"b", time.Second, false},
		"the election does not end":  {"b", time.Minute, true},
		"another node was leading":   {"w", time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "a")
			f.State.RecordedLeader = tt.leader
			f.Local.Leader = ""
			f.FirstSeen = func(condition.Condition) time.Time { return f.Now.Add(-tt.since) }
			f.crash("b")
			clustertest.Diff(t, "listed by itself", tt.isListed, len(Take(f.input()).Conditions.WithCode(condition.NoLeader)) > 0)
		})
	}
}

// A host on which a group has failed may still be broken, so status must not promise a failover to it. The groups of a set move
// as one, so the failure of either counts for both.
func TestHostWhereASetFailedIsNoStandby(t *testing.T) {
	for name, tt := range map[string]struct {
		change   func(*health.Report)
		standbys int
	}{
		"nothing has failed":  {func(*health.Report) {}, 1},
		"web was unreachable": {func(r *health.Report) { r.Blackholed = map[string]health.Blackhole{"web": {Why: "no reply"}} }, 0},
		"its service failed": {
			func(r *health.Report) {
				r.ServiceFailures = map[string]health.ServiceFailure{"web": {Why: "no response"}}
			}, 0,
		},
		"its prepare script failed": {func(r *health.Report) { r.Untested = []string{"web"} }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "a")
			web, db := clustertest.Group("web", "10.0.0.100/24"), clustertest.Group("db", "10.0.0.101/24")
			web.Together, db.Together = "shop", "shop"
			f.apply(clustertest.Groups(web, db))
			f.apply(clustertest.Give(f.State, "a", "db"))
			f.report("a").Holds["db"] = 1
			tt.change(f.report("b"))
			status := Take(f.input())
			for _, g := range status.Groups {
				clustertest.Diff(t, "standbys of "+g.Name, tt.standbys, g.Standbys)
			}
			clustertest.Diff(t, "nodes that can fail", tt.standbys, status.FaultTolerance.Nodes)
		})
	}
}

// A dead frame link may be the fault of either end, so it takes the reports of both to blame the link.
func TestDeadFrameLink(t *testing.T) {
	for name, tt := range map[string]struct {
		fault func(*fixture)
		want  []string
	}{
		"both ports work":            {func(*fixture) {}, []string{"b"}},
		"the other end is isolated":  {func(f *fixture) { f.report("c").IsolatedOn = map[string]time.Duration{"eth0": time.Minute} }, nil},
		"the other end is not heard": {func(f *fixture) { f.blockUDP("c", "a") }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "a", "c")
			f.report("b").DeadLinks = []link.Status{{Peer: "c", Interface: "eth0", Remote: "02:00:00:00:00:03", IsDead: true}}
			tt.fault(f)
			clustertest.Diff(t, "nodes with a dead link", tt.want, nodesWith(Conditions(f.input()), condition.LinkDown))
		})
	}
}

func TestDifferingScript(t *testing.T) {
	f := newFixture(t, "a", "c")
	for node, digest := range map[string]string{"a": "1", "b": "2", "c": "1"} {
		f.report(node).ScriptDigests = map[string]string{"/promote": digest, "/check": "3"}
	}
	var details []string
	for _, problem := range Conditions(f.input()).WithCode(condition.ScriptDiffers) {
		details = append(details, problem.Detail)
	}
	clustertest.Diff(t, "details", []string{"/promote on a and c is not the same as on b"}, details)
}
