package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"vipd/cluster/api"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/rotation"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// SecretStatus describes this node's secret and any rotation in progress.
func (h handler) SecretStatus(context.Context, api.SecretStatusRequest, api.Progress) (api.SecretStatus, error) {
	return *h.secretStatus(h.Replica.View()), nil
}

// SecretRotate rotates the cluster secret, and returns when the former one is no longer accepted.
func (h handler) SecretRotate(
	ctx context.Context, r api.SecretRotateRequest, progress api.Progress,
) (api.SecretResult, error) {
	if r.Abort {
		return h.abortRotation(ctx)
	}
	held := h.Keyring.Fingerprints()
	request := rotation.Request{Without: r.Without, By: api.By(ctx, h.Self.Node)}
	started, err := proposer.CallLeader(ctx, h.Proposer, "rotate", request, h.Rotator.Begin)
	if err != nil {
		return api.SecretResult{}, err
	}
	if started.Already {
		progress("a rotation is already in progress; waiting for it")
	}
	result, err := h.awaitRotation(ctx, started.From, progress, func(s *state.State) bool {
		ended := s.Trust.Rotation == nil || s.Trust.Current != started.From
		return s.Index >= started.Index && ended
	})
	if err != nil {
		return api.SecretResult{}, err
	}
	return result, h.checkRetired(cmp.Or(held.Former, held.Current))
}

var errStillAccepted = errors.New("a rotation has ended, but this node still accepts the former secret; run the command again")

// checkRetired returns errStillAccepted unless this node has discarded the secrets with the given fingerprints. The state
// does not prove that, because a witness can forge a rotation.
func (h handler) checkRetired(fingerprints ...string) error {
	if err := h.Keyring.Follow(h.Replica.View()); err != nil {
		return err
	}
	for _, fingerprint := range fingerprints {
		if _, isAccepted := h.Keyring.Find(fingerprint); isAccepted {
			return errStillAccepted
		}
	}
	return nil
}

// Evict removes a node that may be compromised and rotates the secret. It returns when the node's keys are no longer
// accepted. The leader completes the eviction even if the command is interrupted; see [state.Eviction].
func (h handler) Evict(ctx context.Context, r api.EvictRequest, progress api.Progress) (api.EvictResult, error) {
	if err := h.Proposer.CatchUp(ctx); err != nil {
		return api.EvictResult{}, err
	}
	if err := h.checkEvictable(h.Replica.View(), r.Node); err != nil {
		return api.EvictResult{}, err
	}
	held := h.Keyring.Fingerprints()
	secret, err := h.evict(ctx, r.Node, held, progress)
	if errors.Is(err, errStillAccepted) {
		progress("the secret of that rotation is older than this command; rotating again")
		secret, err = h.evict(ctx, r.Node, held, progress)
	}
	if err != nil {
		return api.EvictResult{}, fmt.Errorf("%s is not evicted yet: %w", r.Node, err)
	}
	view := h.Replica.View()
	return api.EvictResult{
		Node:    r.Node,
		Members: slices.Sorted(maps.Keys(view.Nodes)),
		Voters:  view.Voters.Names,
		Secret:  secret,
	}, nil
}

// evict commits an eviction, and waits until it has ended and none of the held secrets is accepted.
func (h handler) evict(
	ctx context.Context, node string, held trust.Fingerprints, progress api.Progress,
) (api.SecretResult, error) {
	from := h.Replica.View().Trust.Current
	if err := h.Proposer.Commit(ctx, state.Command{Leave: &state.Leave{Node: node, Evict: true}}); err != nil {
		return api.SecretResult{}, err
	}
	progress("removing " + node + "; joins are refused until the secret has been rotated")
	h.Waiter.ReportRestartHolds(node, progress)
	secret, err := h.awaitRotation(ctx, from, progress, func(s *state.State) bool { return s.Trust.Eviction == nil })
	if err != nil {
		return api.SecretResult{}, err
	}
	return secret, h.checkRetired(held.Current, held.Next, held.Former)
}

