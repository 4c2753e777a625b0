package main

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
)

var longAgo = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// three is a cluster of three nodes with a group that no node can hold.
func three(since time.Time) api.Status {
	profile := state.LAN
	return api.Status{
		Node: "n1", Version: "v1.2.3", Cluster: "c1", Leader: "n2", Quorum: true, Profile: &profile,
		Commands: &api.Commands{Version: 4, MaxCommandVersion: 6, Behind: []string{"node-three"}},
		Warnings: []string{"two voters: the loss of either stops the cluster"},
		Nodes: []api.NodeStatus{
			{Name: "n1", State: "alive", Role: "voter", Address: "10.0.0.1:7947", Version: "v1.2.3", MaxCommandVersion: 6, Groups: []string{"a", "b", "c", "d", "e"}},
			{Name: "n2", State: "alive", Role: "voter", Leader: true, Address: "10.0.0.2:7947", Drained: true, Labels: map[string]string{"site": "north", "rack": "a"}, Groups: []string{"web"}},
			{Name: "node-three", State: "failed", Role: "learner", Address: "10.0.0.3:7947", Unfit: "it reads its state back"},
		},
		Groups: []api.GroupStatus{
			{Name: "a", Holder: "n1", Next: []string{}, Since: since, Pinned: true, Preferred: "n2", Reason: "moved by an operator", Addresses: []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.5"}, OtherNodes: 2},
			{Name: "mail", Next: []string{}, Since: since, Reason: "no node is eligible", Addresses: []string{"2001:db8::1"}, Nodes: []api.Candidate{
				{Node: "n1", Why: "its interface eth1 has no carrier"},
				{Node: "n2", Why: "drained"},
				{Node: "node-three", Eligible: true, Priority: 100},
			}},
			{Name: "web", Holder: "n2", Next: []string{"n1", "node-three"}, Since: since, Waiting: "n1", Reason: "highest priority (150)", Addresses: []string{"192.0.2.10"}, OtherNodes: 2},
		},
		Fence: &api.FenceCounters{Enforced: true, Open: true, Dropped: map[string]uint64{"ipv4 out": 7, "arp": 2, "nd": 0}},
	}
}

func TestStatus(t *testing.T) {
	lost := three(longAgo)
	lost.Quorum, lost.Leader, lost.Warnings, lost.Groups = false, "", nil, nil
	lost.Fence = &api.FenceCounters{Enforced: true}
	lost.Waiting = []api.Waiting{{For: "the address 10.0.0.1 (listen): no interface has it", Since: longAgo}}
	unfenced := three(time.Now().Add(-50*time.Hour - time.Minute))
	unfenced.Fence = &api.FenceCounters{}
	unfenced.Warnings = []string{"this node runs with `fence: none`: if its daemon hangs, two nodes may answer for one address"}
	recent := time.Now().Add(-5*time.Minute - 30*time.Second)
	stuck := three(recent)
	stuck.Fence.Open = false
	started := api.Status{Node: "n1", Cluster: "c1", Quorum: true, CatchingUp: true, Fence: &api.FenceCounters{Enforced: true, Open: true}}
	off := three(longAgo)
	off.Nodes, off.Groups, off.Commands, off.Warnings = off.Nodes[2:], nil, nil, nil
	off.Nodes[0].State, off.Nodes[0].Unfit = "off", "it stopped serving"
	alone := three(recent)
	alone.Quorum, alone.Leader, alone.Warnings, alone.Groups, alone.Fence.Open = false, "", nil, alone.Groups[2:], false
	alone.Nodes[1].State = "unreachable"
	shared := three(longAgo)
	shared.Groups = []api.GroupStatus{{
		Name: "shared", Holder: "n2", Next: []string{"n1"}, OtherNodes: 2, Since: longAgo, Reason: "new group", Addresses: []string{"192.0.2.20"}, VRRP: &api.VRRPStatus{
			RouterID: 51, Version: 2, Interface: "eth0", State: "BACKUP", Since: longAgo, Priority: 100, Master: "192.0.2.7",
			Sent: 3, Unsent: 1, Received: 7, Dropped: map[string]uint64{"bad ttl": 2, "auth mismatch": 1},
		},
	}, {
		Name: "unheld", Next: []string{}, Since: longAgo, Addresses: []string{"192.0.2.21"}, VRRP: &api.VRRPStatus{RouterID: 52, Version: 3, Interface: "eth0", Priority: 100},
	}}
	unreached := three(recent)
	unreached.Commands, unreached.Warnings, unreached.Groups = nil, nil, unreached.Groups[2:]
	unreached.Groups[0].Waiting = ""
	unreached.Groups[0].Nodes = []api.Candidate{{Node: "n2", Eligible: true, Damped: "n1 got no answer for 192.0.2.10 there"}, {Node: "n1", Eligible: true}}
	unreached.Groups[0].Unanswered = &api.Unanswered{Address: "192.0.2.10", Interface: "eth0", Silent: []string{"n1"}, Since: longAgo, What: api.SilenceDropped}
	for _, tt := range []struct {
		name, args string
		status     api.Status
	}{
		{name: "status of a group that clients do not reach", args: "status", status: unreached},
		{name: "status", args: "status", status: three(recent)},
		{name: "status wide", args: "status --wide", status: three(longAgo)},
		{name: "status with VRRP", args: "status --wide", status: shared},
		{name: "status with VRRP in JSON", args: "status -o json", status: shared},
		{name: "status in JSON", args: "status -o json", status: three(longAgo)},
		{name: "status in YAML", args: "status -o yaml", status: three(longAgo)},
		{name: "status without quorum", args: "status", status: lost},
		{name: "status without quorum of what was held", args: "status", status: alone},
		{name: "status without fence", args: "status", status: unfenced},
		{name: "status with a shut fence", args: "status", status: stuck},
		{name: "status right after a start", args: "status", status: started},
		{name: "status of a node that is off", args: "status", status: off},
		{name: "status of a host that waits for others", args: "status", status: api.Status{Node: "n1", Waiting: []api.Waiting{{For: "192.0.2.2 (no answer at TCP port 7947)"}}}},
		{name: "status in no cluster", args: "status", status: api.Status{Node: "n1", Warnings: []string{"fence: none"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := daemon{status: tt.status}
			t.Setenv("VIPD_SOCKET", serve(t, &d))
			args := strings.Fields(tt.args)
			golden(t, tt.name, transcript(args, vipctl(t.Context(), "", args...), &d))
		})
	}
}

func TestAgo(t *testing.T) {
	now := longAgo
	for _, tt := range []struct {
		passed time.Duration
		want   string
	}{
		{-time.Minute, "0s"}, // another host's clock is ahead
		{59 * time.Second, "59s"},
		{time.Minute, "1m"},
		{time.Hour - time.Second, "59m"},
		{time.Hour, "1h0m"},
		{47*time.Hour + 59*time.Minute, "47h59m"},
		{48 * time.Hour, "2d"},
	} {
		if got := ago(now.Add(-tt.passed), now); got != tt.want {
			t.Errorf("ago(%v) = %q, want %q", tt.passed, got, tt.want)
		}
	}
	if got := ago(time.Time{}, now); got != "-" {
		t.Errorf("ago(never) = %q, want -", got)
	}
}

// Colours must not change the columns.
func TestPaint(t *testing.T) {
	view := statusView{Status: three(longAgo), now: longAgo.Add(time.Minute)}
	plain := view.String()
	view.paint = true
	painted := view.String()
	if !strings.Contains(painted, "\x1b[31mmail  NOBODY") {
		t.Errorf("a group that nobody holds is not red:\n%q", painted)
	}
	for _, code := range []string{"\x1b[31m", "\x1b[33m", "\x1b[1m", "\x1b[0m"} {
		painted = strings.ReplaceAll(painted, code, "")
	}
	if painted != plain {
		t.Errorf("colours change the text:\n%s\nwithout:\n%s", painted, plain)
	}
}
