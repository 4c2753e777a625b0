package signing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

const (
	// maxAttempts limits how often a command is signed again because another one came first.
	maxAttempts = 10
	// maxSpentTokens is how many spent tokens are remembered. Older ones are stopped only by their expiry.
	maxSpentTokens = 64
	// maxIndexAsSerial keeps a forged index from exhausting the serial numbers.
	maxIndexAsSerial = 1 << 62
)

// Signer commits the commands that change the specification or its signature. Its methods fail on a witness.
type Signer struct {
	OriginalID string // see VerifierOptions
	Keyring    *trust.Keyring
	Proposer   *proposer.Proposer
}

// SetGroups signs and commits a specification. It also replaces one that this host has rejected.
func (s *Signer) SetGroups(ctx context.Context, set state.SetGroups) error {
	content := digestOf(state.SpecificationOf(set.Groups, set.Checks))
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signed := set
		signed.Sign = s.sign(view, content, successorOf(view))
		if view.Rejected != "" {
			signed.Revision = nil // The operator's revision is that of the kept specification.
		}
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

// SpendToken records that the token with a hash must never be exchanged for the secret, whatever the log says later.
func (s *Signer) SpendToken(ctx context.Context, hash string) error {
	return s.commit(ctx, func(view *state.State) (state.Command, error) {
		signature := successorOf(view)
		if !slices.Contains(signature.SpentTokens, hash) {
			spent := append(slices.Clone(signature.SpentTokens), hash)
			signature.SpentTokens = spent[max(0, len(spent)-maxSpentTokens):]
		}
		return s.signAccepted(view, signature)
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

// successorOf returns the signature that follows that of a view, without MACs. The Raft index exceeds all serial numbers
// so far, even those that this host has not accepted.
func successorOf(view *state.State) state.Signature {
	serial := max(view.Signature.Serial+1, min(view.Index, maxIndexAsSerial))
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
