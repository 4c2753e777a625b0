package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// daemon is a fake daemon that records requests and returns fixed results.
type daemon struct {
	status    api.Status
	spec      spec.Spec
	checks    api.CheckList
	applied   api.ApplyResult
	moved     api.GroupStatus
	profile   state.Profile
	hold      api.RestartHoldResult
	drill     api.DrillResult
	bonds     api.Bonds
	simulated api.SimulateResult
	reloaded  api.Reloaded
	secret    api.SecretStatus
	tokens    api.TokenList
	plan      api.BondPlan
	backup    spec.Backup
	events    []state.Event
	live      chan state.Event // events for requests that follow the history
	voters    []string         // if nil, three nodes vote
	already   bool
	refuse    string      // if set, every request fails with this message
	problems  spec.Errors // if set, every request fails with these problems
	progress  []string    // sent before every response
	hang      bool        // block after the progress messages until the caller gives up

	mu    sync.Mutex
	calls []string
}

// record logs a request as the JSON that was sent over the socket, and returns the configured error, if any.
func (d *daemon) record(ctx context.Context, verb string, in any, progress api.Progress) error {
	request, err := json.Marshal(in)
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.calls = append(d.calls, fmt.Sprintf("%s %s", verb, request))
	d.mu.Unlock()
	for _, text := range d.progress {
		progress(text)
	}
	if d.hang {
		<-ctx.Done()
		return ctx.Err()
	}
	if d.problems != nil {
		return d.problems
	}
	if d.refuse != "" {
		return errors.New(d.refuse)
	}
	return nil
}

// on registers a handler that records a request and returns its result.
func on[In api.Request[Out], Out any](h api.Handlers, d *daemon, verb string, result func(In) Out) {
	api.Handle(h, func(ctx context.Context, in In, p api.Progress) (Out, error) {
		return result(in), d.record(ctx, verb, in, p)
	})
}

func (d *daemon) handlers() api.Handlers {
	h := api.Handlers{}
	api.Handle(h, d.why)
	api.Handle(h, d.followEvents)
	on(h, d, "status", func(api.StatusRequest) api.Status { return d.status })
	on(h, d, "simulate", func(api.SimulateRequest) api.SimulateResult { return d.simulated })
	on(h, d, "spec", func(api.SpecRequest) spec.Spec { return d.spec })
	on(h, d, "checks", func(api.ChecksRequest) api.CheckList { return d.checks })
	on(h, d, "token", func(api.TokenRequest) api.TokenText { return api.TokenText{Token: "vipd1-c2VjcmV0"} })
	on(h, d, "evict", func(in api.EvictRequest) api.EvictResult {
		rest := []string{"n1", "n2", "n4"}
		return api.EvictResult{Node: in.Node, Members: rest, Voters: rest, Secret: api.SecretResult{Fingerprint: "5e1f"}}
	})
	on(h, d, "token-list", func(api.TokenListRequest) api.TokenList { return d.tokens })
	on(h, d, "token-revoke", func(api.TokenRevokeRequest) api.None { return api.None{} })
	on(h, d, "recover", d.recovered)
	on(h, d, "init", func(api.InitRequest) api.MemberResult {
		return api.MemberResult{Cluster: "c1", Node: "n1", Already: d.already}
	})
	on(h, d, "join", func(api.JoinRequest) api.MemberResult {
		return api.MemberResult{Cluster: "c1", Node: "n2", Role: "voter", Already: d.already}
	})
	on(h, d, "leave", func(api.LeaveRequest) api.None { return api.None{} })
	on(h, d, "remove", func(in api.RemoveRequest) api.MemberResult {
		return api.MemberResult{Node: in.Node, Already: d.already, Voters: []string{"n1", "n2"}}
	})
	on(h, d, "role", func(in api.RoleRequest) api.MemberResult {
		return api.MemberResult{Node: in.Node, Role: in.Role, Voters: []string{"n1", "n2", "n3"}}
	})
	on(h, d, "voters", func(api.VotersRequest) api.VotersResult {
		voters := d.voters
		if voters == nil {
			voters = []string{"n1", "n2", "n3"}
		}
		return api.VotersResult{Limit: 3, Wanted: 3, ReplaceAfter: 2 * time.Minute, Voters: voters}
	})
	on(h, d, "apply", func(in api.ApplyRequest) api.ApplyResult {
		result := d.applied
		result.DryRun = in.DryRun
		return result
	})
	on(h, d, "profile", func(in api.ProfileRequest) state.Profile { return *cmp.Or(in.Set, &d.profile) })
	on(h, d, "move", func(api.MoveRequest) api.GroupStatus { return d.moved })
	on(h, d, "drain", func(api.DrainRequest) api.None { return api.None{} })
	on(h, d, "reload", func(api.ReloadRequest) api.Reloaded { return d.reloaded })
	on(h, d, "backup", func(api.BackupRequest) spec.Backup { return d.backup })
	on(h, d, "restore", func(in api.RestoreRequest) api.RestoreResult {
		result := api.RestoreResult{ApplyResult: d.applied, LastGeneration: in.Backup.LastGeneration}
		if in.Backup.Profile != d.profile {
			result.Profile = &api.ProfileChange{From: d.profile, To: in.Backup.Profile}
		}
		result.DryRun = in.DryRun
		return result
	})
	on(h, d, "pause", func(api.PauseRequest) api.PauseResult { return api.PauseResult{Paused: d.status.Paused} })
	on(h, d, "secret-status", func(api.SecretStatusRequest) api.SecretStatus { return d.secret })
	on(h, d, "secret-rotate", func(in api.SecretRotateRequest) api.SecretResult {
		return api.SecretResult{Fingerprint: d.secret.Fingerprint, Without: in.Without}
	})
	on(h, d, "drill-plan", func(api.DrillPlanRequest) api.DrillPlan { return d.drill.Plan })
	on(h, d, "drill", func(api.DrillRequest) api.DrillResult { return d.drill })
	on(h, d, "restart-hold", func(api.RestartHoldRequest) api.RestartHoldResult { return d.hold })
	on(h, d, "bonds", func(api.BondsRequest) api.Bonds { return d.bonds })
	on(h, d, "bond-plan", func(api.BondPlanRequest) api.BondPlan { return d.plan })
	on(h, d, "bond-apply", func(api.BondApplyRequest) api.BondPlan { return d.plan })
	on(h, d, "bond-failover", func(api.BondFailoverRequest) api.None { return api.None{} })
	return h
}

