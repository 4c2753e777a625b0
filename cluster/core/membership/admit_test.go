package membership

import (
	"errors"
	"strings"
	"testing"

	"vipd/cluster/core/state"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/e2e/need"
)

// A node cannot join with a virtual IP as its own address.
func TestVirtualAddressIsRefused(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a"),
		clustertest.Groups(clustertest.Group("web", "10.0.0.50/24")))
	clustertest.Check(t,
		checkNotVirtual(view, state.Node{Name: "b", Gossip: "10.0.0.12:7956", Address: "10.0.0.12:7957"}))
	err := checkNotVirtual(view, state.Node{Name: "b", Gossip: "10.0.0.50:7956", Address: "10.0.0.50:7957"})
	if err == nil {
		t.Error("checkNotVirtual accepted a group's address")
	}
}

// A host that replaces a dead one under another name is told to remove that one first.
func TestAddressOfAMemberIsRefused(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b")
	taken := view.Nodes["a"].Address
	clustertest.Check(t, checkAddressFree(view, state.Node{Name: "b", Address: taken}))
	err := checkAddressFree(view, state.Node{Name: "c", Address: taken})
	if err == nil || !strings.Contains(err.Error(), "`vipctl remove a`") {
		t.Errorf("got %v, want the advice to remove a", err)
	}
}

// Only a member itself can change its address, and only after its previous process has ended. Until then the request
// could come from a copy of its data directory, whether or not that copy's state lists the member.
func TestAddressChange(t *testing.T) {
	need.Time(t)
	raft := clustertest.RaftOfOne(t)
	proposer := parttest.ProposerOf("a", raft)
	a := &Admitter{Proposer: proposer, Progress: proposer.Progress}
	move := func(name, dataDirID string, member bool) error {
		_, err := a.Admit(t.Context(), AdmissionRequest{
			Node:              state.Node{Name: name, DataDirID: dataDirID, Address: "new:2"},
			MaxCommandVersion: state.CommandVersion, Member: member,
		})
		return err
	}
	me := raft.View().Nodes["a"]
	for what, err := range map[string]error{
		"update while the member runs": move("a", me.DataDirID, true),
		"join while the member runs":   move("a", me.DataDirID, false),
		"another data directory":       move("a", "other", true),
		"not a member":                 move("b", "i-b", true),
	} {
		if err == nil {
			t.Errorf("%s: the request was accepted", what)
		}
	}
	clustertest.Diff(t, "address", me.Address, raft.View().Nodes["a"].Address)
	result, err := raft.Propose(t.Context(), state.Command{
		Ended: &state.Ended{Processes: []state.Process{clustertest.ProcessOf("a")}},
	})
	clustertest.Check(t, errors.Join(err, result.Err))
	clustertest.Check(t, move("a", me.DataDirID, true))
	clustertest.Diff(t, "address", "new:2", raft.View().Nodes["a"].Address)
}
