package trust

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/storage"
)

const (
	// OutdatedRemedy tells the operator of a node that missed a rotation what to do.
	OutdatedRemedy = "let this node join again with a new token (it keeps its data): `vipctl token` on a member, " +
		"`vipctl join -` here; or forget the cluster with `vipctl leave --force`"
	// OutdatedNodeRemedy is the same advice for the operator of another node.
	OutdatedNodeRemedy = "let it join again with a new token (it keeps its data): `vipctl token` here, " +
		"`vipctl join -` there"
)

const (
	// outdatedRetention is how long a peer stays listed after it has connected with a former secret. Such a peer
	// retries at least once a second.
	outdatedRetention = time.Minute
	// maxOutdated bounds that list, because a host with a former secret can make up any number of names.
	maxOutdated = 64
)

// KeyringOptions configure a Keyring.
type KeyringOptions struct {
	Node     string
	Identity storage.Identity // the secrets at startup
	Dir      *storage.Dir     // where changed secrets are saved
	Log      *slog.Logger
	Dial     DialFunc
	// SetGossipKeys replaces the key that gossip sends with, and the additional keys that it accepts.
	SetGossipKeys func(key []byte, also ...[]byte) error
}

// Keyring holds the cluster secrets that this node knows: one normally, two during a rotation. It writes a secret to
// disk before the node accepts or uses it. A Keyring is safe for concurrent use.
type Keyring struct {
	// Credentials always use the keyring's secrets.
	Credentials *Credentials
	// Changed is notified when a handshake shows that a peer uses the offered secret, or changes Outdated.
	Changed loop.Topic

	options KeyringOptions

	// updateMu serializes changes of the secrets, which wait for the disk. Handshakes only take mu.
	updateMu loop.Mutex
	trust    state.Trust // from the last call of Follow

	mu            sync.Mutex
	fingerprints  Fingerprints
	secrets       map[string]Secret    // by fingerprint
	nextInUse     bool                 // a peer already uses the offered secret
	outdated      bool                 // peers have a newer secret than this node
	outdatedNodes map[string]time.Time // when each peer last connected with a former secret
}

// NewKeyring returns a Keyring with the secrets in o.Identity.
func NewKeyring(o KeyringOptions) (*Keyring, error) {
	k := &Keyring{options: o, outdatedNodes: map[string]time.Time{}}
	if err := k.load(o.Identity); err != nil {
		return nil, err
	}
	current, also := k.lookUp(k.fingerprints)
	var err error
	if k.Credentials, err = k.CredentialsWith(current, also...); err != nil {
		return nil, err
	}
	k.Credentials.OnHandshake(k.observeHandshake)
	return k, nil
}

// GossipKeys returns the key that gossip sends with at startup, and the additional keys that it accepts.
func GossipKeys(id storage.Identity) (key []byte, also [][]byte, err error) {
	var k Keyring
	if err := k.load(id); err != nil {
		return nil, nil, err
	}
	key, also = gossipKeys(k.lookUp(k.fingerprints))
	return key, also, nil
}

func gossipKeys(current Secret, also []Secret) (key []byte, others [][]byte) {
	for _, secret := range also {
		others = append(others, secret.GossipKey())
	}
	return current.GossipKey(), others
}

// load initializes the keyring's secrets from a stored identity.
func (k *Keyring) load(id storage.Identity) error {
	k.secrets = map[string]Secret{}
	var errs []error
	parse := func(b []byte) (fingerprint string) {
		secret, err := SecretFromBytes(b)
		if err != nil {
			errs = append(errs, fmt.Errorf("read the cluster secret: %w", err))
			return ""
		}
		k.add(secret)
		return secret.Fingerprint()
	}
	k.fingerprints = Fingerprints{Current: parse(id.Secret), Since: id.NextSince}
	if len(id.Next) > 0 {
		k.fingerprints.Next = parse(id.Next)
	}
	for _, b := range id.Accepted {
		k.fingerprints.Former = parse(b)
	}
	return errors.Join(errs...)
}

