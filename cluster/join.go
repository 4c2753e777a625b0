package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/leader"
	"vipd/cluster/loop"
	"vipd/cluster/member"
	"vipd/cluster/membership"
	"vipd/cluster/placement"
	"vipd/cluster/state"
	"vipd/cluster/trust"
	"vipd/storage"
	"vipd/vrrp"
)

// Join makes this node join the token's cluster.
func (n *Node) Join(ctx context.Context, r api.JoinRequest, progress api.Progress) (api.MemberResult, error) {
	token, err := trust.ParseToken(r.Token)
	if err != nil {
		return api.MemberResult{}, fmt.Errorf("%w; copy the whole line that `vipctl token` printed", err)
	}
	role := state.Auto
	if r.Role != "" {
		if role, err = state.ParseRole(r.Role); err != nil {
			return api.MemberResult{}, err
		}
	}
	if n.options.Witness {
		role, r.Role = state.Witness, ""
	}
	if err := errors.Join(n.address.Await(ctx, progress), n.awaitAdvertised(ctx, progress)); err != nil {
		return api.MemberResult{}, err
	}
	if token.Ticket != nil {
		// A member whose membership is valid needs no secret, so the ticket is not used up.
		if m := n.current(); m != nil && !membership.Supersedes(token.Cluster, m.Identity.ClusterID) &&
			(m.Identity.ClusterID != token.Cluster || !m.Keyring.Outdated() && !m.WasRemoved(ctx)) {
			return n.joinedAlready(ctx, m, token, r.Role, progress)
		}
		if token, err = n.redeem(ctx, token, progress); err != nil {
			return api.MemberResult{}, err
		}
	}
	if n.options.Witness && !token.Secret.IsForWitness() {
		if token.Secret, err = token.Secret.ForWitness(token.Cluster, n.options.Name); err != nil {
			return api.MemberResult{}, err
		}
	}
	if m := n.current(); m != nil {
		over, err := whyOver(ctx, m, token, progress)
		if err != nil {
			return api.MemberResult{}, err
		}
		if over == "" {
			return n.joinedAlready(ctx, m, token, r.Role, progress)
		}
		progress(over + "; joining anew")
		if err := n.abandon(); err != nil {
			return api.MemberResult{}, err
		}
	}
	if other, err := vrrp.OtherProgram(); err != nil {
		return api.MemberResult{}, err
	} else if other && !r.Force {
		return api.MemberResult{}, errors.New("another program speaks VRRP on this host, and a member keeps it from answering for the cluster's addresses: " +
			"run `systemctl disable --now keepalived` first; or use --force, if it has none of them")
	}
	id := storage.Identity{
		Node: n.options.Name, ClusterID: token.Cluster, Secret: token.Secret.Bytes(), Role: string(role), RequestedBy: leader.CommandBy(ctx, n.options.Name),
		Peers: token.Peers,
	}
	return n.enter(ctx, id, false, progress)
}

// whyOver returns why this node's membership is over, so that it has to join anew. "": it is not, and goes on with the token's secret.
func whyOver(ctx context.Context, m *member.Member, token trust.Token, progress api.Progress) (why string, err error) {
	if membership.Supersedes(token.Cluster, m.Identity.ClusterID) {
		return "the cluster was recovered without this node", nil
	}
	if m.Identity.ClusterID != token.Cluster {
		return "", nil
	}
	switch _, have := m.Keyring.Find(token.Secret.Fingerprint()); {
	case have && m.Keyring.Outdated():
		return "", membership.ErrFormerToken
	case !have:
		progress("the token's secret differs from this node's; asking members with the token's")
		if err := m.Joiner.AdoptSecret(ctx, token); err != nil {
			return "", err
		}
	}
	if m.WasRemoved(ctx) {
		return "this node was removed from the cluster", nil
	}
	return "", nil
}

// redeem exchanges a join token for one with the cluster's secret.
func (n *Node) redeem(ctx context.Context, token trust.Token, progress api.Progress) (trust.Token, error) {
	n.mu.Lock()
	in := membership.TokenRequest{Attempt: n.joinAttempt, Node: n.options.Name, MaxCommandVersion: state.CommandVersion, Witness: n.options.Witness}
	if m := n.member.Load(); m != nil && m.Identity.ClusterID == token.Cluster {
		in.DataDirID = m.Self.DataDirID
	}
	dial := n.options.Dial // from the address that this node has now
	n.mu.Unlock()
	return membership.RedeemToken(ctx, dial, token, in, progress)
}

