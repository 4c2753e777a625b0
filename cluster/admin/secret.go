package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/leader"
	"vipd/cluster/state"
	"vipd/cluster/trust"
	"vipd/storage"
)

// SecretRotate returns when no node accepts the former secret any more.
func (m handler) SecretRotate(ctx context.Context, r api.SecretRotateRequest, progress api.Progress) (api.SecretResult, error) {
	if r.Abort {
		return m.abortRotation(ctx)
	}
	in := leader.RotationOrder{Without: r.Without, By: leader.CommandBy(ctx, m.Self.Node)}
	out, err := leader.CallLeader(ctx, m.Proposer, "rotate", in, m.Rotator.Begin)
	if err != nil {
		return api.SecretResult{}, err
	}
	if out.Already {
		progress("a rotation is already under way; continuing it")
	}
	next, aborted := out.Next, false
	err = m.WaitFor(ctx, func(s *state.State) bool {
		if s.Trust.Rotation == nil {
			aborted = out.Index != 0 && s.Index >= out.Index && s.Trust.Current == out.From
			return s.Trust.Current == next || aborted
		}
		next = s.Trust.Rotation.Next
		progress(m.secretStatus(s).Rotation.String())
		return false
	})
	if aborted {
		return api.SecretResult{}, errors.New("the rotation was given up by `vipctl secret rotate --abort`; the secret stays")
	}
	status := m.secretStatus(m.View())
	if err != nil && status.Rotation != nil {
		return api.SecretResult{}, fmt.Errorf("the secret is not rotated yet, and vipd continues in the background: %s; %w", status.Rotation, err)
	}
	return api.SecretResult{Fingerprint: status.Fingerprint, Without: m.missing(m.View())}, err
}

func (m handler) SecretStatus(context.Context, api.SecretStatusRequest, api.Progress) (api.SecretStatus, error) {
	return *m.secretStatus(m.View()), nil
}

func (m handler) abortRotation(ctx context.Context) (api.SecretResult, error) {
	in := leader.RotationOrder{By: leader.CommandBy(ctx, m.Self.Node)}
	out, err := leader.CallLeader(ctx, m.Proposer, "abort-rotation", in, m.Rotator.Abort)
	if err != nil {
		return api.SecretResult{}, err
	}
	if err := m.WaitFor(ctx, func(s *state.State) bool { return s.Index >= out.Index }); err != nil {
		return api.SecretResult{}, err
	}
	return api.SecretResult{Fingerprint: m.Keyring.Report().Current, Aborted: out.Next != ""}, nil
}

func (m handler) secretStatus(view *state.State) *api.SecretStatus {
	s := &api.SecretStatus{
		Fingerprint: m.Keyring.Report().Current, Outdated: m.Keyring.Outdated(), Stragglers: m.stragglers(view),
	}
	if former := view.Trust.Former; len(former) > 0 {
		s.Rotated = former[len(former)-1].At
	}
	r := view.Trust.Rotation
	if r == nil {
		return s
	}
	due := leader.NextRotationStep(view, m.Rotator.ReportOf)
	s.Rotation = &api.RotationStatus{
		Phase: string(r.Phase), Next: r.Next, Since: r.Since, By: r.By, Without: r.Without, Ready: due.Ready, Waiting: due.Waiting,
	}
	if who := state.ParseActor(r.By); who != nil {
		s.Rotation.By = who.String()
	}
	return s
}

// missing returns the members that are off and reported another secret than the cluster's.
func (m handler) missing(view *state.State) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if !view.Nodes[name].Live() && m.Rotator.ReportOf(name).Current != view.Trust.Current {
			names = append(names, name)
		}
	}
	return names
}

// stragglers returns the members that recently connected with a former secret. A host that has one can use any name, so
// unknown names are left out.
func (m handler) stragglers(view *state.State) []string {
	return slices.DeleteFunc(m.Keyring.OutdatedNodes(), func(name string) bool { return view.Nodes[name] == nil })
}

func (m handler) TokenList(context.Context, api.TokenListRequest, api.Progress) (api.TokenList, error) {
	list := api.TokenList{Tokens: []api.TokenStatus{}}
	for _, t := range m.View().Trust.Tokens {
		s := api.TokenStatus{ID: t.ID, Made: t.Created, By: t.By, Expires: t.Expires, Once: t.Once, Used: t.Used, State: "good"}
		if who := state.ParseActor(t.By); who != nil {
			s.By = who.String()
		}
		switch err := t.Validate(time.Now()); {
		case t.Revoked:
			s.State = "revoked"
		case errors.Is(err, state.ErrTokenUsed):
			s.State = "used"
		case err != nil:
			s.State = "expired"
		}
		list.Tokens = append(list.Tokens, s)
	}
	return list, nil
}

func (m handler) TokenRevoke(ctx context.Context, r api.TokenRevokeRequest, _ api.Progress) (api.None, error) {
	for _, t := range m.View().Trust.Tokens {
		if t.ID == r.ID {
			return api.None{}, m.Proposer.Commit(ctx, state.Command{SetToken: &state.SetToken{Revoke: r.ID}})
		}
	}
	return api.None{}, fmt.Errorf("%s: no such token; `vipctl token list` lists them", r.ID)
}

// Token returns a join token: one with the secret, or one that expires and does not contain it.
func (m handler) Token(ctx context.Context, r api.TokenRequest, _ api.Progress) (api.TokenText, error) {
	token := trust.Token{Cluster: m.Identity.ClusterID, Peers: []storage.Peer{{Gossip: m.Options.GossipAddress(), Address: m.Options.ClusterAddress()}}}
	for _, p := range m.Peers.List() {
		if len(token.Peers) < 5 {
			token.Peers = append(token.Peers, storage.Peer{Gossip: p.Gossip, Address: p.Address})
		}
	}
	if r == (api.TokenRequest{}) {
		token.Secret = m.Keyring.Current()
		return api.TokenText{Token: token.String()}, nil
	}
	secret := m.Keyring.Current()
	token.Ticket = trust.NewTicket(secret)
	id := fmt.Sprintf("%08x", rand.Uint32())
	err := m.Proposer.Commit(ctx, state.Command{SetToken: &state.SetToken{
		Create: &state.CreateToken{ID: id, Hash: secret.TicketHash(token.Ticket.Key[:], r.Witness), TTL: cmp.Or(r.TTL, state.DefaultTokenTTL), Once: r.Once},
	}})
	if err != nil {
		return api.TokenText{}, err
	}
	text := api.TokenText{Token: token.String(), ID: id}
	for _, t := range m.View().Trust.Tokens {
		if t.ID == id {
			text.Expires = t.Expires
		}
	}
	return text, nil
}
