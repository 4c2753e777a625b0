package signing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// maxAttempts limits how often a command is signed again because another one came first.
const maxAttempts = 10

// Signer commits the commands that change the specification or its signature. Its methods fail on a witness.
type Signer struct {
	OriginalID string // see VerifierOptions
	Keyring    *trust.Keyring
	Proposer   *proposer.Proposer
}

// SetGroups signs and commits a specification. It also replaces one that this host has rejected.
//
// A specification that is meant only for a cluster without one, by a Revision of 0, gets the lowest serial number. A witness
// that hides the cluster's specification from a new host could otherwise have an old one signed as the newest.
func (s *Signer) SetGroups(ctx context.Context, set state.SetGroups) error {
	content := digestOf(state.SpecificationOf(set.Groups, set.Checks))
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signed := set
		signature := successorOf(view)
		switch {
		case view.Rejected != "":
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
		signed.Sign = s.sign(view, content, successorOf(view))
		return state.Command{Restore: &signed}, nil
	})
}

// SpendToken records that the token with a hash must never be exchanged for the secret, whatever the log says later. The
// serial number stays, as in SignAgain.
func (s *Signer) SpendToken(ctx context.Context, hash string) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signature := view.Signature
		if !slices.Contains(signature.SpentTokens, hash) {
			signature.SpentTokens = append(slices.Clone(signature.SpentTokens), hash)
		}
		return s.signAccepted(view, signature)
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
	if view.Rejected == "" {
		return state.Command{Sign: &sign}, nil
	}
	if view.Signature.Serial == 0 {
		return state.Command{}, fmt.Errorf("%s has rejected the specification because %s, and has no earlier one; "+
			"run `vipctl apply` first", s.Proposer.Node, view.Rejected)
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
	return state.Signature{Serial: serial, SpentTokens: view.Signature.SpentTokens}
}

func (s *Signer) sign(view *state.State, content digest, signature state.Signature) state.Sign {
	signature.MACs = map[string][]byte{}
	for _, secret := range s.Keyring.All() {
		signature.MACs[secret.Fingerprint()] = secret.SpecificationMAC(message(s.OriginalID, content, signature))
	}
	return state.Sign{Replaces: view.SignedAt, Signature: signature}
}

// commit commits the command that build makes for the current view, and starts again if another signature came first.
func (s *Signer) commit(ctx context.Context, build func(view *state.State) (state.Command, error)) error {
	if s.Keyring.IsWitness() {
		return trust.ErrWitness
	}
	for attempt := 1; ; attempt++ {
		cmd, err := build(s.Proposer.Raft.View())
		if err != nil {
			return err
		}
		err = s.Proposer.Commit(ctx, cmd)
		if !errors.Is(err, state.ErrSignatureOutdated) || attempt == maxAttempts {
			return err
		}
	}
}
