package leader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

const (
	// retryAfter is the pause before the next secret is sent again to a node that did not get it.
	retryAfter = time.Second
	// pushLimit bounds the sending of the next secret to one node.
	pushLimit = 3 * time.Second
	// idle is the wait while there is nothing to do. Changes wake the rotator.
	idle = time.Hour
)

// Rotator makes this node's secrets follow the state. On the leader it also advances the rotation of the secret.
type Rotator struct {
	health.Base
	keys       *trust.Keyring
	proposer   *Proposer
	wake       chan struct{} // the state, or what handshakes show, has changed
	wakeLeader chan struct{} // or a node's report of its secrets
}

// NewRotator returns a Rotator. It starts nothing.
func NewRotator(b health.Base, keys *trust.Keyring, proposer *Proposer) *Rotator {
	return &Rotator{
		Base: b, keys: keys, proposer: proposer,
		wake:       loop.Subscribe(b.Raft.Commits().Later(), &keys.Changed),
		wakeLeader: loop.Subscribe(b.Raft.Commits().Later(), &keys.Changed, &b.Reports.Changed),
	}
}

func (r *Rotator) view() *state.State { return r.Raft.View() }

// Run makes this node's secrets, and its report of them, follow the state until ctx ends.
func (r *Rotator) Run(ctx context.Context) error {
	loop.Run(ctx, r.wake, func() time.Duration {
		before := r.keys.Report()
		err := r.keys.Follow(r.view())
		if r.keys.Report() != before {
			r.Reports.Outdated.Notify()
		}
		if err != nil {
			r.Log.Error("cannot follow the rotation of the cluster's secret", "error", err)
			return retryAfter
		}
		return idle
	})
	return nil
}

// Lead advances the rotation of the secret until ctx ends, which is when this node no longer leads.
func (r *Rotator) Lead(ctx context.Context) error {
	loop.Run(ctx, r.wakeLeader, func() time.Duration {
		view := r.view()
		if view.Trust.Rotation == nil {
			return idle
		}
		if err := r.takeStep(ctx, view); err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrNotLeader) {
			r.Log.Warn("cannot rotate the cluster's secret", "error", err)
		}
		return retryAfter
	})
	return nil
}

// takeStep does what is due next.
func (r *Rotator) takeStep(ctx context.Context, view *state.State) error {
	rot := view.Trust.Rotation
	due := NextRotationStep(view, r.ReportOf)
	next, have := r.keys.Find(rot.Next)
	switch {
	case due.To != "":
		return r.propose(ctx, state.Rotate{To: due.To, Next: rot.Next, Ready: due.Ready}, r.Self.Node)
	case len(due.Push) == 0, r.keys.IsWitness(): // the next leader has the secret
		return nil
	case !have && rot.Phase == state.PhaseOffer:
		// The node that made the secret is gone. No node uses that secret yet, so a new one can replace it.
		return r.offer(ctx, state.Rotate{Replaces: rot.Next}, rot.By)
	}
	r.push(ctx, view, next, due.Push)
	return nil
}

// AddTo adds to a report which secrets this node has, while one is being rotated.
func (r *Rotator) AddTo(report *health.Report) {
	if r.view().Trust.Rotation != nil {
		secrets := r.keys.Report()
		report.Secret = &secrets
	}
}

// ReportOf returns which secrets a node has, by its last report; the zero value if it has none.
func (r *Rotator) ReportOf(node string) trust.KeyringReport {
	if node == r.Self.Node {
		return r.keys.Report()
	}
	if said, _ := r.Reports.Of(node); said.Secret != nil {
		return *said.Secret
	}
	return trust.KeyringReport{}
}

// offer makes a new secret and offers it. Before the offer is committed only this node knows the secret. If the node
// dies then, the next leader makes another.
func (r *Rotator) offer(ctx context.Context, cmd state.Rotate, by string) error {
	from, next := r.keys.Current(), trust.NewSecret()
	link, err := trust.Succession(from, next)
	if err != nil {
		return err
	}
	cmd.To, cmd.Next, cmd.Key, cmd.Link = state.PhaseOffer, next.Fingerprint(), from.Public(), link
	if err := r.propose(ctx, cmd, by); err != nil {
		return err
	}
	if view := r.view(); view.Trust.Rotation != nil && view.Trust.Rotation.Next == cmd.Next {
		return r.keys.Offer(next, view.Index)
	}
	return nil
}

// push sends the next secret to nodes, in parallel. Each must be at the address in the state, and be the node that is
// expected there.
func (r *Rotator) push(ctx context.Context, view *state.State, next trust.Secret, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, pushLimit)
	defer cancel()
	var calls sync.WaitGroup
	for _, name := range nodes {
		n := view.Nodes[name]
		if name == r.Self.Node || n == nil {
			continue
		}
		calls.Go(func() {
			if err := r.send(ctx, n, next, view.Index); err != nil {
				r.Log.Debug("give a member the next secret", "member", name, "error", err)
			}
		})
	}
	calls.Wait()
}

// propose commits a step of a rotation. It fails if this node does not lead.
func (r *Rotator) propose(ctx context.Context, cmd state.Rotate, by string) error {
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return r.proposer.CommitHere(limited, state.Command{By: by, Rotate: &cmd})
}

// OfferedSecret gives a node the next secret.
type OfferedSecret struct {
	Secret []byte `json:"secret"`
	Index  uint64 `json:"index"` // of the state that offers it
}

// send sends the next secret to a member, or its keys to a witness. The connection is refused if another node answers at the member's
// address.
func (r *Rotator) send(ctx context.Context, to *state.Node, next trust.Secret, index uint64) error {
	witness, err := r.keys.Credentials.FindsWitness(ctx, to.Address, to.Name)
	if err == nil && witness {
		next, err = next.ForWitness(r.view().Cluster, to.Name)
	}
	if err != nil {
		return err
	}
	c := trust.NewCallClient(r.keys.Credentials, to.Name)
	defer c.Close()
	return c.Call(ctx, to.Address, "secret", OfferedSecret{Secret: next.Bytes(), Index: index}, nil)
}

// Receive stores the next secret. It refuses one that the state does not offer.
func (r *Rotator) Receive(ctx context.Context, o OfferedSecret) (struct{}, error) {
	limited, cancel := context.WithTimeout(ctx, pushLimit)
	defer cancel()
	next, err := trust.SecretFromBytes(o.Secret)
	if err != nil {
		return struct{}{}, err
	}
	var view *state.State
	if err := r.proposer.WaitFor(limited, func(s *state.State) bool { view = s; return s.Index >= o.Index }); err != nil {
		return struct{}{}, err
	}
	if now := view.Trust.Rotation; now == nil || now.Next != next.Fingerprint() {
		return struct{}{}, fmt.Errorf("%s is not the next secret", next.Fingerprint())
	}
	if err := r.keys.Offer(next, view.Index); err != nil {
		return struct{}{}, err
	}
	r.Reports.Outdated.Notify()
	return struct{}{}, nil
}
