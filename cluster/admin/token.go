package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
)

// tokenLeaderTimeout is how long `vipctl token` waits for a leader. It covers an election.
const tokenLeaderTimeout = 8 * time.Second

// Token creates a join token. By default it is valid for one node and one hour, and does not contain the secret.
//
// Recording a token requires a quorum. Without one, Token returns an unrecorded token, which admits no node. It still
// tells existing members this node's address, which is how they regain a quorum after all addresses have changed.
func (h handler) Token(ctx context.Context, r api.TokenRequest, progress api.Progress) (api.TokenText, error) {
	secret := h.Keyring.Current()
	token := trust.Token{Cluster: h.ClusterID, Peers: h.Local.TokenPeers()}
	if r.WithSecret {
		token.Secret = secret
		return api.TokenText{Token: token.String()}, nil
	}

	ttl := cmp.Or(r.TTL, state.DefaultTokenTTL)
	token.Ticket = trust.NewTicket(secret, time.Now().Add(ttl))
	create := &state.CreateToken{
		ID:   fmt.Sprintf("%08x", rand.Uint32()),
		Hash: secret.TicketHash(token.Ticket.Key[:], r.Witness),
		TTL:  ttl,
		Once: !r.Reusable,
	}
	commitCtx, cancel := context.WithTimeout(ctx, tokenLeaderTimeout)
	defer cancel()
	err := h.Proposer.Commit(commitCtx, state.Command{SetToken: &state.SetToken{Create: create}})
	if err != nil {
		noQuorum := commitCtx.Err() != nil && ctx.Err() == nil && !h.Replica.HasLeader()
		if !noQuorum || r.Witness {
			return api.TokenText{}, err
		}
		progress("warning: there is no quorum, so this token cannot admit a new node; it only tells existing members " +
			"where to find this one. For a member that missed a rotation of the secret, use --with-secret")
		return api.TokenText{Token: token.String()}, nil
	}
	recorded, _ := findToken(h.Replica.View(), create.ID)
	return api.TokenText{Token: token.String(), ID: create.ID, Expires: recorded.Expires}, nil
}

// TokenList describes the recorded tokens without revealing them.
func (h handler) TokenList(context.Context, api.TokenListRequest, api.Progress) (api.TokenList, error) {
	list := api.TokenList{Tokens: []api.TokenStatus{}}
	for _, token := range h.Replica.View().Trust.Tokens {
		list.Tokens = append(list.Tokens, api.TokenStatus{
			ID:      token.ID,
			State:   tokenState(token, time.Now()),
			Created: token.Created,
			By:      displayActor(token.By),
			Expires: token.Expires,
			Once:    token.Once,
			Used:    token.Used,
		})
	}
	return list, nil
}

// TokenRevoke invalidates a token. Nodes that have joined with it remain members.
func (h handler) TokenRevoke(ctx context.Context, r api.TokenRevokeRequest, _ api.Progress) (api.None, error) {
	token, ok := findToken(h.Replica.View(), r.ID)
	if !ok {
		return api.None{}, fmt.Errorf("%s: no such token; `vipctl token list` lists them", r.ID)
	}
	if err := h.Signer.SpendToken(ctx, token.Hash); err != nil {
		return api.None{}, err
	}
	return api.None{}, h.Proposer.Commit(ctx, state.Command{SetToken: &state.SetToken{Revoke: r.ID}})
}

func findToken(view *state.State, id string) (state.Token, bool) {
	i := slices.IndexFunc(view.Trust.Tokens, func(t state.Token) bool { return t.ID == id })
	if i < 0 {
		return state.Token{}, false
	}
	return view.Trust.Tokens[i], true
}

func tokenState(token state.Token, now time.Time) string {
	err := token.Validate(now)
	switch {
	case err == nil:
		return "valid"
	case token.Revoked:
		return "revoked"
	case errors.Is(err, state.ErrTokenUsed):
		return "used"
	}
	return "expired"
}
