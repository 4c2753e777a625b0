package trust

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/storage"
)

// KeyringOptions configure a Keyring.
type KeyringOptions struct {
	Node     string
	Identity storage.Identity // has the secrets
	Dir      *storage.Dir     // has the identity as well
	Log      *slog.Logger
	Dial     DialFunc // connects to other nodes
	// SetGossipKeys replaces the key that gossip uses, and the others that it accepts.
	SetGossipKeys func(key []byte, also ...[]byte) error
}

// Keyring has the cluster's secrets that this node knows. A secret is on the disk before the node accepts it, and
// before the node uses it.
type Keyring struct {
	options KeyringOptions
	Changed loop.Topic // a handshake showed something about the secrets
	// Credentials use the secrets for connections between nodes.
	Credentials *Credentials

	// changing is held while the secrets are changed, which takes as long as the disk does. The fields below are
	// guarded by mu as well.
	changing sync.Mutex
	trust    state.Trust // of the state that was followed last; guarded by changing alone

	mu            sync.Mutex
	fingerprints  Fingerprints
	secrets       map[string]Secret    // by fingerprint
	nextInUse     bool                 // another node uses the secret that was offered to this one
	outdated      bool                 // the others have a newer secret than this node
	outdatedNodes map[string]time.Time // by node: when it last connected with a former secret
}

// NewKeyring returns a Keyring with the secrets of the identity.
func NewKeyring(o KeyringOptions) (*Keyring, error) {
	k := &Keyring{options: o, secrets: map[string]Secret{}, outdatedNodes: map[string]time.Time{}}
	var err error
	if k.fingerprints, err = read(o.Identity, k.secrets); err != nil {
		return nil, err
	}
	uses, also := k.Secrets(k.fingerprints)
	if k.Credentials, err = k.CredentialsWith(uses, also...); err != nil {
		return nil, err
	}
	k.Credentials.OnHandshake(k.handshake)
	return k, nil
}

// read adds the secrets of an identity by their fingerprints.
func read(id storage.Identity, secrets map[string]Secret) (held Fingerprints, err error) {
	held.Since = id.NextSince
	add := func(b []byte, to *string) error {
		secret, err := SecretFromBytes(b)
		if err != nil {
			return fmt.Errorf("read the cluster secret: %w", err)
		}
		*to = secret.Fingerprint()
		secrets[*to] = secret
		return nil
	}
	err = add(id.Secret, &held.Current)
	if len(id.Next) > 0 {
		err = errors.Join(err, add(id.Next, &held.Next))
	}
	for _, b := range id.Accepted {
		err = errors.Join(err, add(b, &held.Former))
	}
	return held, err
}

// Secrets returns the secrets with these fingerprints, first the current one.
func (k *Keyring) Secrets(held Fingerprints) (uses Secret, also []Secret) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range []string{held.Next, held.Former} {
		if name != "" {
			also = append(also, k.secrets[name])
		}
	}
	return k.secrets[held.Current], also
}

// CredentialsWith returns credentials of this node that use a secret, and also accept others.
func (k *Keyring) CredentialsWith(uses Secret, also ...Secret) (*Credentials, error) {
	return NewCredentials(k.options.Dial, k.options.Identity.ClusterID, k.options.Node, uses, also...)
}

// GossipKeys returns the key that gossip uses after a start with an identity, and the others that it accepts.
func GossipKeys(id storage.Identity) (key []byte, also [][]byte, err error) {
	k := &Keyring{secrets: map[string]Secret{}}
	held, err := read(id, k.secrets)
	if err != nil {
		return nil, nil, err
	}
	key, also = gossipKeys(k.Secrets(held))
	return key, also, nil
}

func gossipKeys(uses Secret, also []Secret) (key []byte, others [][]byte) {
	for _, s := range also {
		others = append(others, s.GossipKey())
	}
	return uses.GossipKey(), others
}

