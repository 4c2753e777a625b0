package doctor

import (
	"testing"

	"vipd/cluster/api"
	"vipd/cluster/condition"
)

// A node that rehearses its failure sends no datagrams on purpose, so no firewall is to blame.
func TestDrillExplainsASilentPeer(t *testing.T) {
	h := Host{Status: &api.Status{
		Node: "a",
		Nodes: []api.NodeStatus{
			{Name: "b", Address: "10.0.0.2:7957", State: api.Failed},
			{Name: "c", Address: "10.0.0.3:7957", State: api.Failed},
		},
		Conditions: condition.List{condition.OfNode(condition.Drill, "c", "")},
	}}
	peers := h.others()
	if len(peers) != 2 || !peers[0].isSilent || peers[1].isSilent {
		t.Errorf("peers = %+v, want b to be silent and c to be excused", peers)
	}
}
