package signing

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/storage"
)

// The reasons for rejecting a specification.
const (
	notSigned = "no host has signed it"
	notNewer  = "it is older than one that this host has accepted"
)

// saveRetry is the pause after the accepted specification could not be saved.
const saveRetry = time.Minute

// VerifierOptions configure a [Verifier].
type VerifierOptions struct {
	Self state.Identity
	// OriginalID is the cluster's ID before any recovery. Signatures are valid only in that cluster.
	OriginalID string
	Keyring    *trust.Keyring
	Dir        *storage.Dir
	Log        *slog.Logger
}

// Verifier decides which specification this host acts on. It is safe for concurrent use.
type Verifier struct {
	options VerifierOptions
	unsaved chan struct{}

	mu       sync.Mutex
	accepted hashed
	seen     hashed // the specification of the last committed state, so that it is hashed only once
	logged   uint64 // the State.SignedAt whose rejection was logged last
}

// NewVerifier returns a Verifier that continues from the specification in the data directory.
func NewVerifier(o VerifierOptions) *Verifier {
	saved, err := load(o.Dir, o.OriginalID)
	if err != nil {
		o.Log.Warn("cannot read the last accepted specification; any signed one is accepted now", "error", err)
	}
	accepted := hash(saved)
	return &Verifier{options: o, unsaved: make(chan struct{}, 1), accepted: accepted, seen: accepted}
}

// load returns the specification that was saved for a cluster, or an empty one.
func load(dir *storage.Dir, cluster string) (state.Specification, error) {
	saved, err := dir.Specification()
	if err != nil || saved.Cluster != cluster {
		return state.SpecificationOf(nil, nil), err
	}
	s := state.SpecificationOf(nil, nil)
	if err := json.Unmarshal(saved.Specification, &s); err != nil {
		return state.SpecificationOf(nil, nil), err
	}
	return s, nil
}

// Verify returns the view for a committed state: the state itself, or a copy with the last accepted specification. A
// witness accepts everything, because it acts on nothing.
//
// A host that replays its log after a start rejects the earlier specifications too, until it has caught up.
func (v *Verifier) Verify(committed, previous *state.State) *state.State {
	if v.options.Keyring.IsWitness() {
		return committed
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	offered := committed.Specification()
	if offered.SharesContent(v.seen.Specification) {
		v.seen.Specification = offered
	} else {
		v.seen = hash(offered)
	}

	reason := v.objection(v.seen)
	if reason == "" {
		return v.accept(committed)
	}
	if v.options.Self.IsRegisteredIn(committed) && v.logged != committed.SignedAt {
		v.logged = committed.SignedAt
		v.options.Log.Error("rejected the cluster's specification; keeping the last accepted one", "reason", reason)
	}
	return committed.Keeping(v.accepted.Specification, reason, previous)
}

// accept makes the specification of a committed state the accepted one, and returns the view. A token that this host knows to
// be spent stays so, even if a witness or a recovery has brought back an earlier signature. The caller holds mu.
func (v *Verifier) accept(committed *state.State) *state.State {
	if !v.seen.addsNothingTo(v.accepted) || v.seen.Index != v.accepted.Index {
		loop.Wake(v.unsaved)
	}
	signature := withSpent(v.seen.Signature, v.accepted.Signature.SpentTokens)
	v.accepted = v.seen
	v.accepted.Signature = signature
	if len(signature.SpentTokens) == len(committed.Signature.SpentTokens) {
		return committed
	}
	view := *committed
	view.Signature = signature
	return &view
}

// Accepted returns the specification that this host has accepted last, in this process or an earlier one. Its index is 0 if
// there is none.
func (v *Verifier) Accepted() state.Specification {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.accepted.Specification
}

// objection returns why a specification is unacceptable, or "". The caller holds mu.
func (v *Verifier) objection(offered hashed) string {
	if offered.addsNothingTo(v.accepted) {
		return "" // The secret that signed it may have been replaced since.
	}
	signature := offered.Signature
	signed := message(v.options.OriginalID, offered.digest, signature)
	hasSigned := func(secret trust.Secret) bool {
		return hmac.Equal(signature.MACs[secret.Fingerprint()], secret.SpecificationMAC(signed))
	}
	switch {
	case !slices.ContainsFunc(v.options.Keyring.All(), hasSigned):
		return notSigned
	case !offered.follows(v.accepted):
		return notNewer
	}
	return ""
}

// Run saves each accepted specification until ctx ends. A failover never waits for that.
func (v *Verifier) Run(ctx context.Context) error {
	var retry <-chan time.Time
	for {
		select {
		case <-v.unsaved:
		case <-retry:
		case <-ctx.Done():
			if len(v.unsaved) == 0 {
				return nil
			}
			<-v.unsaved
		}
		retry = nil
		if err := v.save(); err != nil {
			v.options.Log.Warn("cannot save the accepted specification", "error", err)
			retry = time.After(saveRetry)
		}
	}
}

func (v *Verifier) save() error {
	return Accept(v.options.Dir, v.options.OriginalID, v.Accepted())
}

// Accept records in a data directory that its host has accepted a specification of a cluster.
func Accept(dir *storage.Dir, originalID string, s state.Specification) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return dir.SaveSpecification(storage.AcceptedSpecification{Cluster: originalID, Specification: text})
}
