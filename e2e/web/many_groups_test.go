package web

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// The metrics travel from the daemon to the listener's process in one message, whose size is limited. A scrape must
// still be complete in a large cluster.
func TestScrapeOfManyGroups(t *testing.T) {
	s := scenario(t, "")
	node := s.Nodes[0]
	groups := make([]state.Group, 250)
	for i := range groups {
		groups[i] = harness.Group(fmt.Sprint("web", i), fmt.Sprintf("10.9.1.%d", i+1))
	}
	// The addresses are outside the interface's subnet, which apply accepts only with Force.
	_, err := api.Call(s.Wait(), node.Client, api.ApplyRequest{Groups: groups, Force: true})
	s.Must(err)
	s.Must(s.AwaitHealthy(s.Wait()))

	response, err := visitor(node).Get("http://localhost/metrics")
	s.Must(err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	s.Must(err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("scrape failed with %s: %s", response.Status, metrics)
	}
	for _, group := range groups {
		if label := fmt.Sprintf("group=%q", group.Name); !strings.Contains(string(metrics), label) {
			t.Errorf("no metric has the label %s", label)
		}
	}
}
