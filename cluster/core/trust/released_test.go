package trust

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"vipd/e2e/frozen"
	"vipd/storage"
)

// releasedSecret is the secret from which all fixtures are derived.
var releasedSecret = Secret{key: [secretSize]byte([]byte("the secret of the released tests"))}

// Nodes that derive different keys from one secret cannot talk to each other.
func TestKeysOfFormerReleases(t *testing.T) {
	s, message := releasedSecret, []byte("message")
	frozen.Same(t, "keys.txt", frozen.Unmarked, []string{
		fmt.Sprintf("gossip key %x", s.GossipKey()),
		fmt.Sprintf("certificate authority %x", []byte(s.Public())),
		fmt.Sprintf("specification MAC %x", s.SpecificationMAC(message)),
		"fingerprint " + s.Fingerprint(),
		"ticket " + s.TicketHash(message, false),
		"witness ticket " + s.TicketHash(message, true),
	})
	frozen.Names(t, "protocols.txt", []string{RaftProtocol, CallProtocol, TicketProtocol})
}

// Tokens are kept in machine images and scripts, and one with the secret never expires.
func TestTokensOfFormerReleases(t *testing.T) {
	const cluster = "0123456789abcdef-g2-ab12"
	peers := []storage.Peer{{Name: "a", Gossip: "192.0.2.1:7956", Address: "192.0.2.1:7957"}}
	expires := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	write := func() []byte {
		return frozen.JSON(t, map[string]string{
			"secret": Token{Cluster: cluster, Peers: peers, Secret: releasedSecret}.String(),
			"ticket": Token{Cluster: cluster, Peers: peers, Ticket: NewTicket(releasedSecret, expires)}.String(),
		})
	}
	marker := frozen.Marker{Name: "tokenPrefix", Value: strings.Trim(tokenPrefix, "vipd-")}
	frozen.Samples(t, "tokens.json", marker, write, func(t *testing.T, sample []byte) {
		for kind, text := range frozen.Parse[map[string]string](t, sample) {
			token, err := ParseToken(text)
			check(t, err)
			diff(t, kind+": cluster", cluster, token.Cluster)
			diff(t, kind+": peers", peers, token.Peers)
			diff(t, kind+": fingerprint", releasedSecret.Fingerprint(), token.Fingerprint())
			if kind == "ticket" {
				diff(t, "expired before its time", false, TicketHasExpired(token.Ticket.Key[:], expires))
				diff(t, "expired after its time", true, TicketHasExpired(token.Ticket.Key[:], expires.Add(time.Second)))
			}
		}
	})
}

// A witness cannot issue its keys again, so it keeps them through every upgrade.
func TestWitnessKeysOfFormerReleases(t *testing.T) {
	want := peerID{cluster: "c1", node: "w", witness: true, issuedAt: 7}
	write := func() []byte {
		keys, err := releasedSecret.ForWitness(want.cluster, want.node, want.issuedAt)
		check(t, err)
		return keys.Bytes()
	}
	frozen.Samples(t, "witness.der", frozen.Unmarked, write, func(t *testing.T, sample []byte) {
		keys, err := SecretFromBytes(sample)
		check(t, err)
		diff(t, "gossip key", releasedSecret.GossipKey(), keys.GossipKey())
		cert, err := keys.certificate(want)
		check(t, err)
		if got, err := certifiedID(cert.Leaf); err != nil || got != want {
			t.Errorf("the certificate is for %+v, want %+v: %v", got, want, err)
		}
		host := credentials(t, want.cluster, "a", releasedSecret)
		requireServes(t, credentials(t, want.cluster, want.node, keys), startEcho(t, host))
	})
}