// Current returns the secret in use.
func (k *Keyring) Current() Secret {
	s, _ := k.Find(k.Fingerprints().Current)
	return s
}

// IsWitness reports whether this node has only the keys of a witness.
func (k *Keyring) IsWitness() bool { return k.Current().IsForWitness() }

// Find returns the secret with a fingerprint, if this node has it.
func (k *Keyring) Find(fingerprint string) (Secret, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, ok := k.secrets[fingerprint]
	return s, ok
}

// Fingerprints returns the fingerprints of the secrets that this node has.
func (k *Keyring) Fingerprints() Fingerprints {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.fingerprints
}

func (k *Keyring) add(s Secret) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.secrets[s.Fingerprint()] = s
}

// Offer stores the next secret, which the state at index offers, and accepts it from now on.
func (k *Keyring) Offer(next Secret, index uint64) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	name, held := next.Fingerprint(), k.Fingerprints()
	if name == held.Current || name == held.Next {
		return nil
	}
	k.add(next)
	held.Next, held.Since = name, index
	return k.store(held)
}

// Replace makes this node use the secret of its peers, and no other.
func (k *Keyring) Replace(secret Secret) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	k.add(secret)
	if err := k.store(Fingerprints{Current: secret.Fingerprint()}); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.outdated = false
	return nil
}

// Follow updates this node's secrets, and the former ones that it refuses, according to a state.
func (k *Keyring) Follow(view *state.State) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	before := k.Fingerprints()
	held := FollowRotation(view, before)
	k.mu.Lock()
	if k.nextInUse {
		held = AdoptOffered(held)
	}
	k.nextInUse = false
	k.mu.Unlock()
	if held != before {
		if err := k.store(held); err != nil {
			return err
		}
	}
	if former := formerOf(view.Trust); len(former) != len(formerOf(k.trust)) || view.Trust.Current != k.trust.Current {
		if err := k.Credentials.SetFormer(former); err != nil {
			return err
		}
	}
	k.trust = view.Trust
	return nil
}

// formerOf returns the former secrets, which are refused. In the phase `use`, the previous secret is still accepted. It is
// among them nevertheless, because a node that lacks the next secret has to be told why others refuse it.
func formerOf(t state.Trust) []state.FormerSecret {
	former := slices.Clone(t.Former)
	if r := t.Rotation; r != nil && r.Phase == state.PhaseUse {
		former = append(former, state.FormerSecret{Key: r.Key, Link: r.Link})
	}
	return former
}

// store makes the node use these secrets: first on the disk, then on its connections. The caller holds changing.
func (k *Keyring) store(held Fingerprints) error {
	uses, also := k.Secrets(held)
	if err := k.options.Dir.ChangeIdentity(func(id *storage.Identity) {
		id.Secret, id.Next, id.NextSince, id.Accepted = uses.Bytes(), nil, held.Since, nil
		if next, ok := k.Find(held.Next); ok {
			id.Next = next.Bytes()
		}
		if former, ok := k.Find(held.Former); ok {
			id.Accepted = [][]byte{former.Bytes()}
		}
	}); err != nil {
		return fmt.Errorf("write down the cluster's secrets: %w", err)
	}
	key, others := gossipKeys(uses, also)
	if err := errors.Join(k.Credentials.SetSecrets(uses, also...), k.options.SetGossipKeys(key, others...)); err != nil {
		return err
	}
	k.options.Log.Info("the cluster's secrets", "uses", held.Current, "next", held.Next, "former", held.Former)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fingerprints = held
	maps.DeleteFunc(k.secrets, func(name string, _ Secret) bool {
		return name != held.Current && name != held.Next && name != held.Former
	})
	return nil
}

// Report returns what this node reports about its secrets.
func (k *Keyring) Report() KeyringReport {
	held := k.Fingerprints()
	return KeyringReport{Current: held.Current, Next: held.Next}
}