// CredentialsWith returns separate credentials for this node that use the given secrets instead of the keyring's.
func (k *Keyring) CredentialsWith(secret Secret, also ...Secret) (*Credentials, error) {
	return NewCredentials(k.options.Dial, k.options.Identity.ClusterID, k.options.Node, secret, also...)
}

// Current returns the secret in use.
func (k *Keyring) Current() Secret {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.secrets[k.fingerprints.Current]
}

// All returns the secrets that this node accepts, beginning with the one in use.
func (k *Keyring) All() []Secret {
	current, also := k.lookUp(k.Fingerprints())
	return slices.DeleteFunc(append([]Secret{current}, also...), Secret.IsZero) // A secret may have been dropped meanwhile.
}

// IsWitness reports whether this node has only the keys of a witness.
func (k *Keyring) IsWitness() bool { return k.Current().IsForWitness() }

// Find returns the secret with the given fingerprint, if this node has it.
func (k *Keyring) Find(fingerprint string) (Secret, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	secret, ok := k.secrets[fingerprint]
	return secret, ok
}

// Fingerprints returns the fingerprints of this node's secrets.
func (k *Keyring) Fingerprints() Fingerprints {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.fingerprints
}

// Report returns this node's progress in a rotation.
func (k *Keyring) Report() KeyringReport {
	held := k.Fingerprints()
	return KeyringReport{Current: held.Current, Next: held.Next}
}

// Outdated reports whether peers have shown that this node missed a rotation.
func (k *Keyring) Outdated() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.outdated
}

// OutdatedNodes returns the sorted names of the peers that recently connected with a former secret.
func (k *Keyring) OutdatedNodes() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.expireOutdatedNodes()
	return slices.Sorted(maps.Keys(k.outdatedNodes))
}

// Offer saves the next secret and accepts it from now on. index is the Raft index of a state that offers it. On a host,
// Offer returns [ErrWitnessKeys] for the keys of a witness, which a deceived leader may send.
func (k *Keyring) Offer(next Secret, index uint64) error {
	k.updateMu.Lock()
	defer k.updateMu.Unlock()
	if next.IsForWitness() && !k.IsWitness() {
		return ErrWitnessKeys
	}
	held := k.Fingerprints()
	fingerprint := next.Fingerprint()
	if fingerprint == held.Current || fingerprint == held.Next {
		return nil
	}
	k.add(next)
	held.Next = fingerprint
	held.Since = index
	return k.switchTo(held)
}

// Replace discards all secrets in favor of the given one. A node that missed a rotation uses it to catch up.
func (k *Keyring) Replace(secret Secret) error {
	k.updateMu.Lock()
	defer k.updateMu.Unlock()
	k.add(secret)
	if err := k.switchTo(Fingerprints{Current: secret.Fingerprint()}); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.outdated = false
	return nil
}

// Follow brings this node's secrets, and the list of former secrets, in line with the replicated state.
func (k *Keyring) Follow(view *state.State) error {
	k.updateMu.Lock()
	defer k.updateMu.Unlock()

	k.mu.Lock()
	before := k.fingerprints
	wanted := FollowRotation(view, before)
	if k.nextInUse {
		wanted = wanted.useNext()
	}
	k.nextInUse = false
	k.mu.Unlock()

	if wanted != before {
		if err := k.switchTo(wanted); err != nil {
			return err
		}
	}
	former := formerSecrets(view.Trust)
	formerChanged := len(former) != len(formerSecrets(k.trust)) || view.Trust.Current != k.trust.Current
	if formerChanged {
		if err := k.Credentials.SetFormer(former); err != nil {
			return err
		}
	}
	k.trust = view.Trust
	return nil
}

