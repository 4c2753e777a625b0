package main

import (
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

func TestStatusWaitNamesWhatIsNotReady(t *testing.T) {
	for want, change := range map[string]func(*api.Status){
		"": func(*api.Status) {},
		"n1 (n1 has no quorum.)": func(s *api.Status) {
			s.FaultTolerance = nil
			s.Summary = "n1 has no quorum."
		},
		"n1 (it needs cluster 1f to admit this node)": func(s *api.Status) {
			s.Conditions = condition.List{condition.OfNode(condition.StartupBlocked, "n1", "it needs cluster 1f to admit this node")}
		},
		"node n2 (it has not run check nginx yet)": func(s *api.Status) {
			s.Groups[0].Nodes = []api.Candidate{{Node: "n2", Why: "it has not run check nginx yet", Pending: true}}
		},
		"a learner to become a voter (2 of 3 voters)": func(s *api.Status) { s.Nodes[1].Role = "learner" },

		"node n2, whose state is stopped": func(s *api.Status) { s.Nodes[1].State = api.Stopped },
		"group web, whose state is down":  func(s *api.Status) { s.Groups[0].State = api.GroupDown },
		"group web, which is moving":      func(s *api.Status) { s.Groups[0].Assigned = "n2" },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			d := daemon{status: healthyPair(longAgo), voters: []string{"n1", "n3"}}
			change(&d.status)
			got := vipctl(t.Context(), "", "status", "--wait", "--timeout", timeout, "--socket", serve(t, &d))
			if want != "" {
				want = "vipctl: timed out after " + timeout + " (--timeout) while waiting for " + want + "\n"
			}
			if got.stderr.String() != want || (got.code == exitDone) != (want == "") {
				t.Errorf("exit %d, stderr:\n%swant:\n%s", got.code, &got.stderr, want)
			}
		})
	}
}
