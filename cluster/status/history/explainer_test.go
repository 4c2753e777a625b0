package history

import (
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/explain"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
)

// A node that was replaced explains why once it has a quorum again.
func TestExplanation(t *testing.T) {
	cluster := parttest.Store(clustertest.ClusterOf(t, "a", "b")).Cluster()
	stalled := state.Reason{Cause: state.DaemonStalled, Node: "a"}
	clustertest.Diff(t, "without a quorum", state.Reason{}, explanation(cluster, explain.QuorumLoss{Why: stalled, Since: 1}))
	ended := explain.QuorumLoss{Why: stalled, Since: 1, Until: cluster.Now}
	clustertest.Diff(t, "with a quorum again", stalled, explanation(cluster, ended))
	clustertest.Diff(t, "without a loss of quorum", state.NodeUnhealthy, explanation(cluster, explain.QuorumLoss{}).Cause)
}
