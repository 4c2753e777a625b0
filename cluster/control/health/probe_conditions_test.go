package health

import (
	"testing"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
)

// A prober needs several failures in a row, so the earliest may date from a time at which the holder was not serving.
func TestFailedProbesCountOnlyAfterTheyAreRepeated(t *testing.T) {
	cluster := Cluster{Self: "a", State: clustertest.ClusterOf(t, "a", "b")}
	var c probeConditions
	pass := func(own Report) {
		cluster.Now = cluster.Now.Add(loop.Tick)
		c.update(cluster, own, []string{"web"}, map[string]Report{"b": {}})
	}
	for _, first := range []Report{{}, {NoLease: true}, {QuorumLostFor: time.Second}} {
		pass(first)
		for range ProbeFailureThreshold + 1 {
			clustertest.Diff(t, "failures count early", false, c.wasRetested("web", "b", cluster.Now))
			pass(Report{})
		}
		clustertest.Diff(t, "failures count", true, c.wasRetested("web", "b", cluster.Now))
	}
}