// checkEvictable accepts a member, and a former member, which still has the secret. It rejects other names, because
// after a typo the rotation would send the new secret to the compromised host.
func (h handler) checkEvictable(view *state.State, name string) error {
	if name == h.Self.Node {
		return fmt.Errorf("%s is this node: run the command on another host", name)
	}
	if view.Nodes[name] != nil {
		return membership.CheckRemovable(view, name)
	}
	wasRemoved := func(e *state.Event) bool { return e.Kind == state.EventRemoved && e.Node == name }
	if slices.ContainsFunc(view.History, wasRemoved) {
		return nil
	}
	return fmt.Errorf("%s: %w; the members are %s. If it was removed long ago, run `vipctl secret rotate`",
		name, state.ErrUnknownNode, strings.Join(slices.Sorted(maps.Keys(view.Nodes)), ", "))
}

// awaitRotation reports the progress of a rotation until done returns true. from is Trust.Current before the rotation.
func (h handler) awaitRotation(
	ctx context.Context, from string, progress api.Progress, done func(*state.State) bool,
) (api.SecretResult, error) {
	err := h.Waiter.WaitFor(ctx, func(s *state.State) bool {
		if rotation := h.rotationStatus(s); rotation != nil {
			progress(rotation.String())
		}
		return done(s)
	})
	view := h.Replica.View()
	switch {
	case err != nil && view.Trust.Rotation != nil:
		return api.SecretResult{}, fmt.Errorf("the secret is not rotated yet, and vipd continues in the background: "+
			"%s; %w", h.rotationStatus(view), err)
	case err != nil:
		return api.SecretResult{}, err
	case view.Trust.Current == from:
		return api.SecretResult{}, errors.New(
			"the rotation was aborted by `vipctl secret rotate --abort`; the secret is unchanged")
	}
	return api.SecretResult{Fingerprint: view.Trust.Current, Without: h.missedRotation(view)}, nil
}

func (h handler) abortRotation(ctx context.Context) (api.SecretResult, error) {
	request := rotation.Request{By: api.By(ctx, h.Self.Node)}
	aborted, err := proposer.CallLeader(ctx, h.Proposer, "abort-rotation", request, h.Rotator.Abort)
	if err != nil {
		return api.SecretResult{}, err
	}
	if err := h.Waiter.WaitFor(ctx, func(s *state.State) bool { return s.Index >= aborted.Index }); err != nil {
		return api.SecretResult{}, err
	}
	return api.SecretResult{Fingerprint: h.Keyring.Report().Current, Aborted: aborted.Next != ""}, nil
}

func (h handler) secretStatus(view *state.State) *api.SecretStatus {
	// A host with a former secret can claim any name, so only members are listed.
	outdatedNodes := slices.DeleteFunc(h.Keyring.OutdatedNodes(), func(name string) bool { return view.Nodes[name] == nil })
	status := &api.SecretStatus{
		Fingerprint:   h.Keyring.Report().Current,
		Outdated:      h.Keyring.Outdated(),
		OutdatedNodes: outdatedNodes,
		Rotation:      h.rotationStatus(view),
	}
	if former := view.Trust.Former; len(former) > 0 {
		status.Rotated = former[len(former)-1].At
	}
	if eviction := view.Trust.Eviction; eviction != nil {
		status.Evicting = eviction.Nodes
	}
	return status
}

// rotationStatus returns nil if no rotation is in progress.
func (h handler) rotationStatus(view *state.State) *api.RotationStatus {
	running := view.Trust.Rotation
	if running == nil {
		return nil
	}
	step := rotation.NextStep(view, h.Rotator.ReportOf)
	return &api.RotationStatus{
		Phase:   string(running.Phase),
		Next:    running.Next,
		Since:   running.Since,
		By:      displayActor(running.By),
		Without: running.Without,
		Ready:   step.Ready,
		Waiting: step.Waiting,
	}
}

// missedRotation returns the members that are down and have not reported the current secret.
func (h handler) missedRotation(view *state.State) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if !view.Nodes[name].Live() && h.Rotator.ReportOf(name).Current != view.Trust.Current {
			names = append(names, name)
		}
	}
	return names
}

// displayActor formats a value of state.Command.By for people.
func displayActor(by string) string {
	if actor := state.ParseActor(by); actor != nil {
		return actor.String()
	}
	return by
}
