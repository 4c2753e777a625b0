package membership

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"vipd/cluster/core/trust"
)

const (
	// tokenTimeout limits one exchange of a join token, which includes a commit.
	tokenTimeout         = 10 * time.Second
	maxTokenMessageBytes = 4 << 10
)

// TokenRequest presents the key of a join token to a [TokenServer].
type TokenRequest struct {
	Key     []byte `json:"key"`
	Attempt string `json:"attempt"` // random, and the same in a retry
	Node    string `json:"node"`
	// DataDirID is set if the node already has a data directory of this cluster.
	DataDirID string `json:"data_dir_id,omitempty"`
	// MaxCommandVersion is the newest command version that the node can decode.
	MaxCommandVersion int `json:"max_command_version,omitempty"`
	// Witness asks for the keys of a witness instead of the secret.
	Witness bool `json:"witness,omitempty"`
}

// attemptID returns the value of state.UseToken.Attempt. It covers the name and the role, so that a retry can only
// obtain what the first request did.
func (r TokenRequest) attemptID() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %t", r.Attempt, r.Node, r.Witness))
	return hex.EncodeToString(sum[:16])
}

// TokenResponse carries either the cluster secret (or the keys of a witness), or the reason for a refusal.
type TokenResponse struct {
	Secret []byte `json:"secret,omitempty"`
	Error  string `json:"error,omitempty"`
}

// RedeemToken exchanges a token with a ticket for one with the cluster secret. It tries the token's hosts in order.
func RedeemToken(
	ctx context.Context, dial trust.DialFunc, token trust.Token, request TokenRequest, progress func(string),
) (trust.Token, error) {
	request.Key = token.Ticket.Key[:]
	lastErr := errors.New("the token lists no members")
	var refusal error
	for _, peer := range token.Peers {
		progress("presenting the token to " + peer.Address + " (TCP)")
		response, err := presentToken(ctx, dial, token, peer.Address, request)
		switch {
		case errors.Is(err, trust.ErrRotated):
			return trust.Token{}, ErrFormerToken
		case err != nil:
			lastErr = err
		case response.Error != "":
			// The member may be partitioned and not know the token, so try the others. The first member created the
			// token, and its refusal is the most accurate.
			if refusal == nil {
				refusal = errors.New(response.Error)
			}
		default:
			secret, err := trust.SecretFromBytes(response.Secret)
			return trust.Token{Cluster: token.Cluster, Secret: secret, Peers: token.Peers}, err
		}
	}
	if refusal != nil {
		return trust.Token{}, refusal
	}
	return trust.Token{}, fmt.Errorf("cannot reach any of the token's members on its cluster port: %w; %s",
		lastErr, unreachableRemedy(token, lastErr))
}

// unreachableRemedy returns the advice for a token whose members cannot be reached. dialErr is the last error.
func unreachableRemedy(token trust.Token, dialErr error) string {
	switch {
	case len(token.Peers) > 0 && isLoopback(token.Peers[0].Address):
		return "the node that printed the token listens on a loopback address, so set `listen` in its node file, " +
			"restart its vipd and print a new token"
	case len(token.Peers) == 1 && dialedOwnAddress(dialErr):
		return "the token has this host's own address, as happens if every host has the same one on a NAT interface; " +
			"set `listen` on each host to an address on the cluster's network, restart vipd and print a new token"
	}
	return "if this host or the member uses an address on the wrong network, set `listen` in that host's node file, " +
		"restart its vipd and print a new token; otherwise `vipctl doctor` on the member checks the firewall"
}

// dialedOwnAddress reports whether err is that of a connection whose source and destination have the same IP address.
func dialedOwnAddress(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return false
	}
	source, hasSource := failure.Source.(*net.TCPAddr)
	destination, hasDestination := failure.Addr.(*net.TCPAddr)
	return hasSource && hasDestination && source.IP.Equal(destination.IP)
}

// isLoopback reports whether address is a loopback address with a port.
func isLoopback(address string) bool {
	at, err := netip.ParseAddrPort(address)
	return err == nil && at.Addr().IsLoopback()
}

// presentToken sends a TokenRequest to one member and returns the response.
func presentToken(
	ctx context.Context, dial trust.DialFunc, token trust.Token, address string, request TokenRequest,
) (TokenResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	conn, err := token.Ticket.Dial(ctx, dial, address, token.Cluster)
	if err != nil {
		return TokenResponse{}, err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline) // If this fails, so does the write.
	if err := json.NewEncoder(conn).Encode(request); err != nil {
		return TokenResponse{}, fmt.Errorf("send the token to %s: %w", address, err)
	}
	var response TokenResponse
	if err := json.NewDecoder(io.LimitReader(conn, maxTokenMessageBytes)).Decode(&response); err != nil {
		return TokenResponse{}, fmt.Errorf("read the response of %s to the token: %w", address, err)
	}
	return response, nil
}
