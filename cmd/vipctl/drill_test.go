package main

import (
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/placement"
)

func passedDrill() api.DrillResult {
	return api.DrillResult{
		Passed: true,
		Plan: api.DrillPlan{
			Node:          "n1",
			Duration:      3 * time.Second,
			Timeout:       time.Minute,
			Downtime:      145 * time.Millisecond,
			CrashDowntime: 1020 * time.Millisecond,
			Groups: []api.PlannedFailover{
				{Name: "db", Successor: "n3", Hooks: []string{}, Afterwards: "n3", Pinned: true},
				{Name: "web", Successor: "n2", Hooks: []string{"prepare"}, Afterwards: "n1", Returns: true},
			},
			OtherMoves: []placement.Outcome{{Group: "dns", From: "n3", To: "n1", Reason: "n1 holds fewer groups"}},
		},
		Groups: []api.DrillFailover{
			{Name: "db", Holder: "n3", Downtime: 156 * time.Millisecond},
			{Name: "web", Holder: "n2", Downtime: 456 * time.Millisecond},
		},
		Hooks: []api.HookRun{{
			Node: "n2", Group: "web", Hook: "prepare", Script: "/etc/vipd/scripts/mount",
			Result: api.HookSucceeded, Took: 300 * time.Millisecond,
		}},
	}
}

func failedDrill() api.DrillResult {
	result := passedDrill()
	result.Passed = false
	result.Plan.Risk = "web would be down, because the service of n2 fails its check on the loopback address"
	result.Groups[1] = api.DrillFailover{Name: "web", Holder: "n1", Downtime: 2200 * time.Millisecond}
	result.Hooks[0].Result = api.HookFailed
	result.Hooks[0].Error = "exit status 32: mount: no such device"
	return result
}

func TestDrill(t *testing.T) {
	for _, tt := range []struct {
		name, args, stdin string
		result            api.DrillResult
	}{
		{"drill", "drill web", "y\n", passedDrill()},
		{"drill declined", "drill web", "n\n", passedDrill()},
		{"drill without input", "drill web", "", passedDrill()},
		{"drill dry run", "drill web --dry-run", "", passedDrill()},
		{"drill failed", "drill web --yes", "", failedDrill()},
		{"drill in JSON", "drill web --yes -o json", "", passedDrill()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := &daemon{drill: tt.result}
			t.Setenv("VIPD_SOCKET", serve(t, d))
			args := strings.Fields(tt.args)
			golden(t, tt.name, transcript(args, vipctl(t.Context(), tt.stdin, args...), d))
		})
	}
}
