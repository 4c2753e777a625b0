package world

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// witnessKeys returns the secret on a witness's disk, and a client that uses it without the daemon's checks.
func (w *World) witnessKeys(witness *Host) (trust.Secret, *trust.CallClient) {
	p := witness.running()
	id, _, idErr := p.dir.Identity()
	secret, secretErr := trust.SecretFromBytes(id.Secret)
	dial := func(ctx context.Context, to string) (net.Conn, error) { return p.Dial(ctx, witness.ip, to) }
	credentials, credentialsErr := trust.NewCredentials(dial, id.ClusterID, id.Node, secret)
	if err := errors.Join(idErr, secretErr, credentialsErr); err != nil {
		w.Fail("read the keys of the witness: %v", err)
	}
	return secret, trust.NewCallClient(credentials, "")
}

// An attacker who controls the witness and its keys does not have the cluster's secret, and cannot command the hosts.
func TestWitnessCannotCommand(t *testing.T) {
	farWitness(t, func(w *World, holder, _, witness *Host) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		err := api.Do(ctx, witness.Node(), api.DrainRequest{Node: holder.Name, On: true})
		if !errors.Is(err, trust.ErrWitness) {
			w.Fail("vipctl drain at the witness: %v", err)
		}
		secret, calls := w.witnessKeys(witness)
		defer calls.Close()
		if !secret.IsForWitness() {
			w.Fail("the witness has the cluster's secret")
		}
		leader := w.awaitLeader(witness).ip.String() + ":7957"
		expectDenied := func(what, method string, request any) {
			var denied *trust.CallError
			err := calls.Call(ctx, leader, method, request, nil)
			if !errors.As(err, &denied) || denied.Text != trust.ErrWitness.Error() {
				w.Fail("the witness calls %s: got error %v, want %v", what, err, trust.ErrWitness)
			}
		}
		for _, method := range []string{"preflight", "retest", "drill-hooks", "rotate", "abort-rotation", "secret"} {
			expectDenied(method, method, struct{}{})
		}
		expectDenied("join", "join", map[string]any{"node": state.Node{Name: "z", DataDirID: "z"}})

		// A forbidden command must not pass because it shares a log entry with a permitted one.
		permitted := &state.RecordEvents{Node: witness.Name}
		for _, command := range []state.Command{
			{Drain: &state.Drain{Node: holder.Name, On: true}},
			{StartDrill: &state.StartDrill{Node: holder.Name, Duration: time.Second}},
			{Drain: &state.Drain{Node: holder.Name, On: true}, RecordEvents: permitted},
			{Join: &state.Join{Node: state.Node{Name: "z", DataDirID: "z"}}, RecordEvents: permitted},
		} {
			expectDenied("propose with "+command.Name(), "propose", map[string]any{"command": command, "term": 1})
		}
		w.stays("g1", holder, time.Second)
	})
}

// A rotation of the secret gives the witness new keys, and invalidates its old ones.
func TestWitnessGetsNewKeys(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		w.awaitLeader(witness)
		_, former := w.witnessKeys(witness)
		defer former.Close()
		mustCall(holder, api.SecretRotateRequest{})
		secret, calls := w.witnessKeys(witness)
		defer calls.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		at := holder.ip.String() + ":7957"
		if err := calls.Call(ctx, at, "recovery-status", struct{}{}, nil); err != nil || !secret.IsForWitness() {
			w.Fail("the new keys are rejected (%v), or are the cluster's secret", err)
		}
		if err := former.Call(ctx, at, "recovery-status", struct{}{}, nil); err == nil {
			w.Fail("the old keys are still accepted")
		}
		other.PowerOff()
		w.stays("g1", holder, 5*time.Second)
	})
}

// The keys of a witness verify no specification, so a daemon that can configure its host must never run with them.
func TestHostCannotJoinWithTheTokenOfAWitness(t *testing.T) {
	Play(t, Setup{Hosts: 4, Groups: 1, Witness: true}, func(w *World) {
		member, host, witness := w.Host("a"), w.Host("b"), w.Host("d")
		mustCall(host, api.LeaveRequest{})
		mustCall(witness, api.LeaveRequest{})
		token := mustCall(member, api.TokenRequest{Witness: true}).Token
		_, err := callWithin(joinTimeout, host, api.JoinRequest{Token: token})
		if err == nil || !strings.Contains(err.Error(), "witness: true") {
			w.Fail("got error %v, want a refusal with the remedy", err)
		}
		w.joinWith(witness, token) // The refusal has not used the token up.
	})
}