// enter makes this node a member of the cluster of an identity. With persist it continues to ask after a refusal, until ctx
// ends, because the cluster may first have to find out that this host's former instance is dead.
func (n *Node) enter(ctx context.Context, id storage.Identity, persist bool, progress api.Progress) (api.MemberResult, error) {
	m, err := n.begin(id, nil)
	if err != nil {
		return api.MemberResult{}, err
	}
	progress("asking " + m.Peers.String() + " to let this node in (TCP; `vipctl doctor` there looks at the firewall)")
	result, err := n.awaitMembership(ctx, m, progress, false)
	for persist && err != nil && loop.Sleep(ctx, time.Second) {
		result, err = n.awaitMembership(ctx, m, progress, false)
	}
	if err != nil {
		err = errors.Join(err, n.giveUp(m))
	}
	return result, err
}

// giveUp undoes a join that failed. If a member may have admitted this data directory, the directory stays, because the
// cluster would refuse another one.
func (n *Node) giveUp(m *member.Member) error {
	if m.Joiner.MayBeAdmitted() {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.stopMember()
	if m.Joiner.MayBeAdmitted() { // it asked until it was stopped
		return errors.Join(err, n.resume())
	}
	return errors.Join(err, n.options.Dir.ForgetCluster())
}

// joinedAlready answers a join on a member, or on a node whose join was interrupted. It succeeds if the token is of the same
// cluster.
func (n *Node) joinedAlready(ctx context.Context, m *member.Member, token trust.Token, role string, progress api.Progress) (api.MemberResult, error) {
	if m.Identity.ClusterID != token.Cluster {
		return api.MemberResult{}, fmt.Errorf("this node is a member of cluster %s already; leave it first with `vipctl leave`", m.Identity.ClusterID)
	}
	m.Peers.Add(token.Peers)
	for _, p := range token.Peers {
		m.Gossip.Hint(p.Gossip) // the node may no longer know any member's address
	}
	result, err := n.awaitMembership(ctx, m, progress, true)
	if err == nil && role != "" {
		var is api.MemberResult
		progress("waiting until the right members vote")
		is, err = api.Ask(ctx, n, api.RoleRequest{Node: m.Self.Node, Role: role})
		result.Role, result.Voters = is.Role, is.Voters
	}
	return result, err
}

// regroupLimit is how long a member that has found the cluster again waits for a majority. The others may need the same command first.
const regroupLimit = 15 * time.Second

// awaitMembership waits until this node is a member with a lease, and votes if the cluster wants another voter.
func (n *Node) awaitMembership(ctx context.Context, m *member.Member, progress api.Progress, already bool) (api.MemberResult, error) {
	none := api.MemberResult{}
	if err := m.Joiner.Await(ctx, progress); err != nil {
		return none, err
	}
	n.mu.Lock()
	n.joinAttempt = rand.Text() // for the next join
	n.mu.Unlock()
	progress("joined; waiting for a lease")
	limited, cancel := ctx, func() {}
	if already {
		limited, cancel = context.WithTimeout(ctx, regroupLimit)
	}
	defer cancel()
	switch err := m.WaitLease(limited); {
	// Only a majority of the voters can tell a moved node from a copy of its data: this one, or another that it needs.
	case already && (errors.Is(err, state.ErrRunning) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil):
		return none, fmt.Errorf("this node has found the cluster, and continues by itself as soon as a majority of the voters has; if other hosts have "+
			"new addresses as well, run the same command there: %w", err)
	case err != nil:
		return none, fmt.Errorf("this node is a member, but has no lease yet: %w", err)
	}
	progress("waiting until it has caught up and votes")
	err := m.WaitFor(ctx, func(s *state.State) bool {
		me := s.Nodes[m.Self.Node]
		return s.RoleOf(m.Self.Node) != state.Learner || me != nil && me.Wanted == state.Learner || len(s.Voters.Names) >= placement.WantedVotersOf(s)
	})
	if err != nil {
		return none, fmt.Errorf("this node is a member, but does not vote yet: %w", err)
	}
	return api.MemberResult{
		Cluster: m.Identity.ClusterID, Node: m.Self.Node,
		Role: string(m.View().RoleOf(m.Self.Node)), Already: already, Voters: m.View().Voters.Names,
	}, nil
}
