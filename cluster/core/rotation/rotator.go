// Package rotation replaces the cluster secret while the cluster runs, in phases that never lock a member out.
package rotation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/progress"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
)

const (
	// retryInterval is how often a step of a rotation is repeated until it has succeeded.
	retryInterval = time.Second
	// idleInterval is the wait while there is nothing to do. Any change wakes the rotator earlier.
	idleInterval = time.Hour

	secretPushTimeout = 3 * time.Second
	commitTimeout     = 5 * time.Second
)

// Request asks the leader to start a rotation, to continue it without some nodes, or to abort it.
type Request struct {
	Without []string `json:"without,omitempty"`
	By      string   `json:"by"` // in the format of state.Command.By
}

// Response identifies the rotation that a Request affected.
type Response struct {
	Next    string `json:"next"`              // the fingerprint of the next secret
	From    string `json:"from,omitempty"`    // state.Trust.Current before the rotation
	Index   uint64 `json:"index,omitempty"`   // the Raft index of a state that reflects the request
	Already bool   `json:"already,omitempty"` // the rotation was in progress before the request
}

// OfferedSecret carries the next secret, or a witness's next keys, from the leader to a member.
type OfferedSecret struct {
	Secret []byte `json:"secret"`
	Index  uint64 `json:"index"` // the Raft index of a state that offers it
}

// Options configure a Rotator.
type Options struct {
	Log      *slog.Logger
	Keyring  *trust.Keyring
	Proposer *proposer.Proposer
	Signer   *signing.Signer
	Progress *progress.Tracker // tells which secrets the other members have
}

// Rotator keeps this node's keyring in line with the replicated state. On the leader it also drives rotations of the
// cluster secret; see [NextStep].
type Rotator struct {
	log      *slog.Logger
	keys     *trust.Keyring
	proposer *proposer.Proposer
	signer   *signing.Signer
	progress *progress.Tracker

	wakeRun  chan struct{}
	wakeLead chan struct{}
}

// NewRotator returns a Rotator. Call Run on every node, and Lead while the node is the leader.
func NewRotator(o Options) *Rotator {
	commits := o.Proposer.Raft.Commits().Later()
	return &Rotator{
		log:      o.Log,
		keys:     o.Keyring,
		proposer: o.Proposer,
		signer:   o.Signer,
		progress: o.Progress,
		wakeRun:  loop.Subscribe(commits, &o.Keyring.Changed),
		wakeLead: loop.Subscribe(commits, &o.Keyring.Changed, &o.Progress.Changed),
	}
}

func (r *Rotator) view() *state.State { return r.proposer.Raft.View() }

// Status returns which secrets this node has. It returns the zero value unless a rotation is in progress.
func (r *Rotator) Status() trust.KeyringReport {
	if r.view().Trust.Rotation == nil {
		return trust.KeyringReport{}
	}
	return r.keys.Report()
}

// ReportOf returns which secrets a node last reported. It returns the zero value if the node has reported none.
func (r *Rotator) ReportOf(node string) trust.KeyringReport {
	if node == r.proposer.Node {
		return r.keys.Report()
	}
	return r.progress.Of(node).Secret
}

// Run updates the keyring after each change of the state, until ctx is done.
func (r *Rotator) Run(ctx context.Context) error {
	var sent trust.KeyringReport
	loop.Run(ctx, r.wakeRun, func() time.Duration {
		err := r.keys.Follow(r.view())
		if status := r.Status(); status != sent {
			sent = status
			r.progress.SendNow()
		}
		if err != nil {
			r.log.Error("cannot update this node's cluster secrets", "error", err)
			return retryInterval
		}
		return idleInterval
	})
	return nil
}

// Lead advances rotations, and starts the one that completes an eviction. The caller cancels ctx when this node loses
// leadership.
func (r *Rotator) Lead(ctx context.Context) error {
	loop.Run(ctx, r.wakeLead, func() time.Duration {
		view := r.view()
		var err error
		switch {
		case view.Trust.Rotation != nil:
			err = r.advance(ctx, view)
		case view.EvictionNeedsRotation():
			err = r.offer(ctx, state.Rotate{}, view.Trust.Eviction.By)
		default:
			return idleInterval
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrNotLeader) {
			r.log.Warn("cannot rotate the cluster secret", "error", err)
		}
		return retryInterval
	})
	return nil
}

// Begin starts a rotation, or adds request.Without to the one in progress. It fails unless this node is the leader.
func (r *Rotator) Begin(ctx context.Context, request Request) (Response, error) {
	view := r.view()
	for _, name := range request.Without {
		if view.Nodes[name] == nil {
			return Response{}, fmt.Errorf("%s: %w; `vipctl status` lists them", name, state.ErrUnknownNode)
		}
	}
	if state.ParseActor(request.By) == nil {
		request.By = r.proposer.Node
	}
	if rotation := view.Trust.Rotation; rotation != nil {
		response := Response{Next: rotation.Next, From: view.Trust.Current, Index: view.Index, Already: true}
		if len(request.Without) == 0 {
			return response, nil
		}
		extend := state.Rotate{To: state.PhaseOffer, Next: rotation.Next, Without: request.Without}
		return response, r.commit(ctx, extend, request.By)
	}

	if err := r.offer(ctx, state.Rotate{Without: request.Without}, request.By); err != nil {
		return Response{}, err
	}
	loop.Wake(r.wakeRun, r.wakeLead)
	view = r.view()
	if view.Trust.Rotation == nil {
		return Response{}, errors.New("the rotation did not start; try again")
	}
	return Response{Next: view.Trust.Rotation.Next, From: view.Trust.Current, Index: view.Index}, nil
}

