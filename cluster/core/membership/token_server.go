package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"

	"vipd/cluster/core/proposer"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/platform"
	"vipd/cluster/spec"
)

const (
	// failedTokenRate is how many invalid tokens per second one source address may present.
	failedTokenRate = 2
	// tokenLagTimeout is how long a follower waits for a token that may be newer than its view.
	tokenLagTimeout = time.Second
)

var errTooManyTokens = errors.New("too many tokens were refused for this address; wait a few seconds")

// ErrWitnessToken is returned when a daemon that is not a witness presents the token of a witness. That daemon would have the
// privileges of a host, but could not verify the specification.
var ErrWitnessToken = errors.New("this token admits only a witness: set `witness: true` in the node file and restart vipd, " +
	"or get a token for a host with `vipctl token`")

// TokenServer exchanges join tokens for the cluster secret. Its clients are not authenticated.
type TokenServer struct {
	log        *slog.Logger
	proposer   *proposer.Proposer
	signer     *signing.Signer
	keyring    *trust.Keyring
	failures   *platform.RateLimiter
	rejections *platform.RejectionLog
}

// NewTokenServer returns a TokenServer. Pass its Serve method to [trust.Mux.ServeTickets].
func NewTokenServer(
	log *slog.Logger, proposer *proposer.Proposer, signer *signing.Signer, keyring *trust.Keyring,
) *TokenServer {
	return &TokenServer{
		log:        log,
		proposer:   proposer,
		signer:     signer,
		keyring:    keyring,
		failures:   platform.NewRateLimiter(failedTokenRate),
		rejections: platform.NewRejectionLog(log, "join"),
	}
}

// Serve handles one TokenRequest on conn.
func (s *TokenServer) Serve(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline) // If this fails, so does the read.
	source := platform.HostOf(conn.RemoteAddr())

	var request TokenRequest
	if err := json.NewDecoder(io.LimitReader(conn, maxTokenMessageBytes)).Decode(&request); err != nil {
		s.rejections.Add(source, err)
		return
	}
	var response TokenResponse
	if secret, err := s.redeem(ctx, request, source); err != nil {
		s.rejections.Add(source, err)
		response.Error = err.Error()
	} else {
		s.log.Info("join token accepted", "from", source, "host", request.Node, "witness", secret.IsForWitness())
		response.Secret = secret.Bytes()
	}
	_ = json.NewEncoder(conn).Encode(response) // A client that misses the response can repeat its attempt.
}

// redeem records the use of a token, and returns the secret or the keys of a witness. An unknown or used token is
// refused without a commit, and before anything about the cluster is revealed.
func (s *TokenServer) redeem(ctx context.Context, request TokenRequest, source string) (trust.Secret, error) {
	secret := s.keyring.Current()
	if secret.IsForWitness() {
		return trust.Secret{}, trust.ErrWitness
	}
	if !s.failures.Admit(source, time.Now()) {
		return trust.Secret{}, errTooManyTokens
	}
	hash, witnessOnly, err := s.findToken(ctx, secret, request)
	if err != nil {
		return trust.Secret{}, err
	}
	s.failures.Refund(source, time.Now())
	use := &state.UseToken{Hash: hash, Attempt: request.attemptID(), Node: request.Node}
	if witnessOnly && !request.Witness {
		return trust.Secret{}, ErrWitnessToken
	}
	if err := s.checkAdmissible(request); err != nil {
		return trust.Secret{}, err
	}
	if err := s.proposer.Commit(ctx, state.Command{SetToken: &state.SetToken{Use: use}}); err != nil {
		return trust.Secret{}, err
	}
	view := s.proposer.Raft.View()
	if !witnessOnly && view.IsSingleUse(hash) {
		// A witness that has seen the token could otherwise erase this use from the log, and present the token as a host.
		if err := s.signer.SpendToken(ctx, hash, spentBy(hash, request)); err != nil {
			return trust.Secret{}, err
		}
	}
	if !request.Witness {
		return secret, nil
	}
	return secret.ForWitness(view.Cluster, request.Node, view.Index)
}

// spentBy returns the entry of [state.Signature.SpentTokens] that lets the request which has spent a token be repeated.
func spentBy(hash string, request TokenRequest) string { return hash + "/" + request.attemptID() }

// findToken returns the hash under which the state records the request's token, and whether the token admits only a
// witness.
func (s *TokenServer) findToken(
	ctx context.Context, secret trust.Secret, request TokenRequest,
) (hash string, witnessOnly bool, err error) {
	hostHash := secret.TicketHash(request.Key, false)
	witnessHash := secret.TicketHash(request.Key, true)
	known := func(view *state.State) bool { return view.HasToken(hostHash) || view.HasToken(witnessHash) }
	if !s.proposer.Raft.Leads() {
		ctx, cancel := context.WithTimeout(ctx, tokenLagTimeout)
		defer cancel()
		_ = s.proposer.WaitFor(ctx, known) // A timeout means an unknown token, which is handled below.
	}

	view := s.proposer.Raft.View()
	if !known(view) {
		return "", false, state.ErrNoToken
	}
	hash = hostHash
	if view.HasToken(witnessHash) {
		hash = witnessHash
	}
	if view.IsTokenUsed(hash, request.attemptID()) {
		return "", false, state.ErrTokenUsed
	}
	// The secret depends only on facts that a witness cannot forge.
	wantsSecret := hash == hostHash && !request.Witness
	spent := view.Signature.SpentTokens
	switch {
	case wantsSecret && slices.Contains(spent, hash) && !slices.Contains(spent, spentBy(hash, request)):
		return "", false, state.ErrNoToken
	case trust.TicketHasExpired(request.Key, time.Now()):
		return "", false, state.ErrTokenExpired
	}
	return hash, hash == witnessHash, nil
}

// checkAdmissible returns the reason why the cluster would refuse the node, so that its token is not used up in vain.
func (s *TokenServer) checkAdmissible(request TokenRequest) error {
	if spec.NodeName.Check(request.Node) != nil {
		return fmt.Errorf("%q is not a valid node name", spec.Short(request.Node))
	}
	if err := s.proposer.CheckCommandVersion(request.Node, request.MaxCommandVersion); err != nil {
		return err
	}
	view := s.proposer.Raft.View()
	member := view.Nodes[request.Node]
	switch {
	case member == nil:
		return nil
	case request.Witness && !member.IsWitness():
		return fmt.Errorf("%w: %s is a member, and not a witness", state.ErrWrongDataDir, request.Node)
	case member.Live() && !member.Leaving && member.DataDirID != request.DataDirID:
		return nameInUseError(member)
	}
	return view.CheckNameFree(request.Node, request.DataDirID)
}
