package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/machine"
	"vipd/cluster/spec"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

const (
	// tokenLimit bounds the exchange of a join token, which takes a commit.
	tokenLimit = 10 * time.Second
	// TokenRate is how many tokens a host may show each second.
	TokenRate = 2
	// maxTokenMessage is the size of a request or response, in bytes.
	maxTokenMessage = 4 << 10
)

// TokenRequest is what a host with a join token sends.
type TokenRequest struct {
	Key     []byte `json:"key"`
	Attempt string `json:"attempt"` // random; a host may repeat the same attempt
	Node    string `json:"node"`
	// Instance is the host's data directory, if it has one of this cluster. Reads is the newest version of commands that the
	// host reads.
	DataDirID         string `json:"data_dir_id,omitempty"`
	MaxCommandVersion int    `json:"max_command_version,omitempty"`
	Witness           bool   `json:"witness,omitempty"` // the host needs only the keys of a witness
}

// TokenResponse has the cluster's secret, or the keys of a witness, or the reason for a refusal.
type TokenResponse struct {
	Secret []byte `json:"secret,omitempty"`
	Error  string `json:"error,omitempty"`
}

// ServeToken serves one connection of a host that has a join token and no secret.
func (a *Admitter) ServeToken(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, tokenLimit)
	defer cancel()
	end, _ := ctx.Deadline()
	_ = conn.SetDeadline(end)
	var in TokenRequest
	var out TokenResponse
	if err := json.NewDecoder(io.LimitReader(conn, maxTokenMessage)).Decode(&in); err != nil {
		return
	}
	secret, err := a.useToken(ctx, in, conn.RemoteAddr())
	if err != nil {
		a.Refusals.Do(func() {
			a.Log.Warn("refused a join token", "from", conn.RemoteAddr(), "host", spec.Short(in.Node), "error", err)
		})
		out.Error = err.Error()
	} else {
		out.Secret = secret.Bytes()
		a.Log.Info("gave the secret to a host with a join token", "to", conn.RemoteAddr(), "host", in.Node, "witness", secret.IsForWitness())
	}
	_ = json.NewEncoder(conn).Encode(out) // the host went away: it can make the same attempt again
}

// useToken records that a token was used, and returns what it is exchanged for. It refuses an invalid one without a commit.
func (a *Admitter) useToken(ctx context.Context, in TokenRequest, from net.Addr) (none trust.Secret, err error) {
	if a.Keyring.IsWitness() {
		return none, errors.New("a witness cannot let hosts in; ask one of the cluster's hosts")
	}
	if !a.Attempts.Take(machine.HostOf(from), time.Now()) {
		return none, errors.New("too many tokens are shown at once; wait a few seconds")
	}
	if err := spec.NodeName.Check(in.Node); err != nil {
		return none, fmt.Errorf("%q cannot be a node's name", spec.Short(in.Node))
	}
	secret := a.Keyring.Current()
	hash, forWitness := secret.TicketHash(in.Key, false), secret.TicketHash(in.Key, true)
	known := func(s *state.State) bool { return s.HasToken(hash) || s.HasToken(forWitness) }
	switch {
	case known(a.view()):
	case a.Proposer.Raft.Leads():
		return none, state.ErrNoToken
	default:
		// The ticket may be newer than this node's view.
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if a.Proposer.WaitFor(limited, known) != nil {
			return none, state.ErrNoToken
		}
	}
	if a.view().HasToken(forWitness) {
		hash, in.Witness = forWitness, true
	}
	if a.view().IsTokenUsed(hash, in.Attempt) {
		return none, state.ErrTokenUsed // who finds a used token learns nothing else
	}
	if err := a.admissible(in); err != nil {
		return none, err
	}
	if in.Witness {
		if secret, err = secret.ForWitness(a.view().Cluster, in.Node); err != nil {
			return none, err
		}
	}
	return secret, a.Proposer.Commit(ctx, state.Command{SetToken: &state.SetToken{Use: &state.UseToken{Hash: hash, Attempt: in.Attempt, Node: in.Node}}})
}

// admissible returns why the cluster would refuse a host. Call it before the token is used up and the secret is sent.
func (a *Admitter) admissible(in TokenRequest) error {
	view := a.view()
	if err := a.Proposer.CheckCommandVersion(in.Node, in.MaxCommandVersion); err != nil {
		return err
	}
	if is := view.Nodes[in.Node]; in.Witness && is != nil && !is.IsWitness() {
		return fmt.Errorf("%w: %s is a member, and no witness", state.ErrWrongDataDir, in.Node)
	}
	return view.CheckNameFree(in.Node, in.DataDirID)
}

// RedeemToken exchanges a join token for one with the cluster's secret, at one of the token's members.
func RedeemToken(ctx context.Context, dial trust.DialFunc, token trust.Token, in TokenRequest, progress api.Progress) (trust.Token, error) {
	in.Key = token.Ticket.Key[:]
	last, refused := errors.New("the token names no members"), error(nil)
	for _, p := range token.Peers {
		progress("asking " + p.Address + " for the cluster's secret")
		taken, err := sendToken(ctx, dial, token, p.Address, in)
		switch {
		case errors.Is(err, trust.ErrRotated):
			return trust.Token{}, ErrFormerToken
		case err != nil:
			last = err
			continue
		case taken.Error != "":
			refused = errors.New(taken.Error) // by a member that may be cut off, and not know the token
			continue
		}
		secret, err := trust.SecretFromBytes(taken.Secret)
		return trust.Token{Cluster: token.Cluster, Secret: secret, Peers: token.Peers}, err
	}
	if refused != nil {
		return trust.Token{}, refused
	}
	return trust.Token{}, fmt.Errorf("none of the token's members accepted it: is one reachable from here, on its cluster port? %w", last)
}

// sendToken shows a join token to a member and returns its answer.
func sendToken(ctx context.Context, dial trust.DialFunc, token trust.Token, address string, in TokenRequest) (TokenResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenLimit)
	defer cancel()
	conn, err := token.Ticket.Dial(ctx, dial, address, token.Cluster)
	if err != nil {
		return TokenResponse{}, err
	}
	defer conn.Close()
	end, _ := ctx.Deadline()
	_ = conn.SetDeadline(end)
	var out TokenResponse
	if err := json.NewEncoder(conn).Encode(in); err != nil {
		return out, fmt.Errorf("show the token to %s: %w", address, err)
	}
	if err := json.NewDecoder(io.LimitReader(conn, maxTokenMessage)).Decode(&out); err != nil {
		return out, fmt.Errorf("read the answer of %s to the token: %w", address, err)
	}
	return out, nil
}

// AdoptSecret replaces this node's secret by that of a join token, if a member accepts it. A node that missed a rotation
// needs that.
func (j *Joiner) AdoptSecret(ctx context.Context, token trust.Token) error {
	credentials, err := j.Keyring.CredentialsWith(token.Secret)
	if err != nil {
		return err
	}
	calls := trust.NewCallClient(credentials, "")
	defer calls.Close()
	for _, p := range token.Peers {
		if p.Address == j.Request.Node.Address {
			continue
		}
		err = calls.Call(ctx, p.Address, "standing", struct{}{}, nil)
		if refused := (*trust.CallError)(nil); err == nil || errors.As(err, &refused) {
			j.Peers.Add(token.Peers)
			return j.Keyring.Replace(token.Secret)
		}
	}
	return fmt.Errorf("the token's secret differs from this node's, and no member accepts it: make a new token with `vipctl token` on a member: %w", err)
}