// Abort cancels the rotation in progress. The response's Next is empty if there was none. Abort fails unless this node
// is the leader.
func (r *Rotator) Abort(ctx context.Context, request Request) (Response, error) {
	// Commit a no-op first, because a newly elected or deposed leader may not know of the rotation.
	if err := r.proposer.CommitHere(ctx, state.Command{By: request.By, Assign: &state.Assign{}}); err != nil {
		return Response{}, err
	}
	rotation := r.view().Trust.Rotation
	if rotation == nil {
		return Response{Index: r.view().Index}, nil
	}
	err := r.commit(ctx, state.Rotate{Next: rotation.Next, Abort: true}, request.By)
	return Response{Next: rotation.Next, Index: r.view().Index}, err
}

// Receive saves the next secret that the leader has sent. It rejects a secret that the state does not offer.
func (r *Rotator) Receive(ctx context.Context, offered OfferedSecret) (struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, secretPushTimeout)
	defer cancel()
	next, err := trust.SecretFromBytes(offered.Secret)
	if err != nil {
		return struct{}{}, err
	}
	if err := r.proposer.WaitFor(ctx, func(s *state.State) bool { return s.Index >= offered.Index }); err != nil {
		return struct{}{}, err
	}
	view := r.view()
	if rotation := view.Trust.Rotation; rotation == nil || rotation.Next != next.Fingerprint() {
		return struct{}{}, fmt.Errorf("%s is not the next secret", next.Fingerprint())
	}
	if err := r.keys.Offer(next, view.Index); err != nil {
		return struct{}{}, err
	}
	r.progress.SendNow()
	return struct{}{}, nil
}

// advance takes the next step of the rotation in progress.
func (r *Rotator) advance(ctx context.Context, view *state.State) error {
	rotation := view.Trust.Rotation
	step := NextStep(view, r.ReportOf)
	if step.To != "" {
		// A host that joins later gets only the next secret, and must be able to verify the specification with it.
		if view.Rejected != nil || view.Signature.MACs[rotation.Next] == nil {
			return r.signAgain(ctx)
		}
		return r.commit(ctx, state.Rotate{To: step.To, Next: rotation.Next, Ready: step.Ready}, r.proposer.Node)
	}
	if len(step.Push) == 0 || r.keys.IsWitness() { // A witness leaves the pushing to the next leader.
		return nil
	}
	next, ok := r.keys.Find(rotation.Next)
	if !ok {
		// The leader that generated the secret is gone. No node uses that secret yet, so a new one can replace it.
		return r.offer(ctx, state.Rotate{Replaces: rotation.Next}, rotation.By)
	}
	r.push(ctx, view, next, step.Push)
	return nil
}

// signAgain signs the specification with the next secret too.
func (r *Rotator) signAgain(ctx context.Context) error {
	if r.keys.IsWitness() {
		return state.ErrNotLeader // A witness soon transfers leadership to a host.
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return r.signer.SignAgain(ctx)
}

// offer generates the next secret and commits its offer. Until the secret has been pushed, only this node has it.
func (r *Rotator) offer(ctx context.Context, cmd state.Rotate, by string) error {
	current := r.keys.Current()
	if current.IsForWitness() {
		return state.ErrNotLeader // A witness soon transfers leadership to a host.
	}
	next := trust.NewSecret()
	link, err := trust.Succession(current, next)
	if err != nil {
		return err
	}
	cmd.To = state.PhaseOffer
	cmd.Next = next.Fingerprint()
	cmd.Key = current.Public()
	cmd.Link = link
	if err := r.commit(ctx, cmd, by); err != nil {
		return err
	}
	if view := r.view(); view.Trust.Rotation != nil && view.Trust.Rotation.Next == cmd.Next {
		return r.keys.Offer(next, view.Index)
	}
	return nil
}

// commit commits one step of a rotation. It fails unless this node is the leader.
func (r *Rotator) commit(ctx context.Context, cmd state.Rotate, by string) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return r.proposer.CommitHere(ctx, state.Command{By: by, Rotate: &cmd})
}

// push sends the next secret to the given members in parallel. It skips members that are being evicted.
func (r *Rotator) push(ctx context.Context, view *state.State, next trust.Secret, members []string) {
	ctx, cancel := context.WithTimeout(ctx, secretPushTimeout)
	defer cancel()
	var sends sync.WaitGroup
	for _, name := range members {
		evicted := view.Trust.Eviction != nil && slices.Contains(view.Trust.Eviction.Nodes, name)
		if name == r.proposer.Node || evicted {
			continue
		}
		sends.Go(func() {
			if err := r.send(ctx, view, view.Nodes[name], next); err != nil {
				r.log.Debug("cannot send the next secret", "member", name, "error", err)
			}
		})
	}
	sends.Wait()
}

// send sends the next secret to a host, or new keys to a witness. The certificate on the connection that would carry
// the secret decides which; the role in the state does not count, because a witness could have forged it.
func (r *Rotator) send(ctx context.Context, view *state.State, to *state.Node, next trust.Secret) error {
	call := func(client *trust.CallClient, secret trust.Secret) error {
		defer client.Close()
		return client.Call(ctx, to.Address, "secret", OfferedSecret{Secret: secret.Bytes(), Index: view.Index}, nil)
	}
	err := call(trust.NewHostCallClient(r.keys.Credentials, to.Name), next)
	if !errors.Is(err, trust.ErrPeerIsWitness) {
		return err
	}
	keys, err := next.ForWitness(view.Cluster, to.Name, view.Index)
	if err != nil {
		return err
	}
	return call(trust.NewCallClient(r.keys.Credentials, to.Name), keys)
}
