package world

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// keys returns what a witness has on its disk, and a client that uses it without the daemon's restraint.
func (w *World) witnessKeys(witness *Host) (trust.Secret, *trust.CallClient) {
	p := witness.running()
	id, _, err := p.dir.Identity()
	secret, damaged := trust.SecretFromBytes(id.Secret)
	dial := func(ctx context.Context, to string) (net.Conn, error) { return p.Dial(ctx, witness.ip, to) }
	credentials, failed := trust.NewCredentials(dial, id.ClusterID, id.Node, secret)
	if err := errors.Join(err, damaged, failed); err != nil {
		w.Fail("read the keys of the witness: %v", err)
	}
	return secret, trust.NewCallClient(credentials, "")
}

// Whoever controls the witness, and knows its keys, does not have the cluster's secret, and cannot order the hosts anything.
func TestWitnessCannotCommand(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		ctx, end := context.WithTimeout(context.Background(), time.Minute)
		defer end()
		if err := api.Do(ctx, witness.Node(), api.DrainRequest{Node: holder.Name, On: true}); !errors.Is(err, trust.ErrWitness) {
			w.Fail("vipctl drain at the witness: %v", err)
		}
		secret, calls := w.witnessKeys(witness)
		defer calls.Close()
		if !secret.IsForWitness() {
			w.Fail("the witness has the cluster's secret")
		}
		w.Within(settleTimeout, "a host leads", func() bool { l := w.Leader(); return l == holder || l == other })
		drain := map[string]any{"command": state.Command{Drain: &state.Drain{Node: holder.Name, On: true}}, "term": 1}
		for method, in := range map[string]any{
			"propose": drain, "preflight": struct{}{}, "rotate": struct{}{}, "abort-rotation": struct{}{}, "secret": struct{}{},
			"join": map[string]any{"node": state.Node{Name: "z", DataDirID: "z"}},
		} {
			var refused *trust.CallError
			if err := calls.Call(ctx, w.Leader().ip.String()+":7947", method, in, nil); !errors.As(err, &refused) || refused.Text != trust.ErrWitness.Error() {
				w.Fail("the witness calls %s: %v", method, err)
			}
		}
		own := &state.RecordEvents{Node: witness.Name}
		for _, hidden := range []state.Command{
			{Drain: &state.Drain{Node: holder.Name, On: true}, RecordEvents: own},
			{Join: &state.Join{Node: state.Node{Name: "z", DataDirID: "z"}}, RecordEvents: own},
		} {
			var refused *trust.CallError
			err := calls.Call(ctx, w.Leader().ip.String()+":7947", "propose", map[string]any{"command": hidden, "term": 1}, nil)
			if !errors.As(err, &refused) || refused.Text != trust.ErrWitness.Error() {
				w.Fail("the witness proposes %s beside a command of its own: %v", hidden.Name(), err)
			}
		}
		w.stays("g1", holder, time.Second)
	})
}

// A new secret comes with new keys for the witness, and the former ones are worth nothing.
func TestWitnessGetsNewKeys(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		w.Within(settleTimeout, "a host leads", func() bool { l := w.Leader(); return l == holder || l == other })
		_, former := w.witnessKeys(witness)
		defer former.Close()
		w.Command(holder, "rotate the secret", func(ctx context.Context, node *cluster.Node) error {
			_, err := api.Call(ctx, node, api.SecretRotateRequest{})
			return err
		})
		secret, calls := w.witnessKeys(witness)
		defer calls.Close()
		ctx, end := context.WithTimeout(context.Background(), time.Minute)
		defer end()
		at := holder.ip.String() + ":7947"
		if err := calls.Call(ctx, at, "recovery-status", struct{}{}, nil); err != nil || !secret.IsForWitness() {
			w.Fail("the new keys are not good, or the secret: %v", err)
		}
		if err := former.Call(ctx, at, "recovery-status", struct{}{}, nil); err == nil {
			w.Fail("the former keys are still good")
		}
		other.PowerOff()
		w.stays("g1", holder, 5*time.Second)
	})
}
