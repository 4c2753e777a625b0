package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"time"
)

const ticketKeySize = 32

// Ticket is a random key that a host of the cluster exchanges for the secret. The replicated state decides how often
// and for how long. The key also begins with its time of expiry, because a witness can forge the state.
type Ticket struct {
	Authority ed25519.PublicKey // of the cluster's CA, to verify the host before the key is sent
	Key       [ticketKeySize]byte
}

// NewTicket returns a new ticket for the cluster with the given secret.
func NewTicket(secret Secret, expires time.Time) *Ticket {
	t := &Ticket{Authority: secret.Public()}
	rand.Read(t.Key[:])
	binary.BigEndian.PutUint64(t.Key[:], uint64(expires.Unix()+1))
	return t
}

// TicketHasExpired reports whether the key of a ticket is too old or malformed.
func TicketHasExpired(key []byte, now time.Time) bool {
	return len(key) != ticketKeySize || now.Unix() >= int64(binary.BigEndian.Uint64(key))
}

// Dial connects to the host at addr in order to redeem the ticket. The host is authenticated; the caller is not.
//
// A witness is rejected with ErrPeerIsWitness, because it could redeem the ticket for itself. The other errors of the
// handshake are ErrRotated, ErrWrongSecret and ErrWrongCluster.
func (t *Ticket) Dial(ctx context.Context, dial DialFunc, addr, cluster string) (net.Conn, error) {
	verifier, err := newVerifier([]ed25519.PublicKey{t.Authority}, nil)
	if err != nil {
		return nil, err
	}
	config := baseConfig(TicketProtocol)
	config.InsecureSkipVerify = true // VerifyConnection verifies the chain.
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol != TicketProtocol {
			return errors.New("peer does not accept join tokens")
		}
		return verifier.verifyHost(cs.PeerCertificates, cluster)
	}
	conn, err := dialTLS(ctx, dial, addr, config)
	if err != nil {
		return nil, err
	}
	return conn, nil
}
