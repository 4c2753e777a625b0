package trust

import (
	"crypto/ed25519"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"log/slog"
	"regexp"
	"strings"

	"vipd/storage"
)

// Errors of ParseToken.
var (
	// ErrNotToken means that the text is not a token, or is one of another format version.
	ErrNotToken = errors.New(`this is not a join token: tokens start with "` + tokenPrefix + `"`)
	// ErrDamagedToken means that the token was truncated or altered.
	ErrDamagedToken = errors.New("the join token is incomplete or damaged")
)

const (
	// MaxTokenPeers is the most members that a token lists.
	MaxTokenPeers = 5

	tokenPrefix    = "vipd1-" // includes the format version
	maxTokenLength = 4 << 10
	checksumSize   = 4
)

var (
	encoding   = base64.RawURLEncoding.Strict()
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	// clusterIDPattern matches a hexadecimal ID. A recovery appends a generation number and a random suffix.
	clusterIDPattern = regexp.MustCompile(`^[0-9a-f]{1,32}(-g[0-9]{1,9}-[0-9a-f]{1,16})?$`)
)

// Token contains everything that a new node needs to join a cluster. Exactly one of Secret and Ticket is set.
type Token struct {
	Cluster string
	Peers   []storage.Peer
	Secret  Secret
	Ticket  *Ticket
}

// tokenContent is the DER-encoded part of a token.
type tokenContent struct {
	Cluster   string `asn1:"utf8"`
	Authority []byte // empty if there is no ticket
	Key       []byte // the ticket's key, or else the secret
	Peers     []storage.Peer
}

// ParseToken parses the result of [Token.String]. It ignores white space, which terminals may insert. The error is
// ErrNotToken or ErrDamagedToken.
func ParseToken(text string) (Token, error) {
	encoded, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), tokenPrefix)
	if !ok {
		return Token{}, ErrNotToken
	}
	content, ok := decodeToken(encoded)
	if !ok || !content.valid() {
		return Token{}, ErrDamagedToken
	}
	token := Token{Cluster: content.Cluster, Peers: content.Peers}
	if len(content.Authority) == 0 {
		token.Secret = Secret{key: [secretSize]byte(content.Key)}
	} else {
		token.Ticket = &Ticket{Authority: content.Authority, Key: [ticketKeySize]byte(content.Key)}
	}
	return token, nil
}

func decodeToken(encoded string) (content tokenContent, ok bool) {
	if len(encoded) > maxTokenLength {
		return content, false
	}
	data, err := encoding.DecodeString(encoded)
	if err != nil || len(data) < checksumSize {
		return content, false
	}
	der := data[:len(data)-checksumSize]
	if binary.BigEndian.Uint32(data[len(der):]) != crc32.Checksum(der, castagnoli) {
		return content, false
	}
	rest, err := asn1.Unmarshal(der, &content)
	return content, err == nil && len(rest) == 0
}

func (c tokenContent) valid() bool {
	validAuthority := len(c.Authority) == 0 || len(c.Authority) == ed25519.PublicKeySize
	return validAuthority &&
		len(c.Key) == secretSize &&
		len(c.Peers) <= MaxTokenPeers &&
		clusterIDPattern.MatchString(c.Cluster)
}

// String encodes the token as one word, including the secret or the ticket's key:
//
//	"vipd1-" base64url(DER(tokenContent) CRC32C)
func (t Token) String() string {
	content := tokenContent{Cluster: t.Cluster, Key: t.Secret.key[:], Peers: t.Peers}
	if t.Ticket != nil {
		content.Authority = t.Ticket.Authority
		content.Key = t.Ticket.Key[:]
	}
	der, err := asn1.Marshal(content)
	if err != nil {
		panic(err) // Marshal fails only for strings that are not UTF-8.
	}
	checksum := crc32.Checksum(der, castagnoli)
	return tokenPrefix + encoding.EncodeToString(binary.BigEndian.AppendUint32(der, checksum))
}

// LogValue keeps the token's key out of logs.
func (t Token) LogValue() slog.Value { return slog.StringValue("token of cluster " + t.Cluster) }

// Fingerprint returns the fingerprint of the secret that the token contains, or that its ticket is exchanged for.
func (t Token) Fingerprint() string { return fingerprintOf(t.authority()) }

// authority returns the public key of the CA that the token belongs to.
func (t Token) authority() ed25519.PublicKey {
	if t.Ticket != nil {
		return t.Ticket.Authority
	}
	return t.Secret.Public()
}
