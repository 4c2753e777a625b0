package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"strings"

	"vipd/storage"
)

// Errors of ParseToken.
var (
	// ErrNotToken: the text is not a token of this version.
	ErrNotToken = errors.New(`this is not a join token: one starts with "` + tokenPrefix + `"`)
	// ErrDamagedToken: characters of the token are missing, or were changed or added.
	ErrDamagedToken = errors.New("the join token is incomplete or damaged; copy all of it")
)

// Token contains everything that a new node needs to join.
type Token struct {
	Cluster string
	Secret  Secret
	Peers   []storage.Peer
	// Ticket can be exchanged for the secret. nil: the token contains the secret itself.
	Ticket *Ticket
}

// Ticket is a key that members exchange for the secret, once or until a given time. It has no other use.
type Ticket struct {
	Authority ed25519.PublicKey // verifies the members' certificates
	Key       [ticketKeySize]byte
}

const ticketKeySize = 32

const (
	tokenPrefix = "vipd1-" // contains the version of the format
	sumSize     = 4
)

var (
	encoding   = base64.RawURLEncoding.Strict()
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// tokenContent is the encoded part of a token, in DER.
type tokenContent struct {
	Cluster   string `asn1:"utf8"`
	Authority []byte // of the ticket; empty: there is none
	Key       []byte // of the ticket, or else the secret
	Peers     []storage.Peer
}

// LogValue omits the secret. String does not.
func (t Token) LogValue() slog.Value { return slog.StringValue("token of cluster " + t.Cluster) }

// String returns the token as one word. It contains the secret, or the ticket's key.
//
//	vipd1- base64url( tokenContent  CRC32C [4] )
func (t Token) String() string {
	c := tokenContent{Cluster: t.Cluster, Key: t.Secret.key[:], Peers: t.Peers}
	if t.Ticket != nil {
		c.Authority, c.Key = t.Ticket.Authority, t.Ticket.Key[:]
	}
	b, err := asn1.Marshal(c)
	if err != nil {
		panic(err) // only for names that are not UTF-8
	}
	return tokenPrefix + encoding.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
}

// ParseToken parses the result of String. It ignores white space, which terminals may insert. Errors: ErrNotToken,
// ErrDamagedToken.
func ParseToken(s string) (Token, error) {
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(s), ""), tokenPrefix)
	if !ok {
		return Token{}, ErrNotToken
	}
	b, err := encoding.DecodeString(text)
	if err != nil || len(b) < sumSize {
		return Token{}, ErrDamagedToken
	}
	b, sum := b[:len(b)-sumSize], b[len(b)-sumSize:]
	var c tokenContent
	if rest, err := asn1.Unmarshal(b, &c); err != nil || len(rest) > 0 || binary.BigEndian.Uint32(sum) != crc32.Checksum(b, castagnoli) ||
		len(c.Key) != secretSize || len(c.Authority)%ed25519.PublicKeySize != 0 {
		return Token{}, ErrDamagedToken
	}
	t := Token{Cluster: c.Cluster, Peers: c.Peers}
	if len(c.Authority) == 0 {
		t.Secret = Secret{key: [secretSize]byte(c.Key)}
	} else {
		t.Ticket = &Ticket{Authority: c.Authority, Key: [ticketKeySize]byte(c.Key)}
	}
	return t, nil
}

// TicketProto is the application protocol of nodes that have a ticket and no certificate. It is used only for redeeming
// the ticket.
const TicketProto = "vipd-ticket/1"

// NewTicket returns a ticket for the cluster with this secret.
func NewTicket(of Secret) *Ticket {
	t := &Ticket{Authority: of.Public()}
	rand.Read(t.Key[:])
	return t
}

// TicketHash returns what members store in order to recognise the ticket with this key, and whether it is good for a witness alone. The
// ticket cannot be derived from it, and it takes the secret to make one that members accept. So nobody else can, even if he writes into
// the log.
func (s Secret) TicketHash(key []byte, witness bool) string {
	purpose := "vipd ticket 1"
	if witness {
		purpose = "vipd witness ticket 1"
	}
	mac := hmac.New(sha256.New, s.derive(purpose))
	mac.Write(key)
	return hex.EncodeToString(mac.Sum(nil))
}

// Dial connects to a member at addr to redeem the ticket. It verifies the member by the authority's key in the ticket.
// The member does not verify this side. Errors: ErrRotated, ErrWrongSecret, ErrWrongCluster.
func (t *Ticket) Dial(ctx context.Context, dial DialFunc, addr, cluster string) (net.Conn, error) {
	raw, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	client := tls.Client(raw, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{TicketProto},
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, //nolint:gosec // VerifyConnection replaces it
		VerifyConnection:       func(cs tls.ConnectionState) error { return t.verify(cs, cluster) },
	})
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, errors.Join(err, raw.Close()))
	}
	return client, nil
}

func (t *Ticket) verify(cs tls.ConnectionState, cluster string) error {
	if len(cs.PeerCertificates) == 0 || cs.NegotiatedProtocol != TicketProto {
		return errors.New("the member does not accept join tokens")
	}
	if !signed(cs.PeerCertificates[0], t.Authority) {
		if succeeds(cs.PeerCertificates, t.Authority) {
			return fmt.Errorf("%w: %w", ErrWrongSecret, ErrRotated)
		}
		return ErrWrongSecret
	}
	id, err := certifiedID(cs.PeerCertificates[0])
	if err == nil && id.cluster != cluster {
		err = fmt.Errorf("%w: %s, the join token is for %s", ErrWrongCluster, id.cluster, cluster)
	}
	return err
}
