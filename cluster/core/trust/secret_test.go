package trust

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestSecretBytesRoundTrip(t *testing.T) {
	s := NewSecret()
	back, err := SecretFromBytes(s.Bytes())
	check(t, err)
	if back != s || s == NewSecret() || s.IsZero() {
		t.Fatal("the secret does not survive a round trip, is not random, or is zero")
	}
	for _, n := range []int{0, 31, 33} {
		if _, err := SecretFromBytes(make([]byte, n)); err == nil {
			t.Errorf("%d bytes were accepted", n)
		}
	}
}

// Nodes with different versions must derive the same keys, so the derivation must never change. The value was computed
// with Python's hmac according to RFC 5869, section 2.
func TestGossipKeyIsFixed(t *testing.T) {
	s, err := SecretFromBytes([]byte("0123456789abcdef0123456789abcdef"))
	check(t, err)
	diff(t, "gossip key", "17fbeff412b89041aa8f22d20978ee84197a634436d9de8d8d519cbdaec9dd9c",
		hex.EncodeToString(s.GossipKey()))
	diff(t, "authority's seed", "6d371b2bc9cae68a2175f5226ed44db2909bd6195e08bf42e1c15b2a199cc608",
		hex.EncodeToString(s.authorityKey().Seed()))
}

func TestSecretIsNotPrinted(t *testing.T) {
	s := NewSecret()
	nested := struct {
		S  Secret
		P  *Secret
		Pr Token
	}{s, &s, Token{Cluster: "c", Secret: s}}
	var out bytes.Buffer
	slog.New(slog.NewJSONHandler(&out, nil)).Info("x", "secret", s, "nested", nested, "token", nested.Pr)
	slog.New(slog.NewTextHandler(&out, nil)).Info("x", "secret", s, "pointer", &s, "token", nested.Pr)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d", "%o"} {
		fmt.Fprintf(&out, verb+verb, s, &s)
	}
	b := s.Bytes()
	for _, form := range []string{string(b), hex.EncodeToString(b), fmt.Sprint(b[:4])[1:10], encoding.EncodeToString(b)} {
		if strings.Contains(out.String(), form) {
			t.Errorf("output contains the secret as %q:\n%s", form, out.String())
		}
	}
	if _, err := json.Marshal(s); err == nil {
		t.Error("a secret was marshalled")
	}
}

func TestWitnessKeysCannotIssueCertificates(t *testing.T) {
	secret := NewSecret()
	given, err := secret.ForWitness("c", "w", 7)
	check(t, err)
	back, err := SecretFromBytes(given.Bytes())
	check(t, err)
	if !back.IsForWitness() || back.Fingerprint() != secret.Fingerprint() ||
		!bytes.Equal(back.GossipKey(), secret.GossipKey()) {
		t.Error("the keys are not the cluster's")
	}
	if _, err := back.ForWitness("c", "x", 7); err == nil {
		t.Error("a witness made keys for another one")
	}
	if _, err := Succession(back, NewSecret()); err == nil {
		t.Error("a witness replaced the secret")
	}
	cert, err := back.certificate(peerID{})
	check(t, err)
	id, err := certifiedID(cert.Leaf)
	check(t, err)
	diff(t, "certificate", fmt.Sprint(peerID{cluster: "c", node: "w", witness: true, issuedAt: 7}), fmt.Sprint(id))
	if bytes.Contains(given.Bytes(), secret.Bytes()) {
		t.Error("they contain the secret")
	}
}
