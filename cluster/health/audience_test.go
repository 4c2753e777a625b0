package health

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	"vipd/vrrp"
)

// clusterOf returns a cluster of so many members, n0 and so on, of which the first five vote.
func clusterOf(t *testing.T, members int) *state.State {
	t.Helper()
	var names []string
	for i := range members {
		names = append(names, fmt.Sprintf("n%d", i))
	}
	view := *clustertest.ClusterOf(t, names...)
	view.Voters.Names = names[:5]
	return &view
}

// Those who decide hear of everything at once. All others hear what the voters sum up.
func TestWhoHearsNews(t *testing.T) {
	view := clusterOf(t, 40)
	clustertest.Diff(t, "of a learner", []string{"n0", "n1", "n2", "n3", "n4"}, audience(view, "n7", true, false, false, 0))
	clustertest.Diff(t, "of a voter", []string{"n0", "n2", "n3", "n4"}, audience(view, "n1", true, false, false, 0))
	clustertest.Diff(t, "number of members that hear a summary", 39, len(audience(view, "n1", true, true, false, 0)))
	clustertest.Diff(t, "when nothing is new", 0, len(audience(view, "n1", false, false, false, 0)))
}

// What a member sends and receives at rest does not grow with the members, beyond a few dozen. All hear of all in time.
func TestRepetitionsAreFew(t *testing.T) {
	for _, members := range []int{8, 40, 200} {
		view, heard := clusterOf(t, members), map[string]int{}
		for tick := range repeatEach(view, "n7", "n9") {
			to := audience(view, "n7", false, false, true, tick)
			if len(to) > 5+2*repetitionsPerTick {
				t.Errorf("%d members: a member reports to %d with one tick", members, len(to))
			}
			for _, name := range to {
				heard[name]++
			}
		}
		clustertest.Diff(t, fmt.Sprintf("members that heard of one of %d", members), members-1, len(heard))
	}
}

// Each command is applied by all nodes. If that were news, all would tell all others.
func TestFollowingTheLogIsNoNews(t *testing.T) {
	before := Report{Applied: 7, Interfaces: map[string]string{"eth0": ""}}
	after := before
	after.Applied = 8
	clustertest.Diff(t, "says the same", true, after.saysTheSame(before, 5))
	clustertest.Diff(t, "says the same, having caught up with the voters", false, after.saysTheSame(before, 8))
	after.Interfaces = map[string]string{"eth0": "it is down"}
	clustertest.Diff(t, "says the same with a dead link", false, after.saysTheSame(before, 5))
}

// Members that do not report to each other hear of a voter that all guard new addresses, and that all groups are where they belong.
func TestVotersSumUp(t *testing.T) {
	view := clusterOf(t, 7)
	view.SpecIndex, view.LastGeneration = 9, 4
	view.Assignments = map[string]*state.Assignment{"web": {Group: "web", Holder: "n6", Generation: 4}}
	voter, learner := reportsAt("n0", view), reportsAt("n5", view)
	sumUp := func() (own Report) {
		own.Guarded = 9
		voter.summarize(view, &own)
		hear(t, learner, "n0", own)
		return own
	}
	for _, name := range []string{"n1", "n2", "n3", "n4", "n5"} {
		hear(t, voter, name, Report{Guarded: 9})
	}
	sumUp()
	clustertest.Diff(t, "guarded by all but one", false, learner.GuardedByAll(view, 9))
	clustertest.Diff(t, "placed, with a holder that has nothing", uint64(0), learner.Placed(view))
	hear(t, voter, "n6", Report{Guarded: 9, Holds: map[string]uint64{"web": 4}})
	sumUp()
	clustertest.Diff(t, "guarded by all", true, learner.GuardedByAll(view, 9))
	clustertest.Diff(t, "placed", uint64(4), learner.Placed(view))
}

func reportsAt(node string, view *state.State) *Reports {
	b, _ := baseOf(node, view)
	return b.Reports
}

var heard uint64

func hear(t *testing.T, r *Reports, from string, a Report) {
	t.Helper()
	a.Disk.Incarnation = "r-" + from
	body, err := json.Marshal(a)
	clustertest.Check(t, err)
	heard++
	r.Receive(promise.ReportMessage{Node: from, Incarnation: a.Disk.Incarnation, Seq: heard, Body: body})
}

func TestHeadlines(t *testing.T) {
	router := func(s vrrp.State, sent uint64) Report {
		return Report{Routers: map[string]RouterStatus{"web": {State: s.String(), Sent: sent}}}
	}
	same := func(a, b Report) bool { return reflect.DeepEqual(a.headlines(), b.headlines()) }
	clustertest.Diff(t, "a master goes on", true, same(router(vrrp.Master, 1), router(vrrp.Master, 2)))
	clustertest.Diff(t, "a master yields", false, same(router(vrrp.Master, 1), router(vrrp.Backup, 1)))
	clustertest.Diff(t, "the daemon stops", false, same(Report{}, Report{Stopping: true}))
	clustertest.Diff(t, "a node is unfit", true, same(Report{}, Report{Unfit: "it has no lease"}))
}
