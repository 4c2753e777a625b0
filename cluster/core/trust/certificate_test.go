package trust

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/storage"
)

// formerly returns what the state records after rotations through the given secrets.
func formerly(t *testing.T, secrets ...Secret) (former []state.FormerSecret) {
	t.Helper()
	for i := range len(secrets) - 1 {
		link, err := Succession(secrets[i], secrets[i+1])
		check(t, err)
		former = append(former, state.FormerSecret{Key: secrets[i].Public(), Link: link})
	}
	return former
}

// A node that has missed rotations learns that from its peers, and they learn it from its certificate. Both reject the
// connection.
func TestMissedRotationIsRecognized(t *testing.T) {
	first := NewSecret()
	second := NewSecret()
	third := NewSecret()
	current := credentials(t, "c1", "current", third)
	check(t, current.SetFormer(formerly(t, first, second, third)))
	addr := startEcho(t, current)
	for what, tc := range map[string]struct {
		secret      Secret
		here, there error // on the outdated node, and on the current one
	}{
		"one rotation missed":  {second, ErrRotated, ErrFormerSecret},
		"two rotations missed": {first, ErrRotated, ErrFormerSecret},
		"a stranger":           {NewSecret(), ErrWrongSecret, ErrWrongSecret},
	} {
		old := credentials(t, "c1", "old", tc.secret)
		_, err := greeting(t, old, addr, "", rpcProto)
		if !errors.Is(err, tc.here) || !errors.Is(err, ErrWrongSecret) ||
			what == "a stranger" && errors.Is(err, ErrRotated) {
			t.Errorf("%s: the outdated node got %v, want %v", what, err, tc.here)
		}
		_, err = greeting(t, current, startEcho(t, old), "", rpcProto)
		if !errors.Is(err, tc.there) || !errors.Is(err, ErrWrongSecret) ||
			what == "a stranger" && errors.Is(err, ErrFormerSecret) {
			t.Errorf("%s: the current node got %v, want %v", what, err, tc.there)
		}
	}
}

// A witness has a key that the CA has certified. A certificate signed with that key must not pass for a rotation or a
// recovery, which would make the hosts stop serving.
func TestWitnessCannotSignSuccessor(t *testing.T) {
	secret := NewSecret()
	witness := witnessCredentials(t, "c1", "w", secret, 1)
	own := witness.current.Load().cert
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"c1-g9-00"}, CommonName: "w"},
		NotBefore: notBefore,
		NotAfter:  notAfter,
	}
	forged, err := x509.CreateCertificate(rand.Reader, template, own.Leaf, public, own.PrivateKey)
	check(t, err)
	*own = tls.Certificate{Certificate: [][]byte{forged, own.Leaf.Raw}, PrivateKey: private}

	host := credentials(t, "c1", "a", secret)
	_, err = greeting(t, host, startEcho(t, witness), "", rpcProto)
	if !errors.Is(err, ErrWrongSecret) || errors.Is(err, ErrRotated) || host.LastWrongCluster() != nil {
		t.Errorf("got %v and wrong cluster %v, want only %v", err, host.LastWrongCluster(), ErrWrongSecret)
	}
}

