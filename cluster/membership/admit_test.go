package membership

import (
	"errors"
	"testing"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/leader"
	"vipd/cluster/state"
)

// Nor does a node become a member at an address that may be on any other.
func TestRefuseVirtual(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"), clustertest.Groups(clustertest.Group("web", "10.0.0.50/24")))
	clustertest.Check(t, checkNotVirtual(view, state.Node{Name: "b", Gossip: "10.0.0.12:7946", Address: "10.0.0.12:7947"}))
	if err := checkNotVirtual(view, state.Node{Name: "b", Gossip: "10.0.0.50:7946", Address: "10.0.0.50:7947"}); err == nil {
		t.Error("a node joins at a group's address")
	}
}

// A member can have its new address recorded. A stranger cannot do that for it, and neither can a copy of its data while the
// member is alive, whether or not the copy's state has the member.
func TestWhoMayMove(t *testing.T) {
	raft := clustertest.RaftOfOne(t)
	reports := parttest.Reports(raft.View())
	a := &Admitter{Proposer: &leader.Proposer{Node: "a", Raft: raft, Reports: reports}, Reports: reports}
	ask := func(name, instance string, member bool) error {
		_, err := a.Admit(t.Context(), AdmissionRequest{Node: state.Node{Name: name, DataDirID: instance, Address: "new:2"}, MaxCommandVersion: state.CommandVersion, Member: member})
		return err
	}
	me := raft.View().Nodes["a"]
	for what, err := range map[string]error{
		"it is alive":                        ask("a", me.DataDirID, true),
		"it is alive, and the copy knows it": ask("a", me.DataDirID, false),
		"another instance":                   ask("a", "other", true),
		"no member":                          ask("b", "i-b", true),
	} {
		if err == nil {
			t.Errorf("%s, and it moved", what)
		}
	}
	clustertest.Diff(t, "address", me.Address, raft.View().Nodes["a"].Address)
	result, err := raft.Propose(t.Context(), state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("a")}}})
	clustertest.Check(t, errors.Join(err, result.Err))
	clustertest.Check(t, ask("a", me.DataDirID, true))
	clustertest.Diff(t, "address", "new:2", raft.View().Nodes["a"].Address)
}
