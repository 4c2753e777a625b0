package signing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// maxAttempts limits how often a command is signed again because another one came first.
const maxAttempts = 10

// Signer commits the commands that change the specification or its signature. Its methods fail on a witness.
type Signer struct {
	originalID string
	keyring    *trust.Keyring
	proposer   *proposer.Proposer
	turn       *semaphore.Weighted // keeps this host's commands from outdating each other's signatures
}

// NewSigner returns a Signer for the cluster whose ID before any recovery was originalID.
func NewSigner(originalID string, keyring *trust.Keyring, proposer *proposer.Proposer) *Signer {
	return &Signer{originalID: originalID, keyring: keyring, proposer: proposer, turn: semaphore.NewWeighted(1)}
}

// SetGroups signs and commits a specification. It also replaces one that this host has rejected.
//
// A specification that is meant only for a cluster without one, by a Revision of 0, gets the lowest serial number. A witness
// that hides the cluster's specification from a new host could otherwise have an old one signed as the newest.
func (s *Signer) SetGroups(ctx context.Context, set state.SetGroups) error {
	content := digestOf(state.SpecificationOf(set.Groups, set.Checks))
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signed := set
		var signature state.Signature
		signature, signed.Summary = s.replacement(view, content, set.Summary)
		switch {
		case view.Rejected != nil:
			signed.Revision = nil // The operator's revision is that of the kept specification.
		case view.Signature.Serial == 0 && set.Revision != nil && *set.Revision == 0:
			signature.Serial = 1
		}
		signed.Sign = s.sign(view, content, signature)
		return state.Command{SetGroups: &signed}, nil
	})
}

// Restore signs and commits a backup.
func (s *Signer) Restore(ctx context.Context, restore state.Restore) error {
	content := digestOf(state.SpecificationOf(restore.Groups, restore.Checks))
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signed := restore
		var signature state.Signature
		signature, signed.Summary = s.replacement(view, content, restore.Summary)
		signed.Sign = s.sign(view, content, signature)
		return state.Command{Restore: &signed}, nil
	})
}

// replacement returns the signature, without MACs, and the summary for a command that replaces the specification of a view.
// A cluster with a member that cannot read them gets neither the summary nor the list of earlier specifications.
func (s *Signer) replacement(view *state.State, next digest, summary string) (state.Signature, string) {
	signature := successorOf(view)
	if version, _ := s.proposer.UsableVersion(view, state.RevisionsVersion); version < state.RevisionsVersion {
		return signature, ""
	}
	signature.Revisions = revisionsAfter(view, next)
	return signature, summary
}

// SpendToken adds entries to [state.Signature.SpentTokens], where they stay whatever the log says later. The serial number
// does not change, as in SignAgain.
func (s *Signer) SpendToken(ctx context.Context, entries ...string) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		return s.signAccepted(view, withSpent(view.Signature, entries))
	})
}

// IsUnsigned reports whether a host acts on a specification that has never been signed. That requires its own disk to name it as
// accepted, so the log alone cannot bring it about.
func IsUnsigned(view *state.State) bool {
	return view.Rejected == nil && view.Signature.Serial == 0 && len(view.Groups)+len(view.Checks) > 0
}

// SignFirst signs a specification that [IsUnsigned], so that the other hosts accept it too. It spends all tokens, because no
// signature says which of them are still valid.
func (s *Signer) SignFirst(ctx context.Context) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		if !IsUnsigned(view) {
			return state.Command{}, errors.New("the specification has changed meanwhile")
		}
		var tokens []string
		for _, token := range view.Trust.Tokens {
			tokens = append(tokens, token.Hash)
		}
		return s.signAccepted(view, withSpent(successorOf(view), tokens))
	})
}

// Supersede makes the accepted specification the newest. After a recovery, it outdates those that only lost nodes had.
func (s *Signer) Supersede(ctx context.Context) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		if view.Signature.Serial == 0 {
			return s.signAccepted(view, view.Signature) // There is no specification yet.
		}
		return s.signAccepted(view, successorOf(view))
	})
}

// SignAgain signs the accepted specification with all of this host's secrets. The serial number stays, so a host that has
// fallen behind cannot bring back an old specification.
func (s *Signer) SignAgain(ctx context.Context) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) { return s.signAccepted(view, view.Signature) })
}

// signAccepted returns the command that gives the specification of a view another signature. If the log has a rejected
// specification, the command replaces that too.
func (s *Signer) signAccepted(view *state.State, signature state.Signature) (state.Command, error) {
	sign := s.sign(view, digestOf(view.Specification()), signature)
	if view.Rejected == nil {
		return state.Command{Sign: &sign}, nil
	}
	if view.Signature.Serial == 0 {
		return state.Command{}, fmt.Errorf("%s has rejected the specification because %s, and has no earlier one; "+
			"run `vipctl apply` first", s.proposer.Node, view.Rejected.Reason)
	}
	set := state.SetGroups{Sign: sign}
	for _, name := range view.Catalog().Names {
		set.Groups = append(set.Groups, *view.Groups[name])
	}
	for _, name := range slices.Sorted(maps.Keys(view.Checks)) {
		set.Checks = append(set.Checks, *view.Checks[name])
	}
	return state.Command{SetGroups: &set}, nil
}

// successorOf returns the signature that follows that of a view, without MACs. The time puts it after those that this host
// has never seen too, as far as the hosts' clocks agree.
func successorOf(view *state.State) state.Signature {
	serial := max(view.Signature.Serial+1, uint64(max(time.Now().UnixMilli(), 0)))
	return state.Signature{Serial: serial, SpentTokens: view.Signature.SpentTokens, Revisions: view.Signature.Revisions}
}

func (s *Signer) sign(view *state.State, content digest, signature state.Signature) state.Sign {
	signature.MACs = map[string][]byte{}
	for _, secret := range s.keyring.All() {
		signature.MACs[secret.Fingerprint()] = secret.SpecificationMAC(message(s.originalID, content, signature))
	}
	return state.Sign{Replaces: view.SignedAt, Signature: signature}
}

// commit commits the command that build makes for the current view, and starts again if another signature came first.
func (s *Signer) commit(ctx context.Context, build func(view *state.State) (state.Command, error)) error {
	if s.keyring.IsWitness() {
		return trust.ErrWitness
	}
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("wait for another change of the specification: %w", err)
	}
	defer s.turn.Release(1)
	for attempt := 1; ; attempt++ {
		cmd, err := build(s.proposer.Raft.View())
		if err != nil {
			return err
		}
		err = s.proposer.Commit(ctx, cmd)
		if !errors.Is(err, state.ErrSignatureOutdated) || attempt == maxAttempts {
			return err
		}
	}
}
