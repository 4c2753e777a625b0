// Package api is the interface between the daemon and vipctl or other programs on the same host: HTTP on a unix socket.
// Each request is POST /v1/VERB with a JSON body. The response consists of JSON lines: progress messages, and finally
// the result or an error. Every user who can open the socket may read the status. Access determines who may send
// commands.
package api

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"

	"vipd/cluster/core/state"
	"vipd/cluster/spec"
)

// Request is implemented by every request type. Out is the type of its result.
type Request[Out any] interface{ verb() verb[Out] }

// verb is the name of a request. Its type parameter lets Call infer the type of the result.
type verb[Out any] string

// The verb of each request is the last element of its URL path.
func (StatusRequest) verb() verb[Status]                 { return "status" }
func (HealthRequest) verb() verb[Health]                 { return "health" }
func (MetricsRequest) verb() verb[Metrics]               { return "metrics" }
func (WhyRequest) verb() verb[GroupStatus]               { return "why" }
func (SimulateRequest) verb() verb[SimulateResult]       { return "simulate" }
func (EventsRequest) verb() verb[EventsResult]           { return "events" }
func (ChecksRequest) verb() verb[CheckList]              { return "checks" }
func (SpecRequest) verb() verb[spec.Spec]                { return "spec" }
func (ApplyRequest) verb() verb[ApplyResult]             { return "apply" }
func (RollbackRequest) verb() verb[RollbackResult]       { return "rollback" }
func (RevisionsRequest) verb() verb[RevisionList]        { return "revisions" }
func (ProfileRequest) verb() verb[state.Profile]         { return "profile" }
func (BackupRequest) verb() verb[spec.Backup]            { return "backup" }
func (RestoreRequest) verb() verb[RestoreResult]         { return "restore" }
func (MoveRequest) verb() verb[GroupStatus]              { return "move" }
func (DrainRequest) verb() verb[None]                    { return "drain" }
func (ReadmitRequest) verb() verb[GroupStatus]           { return "readmit" }
func (DrillPlanRequest) verb() verb[DrillPlan]           { return "drill-plan" }
func (DrillRequest) verb() verb[DrillResult]             { return "drill" }
func (PauseRequest) verb() verb[PauseResult]             { return "pause" }
func (RestartHoldRequest) verb() verb[RestartHoldResult] { return "restart-hold" }
func (HandOverRequest) verb() verb[None]                 { return "hand-over" }
func (ReloadRequest) verb() verb[Reloaded]               { return "reload" }
func (InitRequest) verb() verb[MemberResult]             { return "init" }
func (JoinRequest) verb() verb[MemberResult]             { return "join" }
func (LeaveRequest) verb() verb[None]                    { return "leave" }
func (RemoveRequest) verb() verb[MemberResult]           { return "remove" }
func (EvictRequest) verb() verb[EvictResult]             { return "evict" }
func (RecoverRequest) verb() verb[RecoverResult]         { return "recover" }
func (RoleRequest) verb() verb[MemberResult]             { return "role" }
func (VotersRequest) verb() verb[VotersResult]           { return "voters" }
func (TokenRequest) verb() verb[TokenText]               { return "token" }
func (TokenListRequest) verb() verb[TokenList]           { return "token-list" }
func (TokenRevokeRequest) verb() verb[None]              { return "token-revoke" }
func (SecretStatusRequest) verb() verb[SecretStatus]     { return "secret-status" }
func (SecretRotateRequest) verb() verb[SecretResult]     { return "secret-rotate" }
func (BondsRequest) verb() verb[Bonds]                   { return "bonds" }
func (BondPlanRequest) verb() verb[BondPlan]             { return "bond-plan" }
func (BondApplyRequest) verb() verb[BondPlan]            { return "bond-apply" }
func (BondFailoverRequest) verb() verb[None]             { return "bond-failover" }

// None is the result of a request that returns nothing.
type None struct{}

// Daemon handles requests. It is implemented by Client for a remote daemon, and by Handlers within the process.
type Daemon interface {
	call(ctx context.Context, verb string, in, out any) error
}

// Call sends a request and returns its result. A command has taken effect by the time Call returns without an error.
func Call[Out any](ctx context.Context, d Daemon, r Request[Out]) (Out, error) {
	var out Out
	err := d.call(ctx, string(r.verb()), r, &out)
	return out, err
}

// Do sends a request without a result.
func Do(ctx context.Context, d Daemon, r Request[None]) error {
	_, err := Call(ctx, d, r)
	return err
}

// Progress is called with short messages about a running request.
type Progress func(text string)

// WaitingForNetwork begins the progress message of a request that waits for a cloud. The group's own timeout ends that wait.
const WaitingForNetwork = "waiting for the network to route"

// Handlers maps verbs to the functions that handle them.
type Handlers map[string]handler

type handler struct {
	decode func(body []byte) (any, error)
	do     func(ctx context.Context, in any, progress Progress) (any, error)
}

// Handle registers the handler for one type of request. The handler must not return before the request has taken
// effect.
func Handle[In Request[Out], Out any](h Handlers, do func(context.Context, In, Progress) (Out, error)) {
	var empty In
	h[string(empty.verb())] = handler{
		decode: func(body []byte) (any, error) {
			var in In
			if err := spec.CheckJSONSize(body); err != nil {
				return nil, err
			}
			decoder := json.NewDecoder(bytes.NewReader(body))
			decoder.DisallowUnknownFields()
			err := decoder.Decode(&in)
			return in, err
		},
		do: func(ctx context.Context, in any, progress Progress) (any, error) { return do(ctx, in.(In), progress) },
	}
}

func (h Handlers) call(ctx context.Context, verb string, in, out any) error {
	result, err := h[verb].do(ctx, in, func(string) {})
	reflect.ValueOf(out).Elem().Set(reflect.ValueOf(result))
	return err
}