func (d *daemon) why(ctx context.Context, in api.WhyRequest, p api.Progress) (api.GroupStatus, error) {
	for _, g := range d.status.Groups {
		if g.Name == in.Group {
			return g, d.record(ctx, "why", in, p)
		}
	}
	return api.GroupStatus{}, cmp.Or(d.record(ctx, "why", in, p),
		errors.New(in.Group+": no such group; `vipctl status` lists them"))
}

func (d *daemon) followEvents(ctx context.Context, in api.EventsRequest, p api.Progress) (api.EventsResult, error) {
	var result api.EventsResult
	for i, e := range d.events {
		result.Last = e.Seq
		if in.Wants(&e) {
			missed := in.After > 0 && i == 0 && e.Seq > in.After+1
			if err := in.Each(&e, missed); err != nil {
				return result, err
			}
		}
	}
	if err := d.record(ctx, "events", in, p); err != nil || !in.Follow {
		return result, err
	}
	for {
		select {
		case e := <-d.live:
			if err := in.Each(&e, false); err != nil {
				return result, err
			}
		case <-ctx.Done():
			return result, nil
		}
	}
}

func (d *daemon) recovered(in api.RecoverRequest) api.RecoverResult {
	r := api.RecoverResult{
		Cluster: "ab12", Node: "n3", Wait: time.Minute - in.DownFor, Unconfirmed: []string{"n1", "n2"},
		Paused: d.status.Paused,
		Members: []api.RecoverMember{
			{Name: "n1", Role: "voter", Becomes: "?"}, {Name: "n2", Role: "voter", Becomes: "?"},
			{Name: "n3", Role: "voter", Reachable: true, Term: 4, Index: 1207, Becomes: "the only voter"},
		},
	}
	for i := range in.Lost {
		r.Members[i].Becomes = "dropped"
		r.Unconfirmed = r.Unconfirmed[1:]
	}
	if in.Yes {
		r.Next = "ab12-g2-77aa"
		r.Done = true
	}
	return r
}