// formerSecrets returns the cluster's former secrets, oldest first. In the use phase that includes the previous secret,
// although it is still accepted, so that a node without the next secret learns why it cannot verify its peers.
func formerSecrets(t state.Trust) []state.FormerSecret {
	former := slices.Clone(t.Former)
	if r := t.Rotation; r != nil && r.Phase == state.PhaseUse {
		former = append(former, state.FormerSecret{Key: r.Key, Link: r.Link})
	}
	return former
}

func (k *Keyring) add(secret Secret) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.secrets[secret.Fingerprint()] = secret
}

// lookUp returns the secret to use and the other accepted secrets.
func (k *Keyring) lookUp(held Fingerprints) (current Secret, also []Secret) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, fingerprint := range []string{held.Next, held.Former} {
		if fingerprint != "" {
			also = append(also, k.secrets[fingerprint])
		}
	}
	return k.secrets[held.Current], also
}

// switchTo saves the given secrets, applies them to TLS and gossip, and forgets all others. The caller must hold
// k.updateMu.
func (k *Keyring) switchTo(held Fingerprints) error {
	current, also := k.lookUp(held)
	err := k.options.Dir.ChangeIdentity(func(id *storage.Identity) {
		id.Secret = current.Bytes()
		id.NextSince = held.Since
		id.Next = nil
		if next, ok := k.Find(held.Next); ok {
			id.Next = next.Bytes()
		}
		id.Accepted = nil
		if former, ok := k.Find(held.Former); ok {
			id.Accepted = [][]byte{former.Bytes()}
		}
	})
	if err != nil {
		return fmt.Errorf("save the cluster secrets: %w", err)
	}
	if err := k.Credentials.SetSecrets(current, also...); err != nil {
		return err
	}
	key, otherKeys := gossipKeys(current, also)
	if err := k.options.SetGossipKeys(key, otherKeys...); err != nil {
		return err
	}
	k.options.Log.Info("cluster secrets changed", "current", held.Current, "next", held.Next, "former", held.Former)

	k.mu.Lock()
	defer k.mu.Unlock()
	k.fingerprints = held
	maps.DeleteFunc(k.secrets, func(fingerprint string, _ Secret) bool {
		return fingerprint != held.Current && fingerprint != held.Next && fingerprint != held.Former
	})
	return nil
}

// observeHandshake records what a handshake revealed about a peer's secret; see [Credentials.OnHandshake].
func (k *Keyring) observeHandshake(node, fingerprint string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case err == nil && fingerprint == k.fingerprints.Next:
		k.nextInUse = true
		k.Changed.Notify()
	case err == nil:
		delete(k.outdatedNodes, node)
		if k.outdated && fingerprint == k.fingerprints.Current {
			k.outdated = false
			k.Changed.Notify()
		}
	case errors.Is(err, ErrRotated) && !k.outdated:
		k.outdated = true
		k.options.Log.Error("the cluster secret was rotated, and this node still has a former one",
			"peer", node, "remedy", OutdatedRemedy)
		k.Changed.Notify()
	case errors.Is(err, ErrFormerSecret):
		k.addOutdatedNode(node)
	}
}

// addOutdatedNode lists a peer that connected with a former secret. The caller must hold k.mu.
func (k *Keyring) addOutdatedNode(node string) {
	k.expireOutdatedNodes()
	if _, listed := k.outdatedNodes[node]; !listed {
		if len(k.outdatedNodes) >= maxOutdated {
			return
		}
		k.options.Log.Warn("rejected a peer that has a former cluster secret",
			"peer", node, "remedy", "unless it was evicted, "+OutdatedNodeRemedy)
	}
	k.outdatedNodes[node] = time.Now()
}

// expireOutdatedNodes forgets peers that have stopped connecting. The caller must hold k.mu.
func (k *Keyring) expireOutdatedNodes() {
	maps.DeleteFunc(k.outdatedNodes, func(_ string, lastSeen time.Time) bool {
		return time.Since(lastSeen) > outdatedRetention
	})
}