func TestVerifySuccessor(t *testing.T) {
	const recovered = "c1-g2-00"
	first := NewSecret()
	second := NewSecret()
	foreign := NewSecret()
	rotated := credentials(t, recovered, "b", second)
	check(t, rotated.SetFormer(formerly(t, first, second)))
	for name, tc := range map[string]struct {
		peer   *Credentials
		secret Secret // in the token
		want   error
	}{
		"same secret":               {credentials(t, recovered, "b", first), first, nil},
		"rotated secret":            {rotated, second, nil},
		"made-up cluster":           {credentials(t, recovered, "b", foreign), foreign, ErrWrongSecret},
		"real host, made-up secret": {rotated, foreign, ErrWrongSecret},
		"real host, made-up ID":     {credentials(t, "c1", "b", first), first, ErrWrongCluster},
		"witness":                   {witnessCredentials(t, recovered, "w", first, 1), first, ErrPeerIsWitness},
	} {
		token := Token{Cluster: recovered, Secret: tc.secret, Peers: []storage.Peer{{Address: startEcho(t, tc.peer)}}}
		err := credentials(t, "c1", "a", first).VerifySuccessor(deadline(t), token)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// The decision to send the secret is made on the connection that would carry it.
func TestHostCallClientRejectsWitness(t *testing.T) {
	secret := NewSecret()
	addr := startEcho(t, witnessCredentials(t, "c1", "w", secret, 1))
	client := NewHostCallClient(credentials(t, "c1", "a", secret), "w")
	defer client.Close()
	if err := client.Call(deadline(t), addr, "secret", "confidential", nil); !errors.Is(err, ErrPeerIsWitness) {
		t.Errorf("got %v, want %v", err, ErrPeerIsWitness)
	}
}

// Succession certificates are public. A peer that has them, but not the newest key, is not a successor.
func TestCopiedSuccessionProvesNothing(t *testing.T) {
	first, second := NewSecret(), NewSecret()
	thief := credentials(t, "c1", "thief", NewSecret())
	check(t, thief.SetFormer(formerly(t, first, second)))
	_, err := greeting(t, credentials(t, "c1", "old", first), startEcho(t, thief), "", rpcProto)
	if !errors.Is(err, ErrWrongSecret) || errors.Is(err, ErrRotated) {
		t.Errorf("the peer was accepted as a successor: %v", err)
	}
}

// Connections that use a removed secret are closed. Others stay open.
func TestConnectionsEndWithTheirSecret(t *testing.T) {
	old, next := NewSecret(), NewSecret()
	server := credentials(t, "c1", "server", next, old)
	m := startMux(t, server)
	addr := m.inner.Addr().String()
	connect := func(secret Secret, also Secret) (client *Conn, accepted *Conn) {
		client, err := credentials(t, "c1", "client", secret, also).Dial(deadline(t), addr, "", rpcProto)
		check(t, err)
		t.Cleanup(func() { client.Close() })
		conn, err := m.Listener(rpcProto).Accept()
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		return client, conn.(*Conn)
	}
	bad, _ := connect(old, next)
	good, accepted := connect(next, old)
	check(t, server.SetSecrets(next))
	requireCloses(t, bad)
	go func() { _, _ = io.WriteString(accepted, "x") }()
	check(t, good.SetReadDeadline(time.Now().Add(testTimeout)))
	if _, err := good.Read(make([]byte, 1)); err != nil {
		t.Errorf("connection with the remaining secret: %v", err)
	}
	go func() {
		if conn, err := m.Listener(rpcProto).Accept(); err == nil {
			_, _ = io.WriteString(conn, "welcome")
			conn.Close()
		}
	}()
	if text, _ := greeting(t, credentials(t, "c1", "client", old, next), addr, "", rpcProto); text != "" {
		t.Error("the dropped secret is accepted")
	}
}

// The fingerprint is the only visible property of a secret, so it must not change between versions.
func TestFingerprint(t *testing.T) {
	secret, err := SecretFromBytes(make([]byte, secretSize))
	check(t, err)
	diff(t, "fingerprint", fingerprintOf(secret.Public()), secret.Fingerprint())
	diff(t, "length", 32, len(secret.Fingerprint()))
	if NewSecret().Fingerprint() == secret.Fingerprint() {
		t.Error("two secrets have one fingerprint")
	}
}

// An evicted host can still issue certificates with the former secret, and the status lists their names.
func TestCertificateWithInvalidNameIsRejected(t *testing.T) {
	cert, err := issue(NewSecret().authorityKey(), peerID{cluster: "c1", node: "\x1b[2J"})
	check(t, err)
	if id, err := certifiedID(cert.Leaf); err == nil {
		t.Errorf("accepted the name %q", id.node)
	}
}
