package main

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

var longAgo = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// healthyPair returns the snapshot of two hosts and a witness that serve one group.
func healthyPair(since time.Time) api.Status {
	profile := state.LAN
	return api.Status{
		Node: "n1", Version: "v1.2.3", Cluster: "c1", Leader: "n2", Quorum: true, Profile: &profile,
		Health:         api.OK,
		Summary:        "web is served by n1. One node can fail without an outage.",
		FaultTolerance: &api.FaultTolerance{Nodes: 1, SpareVoters: 1},
		Commands:       &api.Commands{Version: 4, MaxCommandVersion: 6},
		Nodes: []api.NodeStatus{
			{
				Name: "n1", State: api.Alive, Role: "voter", Address: "10.0.0.1:7957", Version: "v1.2.3",
				Groups: []string{"web"},
			},
			{Name: "n2", State: api.Alive, Role: "voter", Address: "10.0.0.2:7957", Version: "v1.2.3", Leader: true},
			{Name: "nas", State: api.Alive, Role: "witness", Address: "10.0.0.3:7957", RoundTrip: time.Millisecond},
		},
		Groups: []api.GroupStatus{{
			Name: "web", State: api.GroupServing, Holder: "n1", Assigned: "n1", Next: []string{"n2"}, Standbys: 1,
			Since: since, Reason: "highest priority (150)", Addresses: []string{"192.0.2.10/24"},
		}},
		Fence: &api.FenceCounters{Enforced: true, Open: true, Dropped: map[string]uint64{"ipv4_out": 7, "arp_out": 0}},
	}
}

// troubledCluster returns a snapshot with conditions of every severity, and with more of one code than are shown.
func troubledCluster(since time.Time) api.Status {
	s := healthyPair(since)
	s.Health = api.Critical
	s.Summary = "No node is serving mail. The other 3 groups are served. nas has failed."
	s.FaultTolerance = &api.FaultTolerance{}
	s.Nodes[0].Groups = []string{"site2", "site10", "web", "www"}
	s.Nodes[2].State = api.Failed
	s.Groups = append(s.Groups,
		api.GroupStatus{
			Name: "mail", State: api.GroupDown, Since: since, Reason: "no node is eligible",
			Addresses: []string{"2001:db8::1/64"},
		},
		api.GroupStatus{
			Name: "site10", State: api.GroupServing, Holder: "n1", Assigned: "n1", Since: since,
			Pinned: true, Preferred: "n2", Reason: "an operator moved it",
			Addresses: []string{"192.0.2.1/24", "192.0.2.2/24", "192.0.2.3/24", "192.0.2.4/24"},
		},
		api.GroupStatus{
			Name: "site2", State: api.GroupUnverified, Holder: "n1", Assigned: "n2", Since: since,
			Nodes: []api.Candidate{{Node: "n2", Priority: 80, Adjusted: "check nginx fails: -20"}},
		})
	s.Conditions = condition.List{
		condition.OfGroup(condition.GroupDown, "mail", "", "n1 and n2: eth1 has no carrier"),
		condition.OfNode(condition.NodeFailed, "nas", ""),
		condition.OfGroup(condition.GroupNotProbed, "site2", "n1", ""),
	}
	for _, node := range []string{"a", "b", "c", "d", "e"} {
		s.Conditions = append(s.Conditions, condition.OfNode(condition.DiskSlow, node, ""))
	}
	for i := range s.Conditions {
		s.Conditions[i].Since = since
	}
	s.Conditions.Sort()
	return s
}

func TestStatus(t *testing.T) {
	recent := time.Now().Add(-5*time.Minute - 30*time.Second)

	withoutQuorum := healthyPair(recent)
	withoutQuorum.Health = api.Critical
	withoutQuorum.Summary = "n1 has no quorum."
	withoutQuorum.Conditions = condition.List{condition.OfNode(condition.NoQuorum, "n1", "").StartedAt(recent)}
	withoutQuorum.Groups[0].State = api.GroupUnknown
	withoutQuorum.Groups[0].Holder = ""
	withoutQuorum.Groups[0].Next = nil

	withVRRP := healthyPair(longAgo)
	withVRRP.Health = api.Warning
	withVRRP.Groups[0].State = api.GroupBackup
	withVRRP.Groups[0].VRRP = &api.VRRPStatus{
		RouterID: 51, Version: 2, Interface: "eth0", State: "BACKUP", Since: longAgo, Priority: 100, Master: "192.0.2.7",
		Sent: 3, Unsent: 1, Received: 7, Dropped: map[string]uint64{"bad ttl": 2, "auth mismatch": 1},
	}

	notInCluster := api.Status{
		Node: "n1", Health: api.Unknown, Summary: "n1 is not a member of a cluster yet.",
		Conditions: condition.List{condition.OfNode(condition.NotInCluster, "n1", "").StartedAt(recent)},
	}
	for _, tt := range []struct {
		name, args string
		status     api.Status
	}{
		{"status", "status", healthyPair(recent)},
		{"status with problems", "status", troubledCluster(recent)},
		{"status wide", "status --wide", troubledCluster(longAgo)},
		{"status with VRRP", "status --wide", withVRRP},
		{"status in JSON", "status -o json", troubledCluster(longAgo)},
		{"status in YAML", "status -o yaml", withVRRP},
		{"status without quorum", "status", withoutQuorum},
		{"status in no cluster", "status", notInCluster},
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

func TestColoursDoNotChangeTheColumns(t *testing.T) {
	view := statusView{Status: troubledCluster(longAgo), now: longAgo.Add(time.Minute)}
	plain := view.String()
	view.paint = true
	painted := view.String()
	if !strings.Contains(painted, "\x1b[31mmail") {
		t.Errorf("a group that is down is not red:\n%q", painted)
	}
	for _, code := range []string{"\x1b[31m", "\x1b[33m", "\x1b[1m", "\x1b[0m"} {
		painted = strings.ReplaceAll(painted, code, "")
	}
	if painted != plain {
		t.Errorf("colours change the text:\n%s\nwithout:\n%s", painted, plain)
	}
}

func TestNewVipctlNoticesAnOldDaemon(t *testing.T) {
	status := api.Status{Node: "n1", Version: "1.0.0"}
	for installed, want := range map[string]int{"1.0.0": 0, "dev": 0, "1.1.0": 1} {
		if got := withRestartPending(status, installed); len(got) != want {
			t.Errorf("with vipctl %s, the conditions are %v", installed, got)
		}
	}
}
