package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/voters"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// regroupTimeout is how long a member that has found its cluster again waits for a quorum. The other members may need
// `vipctl join` first.
const regroupTimeout = 15 * time.Second

// Join makes this node a member of the token's cluster.
//
// On a member of that cluster, Join repairs whatever keeps the node out: outdated peer addresses, a missed rotation of
// the secret, a removal, or a recovery that left the node behind.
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
		role = state.Witness
		r.Role = ""
	}
	if err := errors.Join(n.address.Await(ctx, progress), n.awaitAdvertised(ctx, progress)); err != nil {
		return api.MemberResult{}, err
	}
	if err := n.verifyToken(ctx, token); err != nil {
		return api.MemberResult{}, err
	}

	m := n.current()
	if m != nil && m.Identity.ClusterID == token.Cluster {
		if token, err = n.catchUpOnSecret(ctx, m, token, progress); err != nil {
			return api.MemberResult{}, err
		}
		if !m.WasRemoved(ctx) {
			return n.resumeMembership(ctx, m, token, r.Role, progress)
		}
	}

	if err := n.checkNoOtherVRRP(r.Force); err != nil {
		return api.MemberResult{}, err
	}
	if m == nil {
		if err := n.checkReachable(token.Peers); err != nil {
			return api.MemberResult{}, err
		}
	}
	if token, err = n.obtainSecret(ctx, token, progress); err != nil {
		return api.MemberResult{}, err
	}
	if m != nil {
		progress("this node was removed, or the cluster was recovered without it; joining as a new member")
		if err := n.forgetCluster(); err != nil {
			return api.MemberResult{}, err
		}
	}
	id := storage.Identity{
		Node:        n.options.Name,
		ClusterID:   token.Cluster,
		Secret:      token.Secret.Bytes(),
		Role:        string(role),
		RequestedBy: api.By(ctx, n.options.Name),
		Peers:       token.Peers,
	}
	return n.joinAs(ctx, id, false, progress)
}

// checkReachable returns an error if peers could not reach this node at its address and ports. A join that would fail for
// that reason must not use up its token.
func (n *Node) checkReachable(peers []storage.Peer) error {
	n.mu.Lock()
	o := n.options
	listensItself := n.discovery != nil
	n.mu.Unlock()
	isOnThisHost := func(p storage.Peer) bool {
		at, _ := netip.ParseAddrPort(p.Address) // An invalid address is on no host.
		has, _ := o.Network.HasAddress(at.Addr())
		return has || at.Addr().IsLoopback()
	}
	if o.Listen.IsLoopback() && o.Advertise == "" && !slices.ContainsFunc(peers, isOnThisHost) {
		return fmt.Errorf("this node listens on %s, which other hosts cannot reach; "+
			"set `listen` in the node file to an address on the cluster's network, and restart vipd", o.Listen)
	}
	if listensItself {
		return nil
	}
	if problems := platform.CheckPorts(o.Network, o.Addresses(), o.GossipPort, o.ClusterPort); len(problems) > 0 {
		return problems[0]
	}
	return nil
}

// verifyToken protects the data of a node that belongs to a cluster, or did before a recovery. Cluster IDs are public
// and anyone can make up a token, so a token that would replace the node's secret or its data has to prove that it
// continues the same cluster.
func (n *Node) verifyToken(ctx context.Context, token trust.Token) error {
	n.mu.Lock()
	id, isMember, err := n.options.Dir.Identity()
	dial := n.options.Dial
	n.mu.Unlock()
	if err != nil || !isMember {
		return err
	}
	sameGeneration := token.Cluster == id.ClusterID
	if !sameGeneration && !membership.Supersedes(token.Cluster, id.ClusterID) {
		return fmt.Errorf("this node is a member of cluster %s already; leave it first with `vipctl leave`", id.ClusterID)
	}
	keyring, err := trust.NewKeyring(trust.KeyringOptions{Node: id.Node, Identity: id, Dial: dial, Log: n.options.Logger})
	if err != nil {
		return err
	}
	if _, known := keyring.Find(token.Fingerprint()); known && sameGeneration {
		return nil
	}
	if err := keyring.Credentials.VerifySuccessor(ctx, token); err != nil {
		return fmt.Errorf("this node keeps its data of cluster %s: make a new token with `vipctl token` on a member, "+
			"or discard the data with `vipctl leave --force` and join again: %w", id.ClusterID, err)
	}
	return nil
}

// catchUpOnSecret gives a member that missed a rotation, or a witness with invalid keys, the keys of a verified token. It
// returns the token, whose ticket is redeemed only if that was necessary.
func (n *Node) catchUpOnSecret(
	ctx context.Context, m *wiring.Member, token trust.Token, progress api.Progress,
) (trust.Token, error) {
	switch _, known := m.Keyring.Find(token.Fingerprint()); {
	case !known:
		progress("the cluster secret was rotated; fetching the new one")
	case m.Keyring.Outdated():
		return token, membership.ErrFormerToken
	case m.Keyring.Credentials.IsValid():
		return token, nil
	default:
		progress("the other nodes do not accept the keys of this witness; fetching new ones")
	}
	token, err := n.obtainSecret(ctx, token, progress)
	if err != nil {
		return token, err
	}
	m.Peers.Add(token.Peers)
	return token, m.Keyring.Replace(token.Secret)
}

// obtainSecret returns a token that contains the cluster secret or, on a witness, the witness's keys.
func (n *Node) obtainSecret(ctx context.Context, token trust.Token, progress api.Progress) (trust.Token, error) {
	var err error
	if token.Ticket != nil {
		if token, err = n.redeem(ctx, token, progress); err != nil {
			return token, err
		}
	}
	switch {
	case n.options.Witness && !token.Secret.IsForWitness():
		// The Raft index is unknown here. With 0, any removal of a witness with this name revokes the keys.
		token.Secret, err = token.Secret.ForWitness(token.Cluster, n.options.Name, 0)
	case !n.options.Witness && token.Secret.IsForWitness():
		err = membership.ErrWitnessToken
	}
	return token, err
}

// redeem exchanges the token's ticket at one of the cluster's hosts.
func (n *Node) redeem(ctx context.Context, token trust.Token, progress api.Progress) (trust.Token, error) {
	n.mu.Lock()
	request := membership.TokenRequest{
		Attempt:           n.joinAttempt,
		Node:              n.options.Name,
		MaxCommandVersion: state.CommandVersion,
		Witness:           n.options.Witness,
	}
	if m := n.member.Load(); m != nil && m.Identity.ClusterID == token.Cluster {
		request.DataDirID = m.Self.DataDirID
	}
	dial := n.options.Dial // It is bound to the node's current address.
	n.mu.Unlock()
	return membership.RedeemToken(ctx, dial, token, request, progress)
}

// checkNoOtherVRRP fails if a program such as keepalived is running, unless force is set.
func (n *Node) checkNoOtherVRRP(force bool) error {
	running, err := n.options.Kernel.RunsOtherVRRP()
	if err != nil || !running || force {
		return err
	}
	return errors.New("another program speaks VRRP on this host, and vipd would block the cluster's addresses for it: " +
		"run `systemctl disable --now keepalived` first, or use --force if it serves none of them")
}

// joinAs joins the cluster of the given identity.
//
// With retry, it keeps trying after a refusal until ctx is done. The cluster may first have to declare this host's
// previous data directory failed.
func (n *Node) joinAs(
	ctx context.Context, id storage.Identity, retry bool, progress api.Progress,
) (api.MemberResult, error) {
	m, err := n.startNewMember(id, nil)
	if err != nil {
		return api.MemberResult{}, err
	}
	progress("asking " + m.Peers.String() + " to admit this node (TCP; `vipctl doctor` there checks the firewall)")
	result, err := n.awaitMembership(ctx, m, progress, false)
	for retry && err != nil && loop.Sleep(ctx, time.Second) {
		result, err = n.awaitMembership(ctx, m, progress, false)
	}
	if err != nil {
		return result, errors.Join(err, n.undoJoin(m))
	}
	return result, nil
}

// undoJoin cleans up after a failed join. It keeps the data directory if a member may have admitted it, because the
// cluster would then refuse another one under the same name.
func (n *Node) undoJoin(m *wiring.Member) error {
	if m.Joiner.MayBeAdmitted() {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.stopMember()
	if m.Joiner.MayBeAdmitted() { // The joiner kept retrying until it was stopped.
		return errors.Join(err, n.resumeMember())
	}
	return errors.Join(err, n.options.Dir.ForgetCluster())
}

// resumeMembership handles a join on a node that is a member already, or whose earlier join was interrupted. It uses
// only the token's addresses, so a single-use token remains valid.
func (n *Node) resumeMembership(
	ctx context.Context, m *wiring.Member, token trust.Token, role string, progress api.Progress,
) (api.MemberResult, error) {
	m.Peers.Add(token.Peers)
	for _, peer := range token.Peers {
		m.Gossip.Hint(peer.Gossip)
	}
	result, err := n.awaitMembership(ctx, m, progress, true)
	if err != nil || role == "" {
		return result, err
	}
	progress("waiting for the voters to change")
	changed, err := api.Call(ctx, n, api.RoleRequest{Node: m.Self.Node, Role: role})
	result.Role = changed.Role
	result.Voters = changed.Voters
	return result, err
}

// awaitMembership waits until this node is a member with a lease, and until it votes if the cluster needs another
// voter. already is true if the node was a member before the command.
func (n *Node) awaitMembership(
	ctx context.Context, m *wiring.Member, progress api.Progress, already bool,
) (api.MemberResult, error) {
	if err := m.Joiner.Await(ctx, progress); err != nil {
		return api.MemberResult{}, err
	}
	n.mu.Lock()
	n.joinAttempt = rand.Text() // The next join must not pass for a retry of this one.
	n.mu.Unlock()

	progress("waiting for a lease (" + n.describeLeasePort() + ")")
	if err := n.awaitFirstLease(ctx, m, already); err != nil {
		return api.MemberResult{}, err
	}
	progress("waiting until this node has caught up and votes")
	if err := m.WaitFor(ctx, func(s *state.State) bool { return hasFinalRole(s, m.Self.Node) }); err != nil {
		return api.MemberResult{}, fmt.Errorf("this node is a member, but does not vote yet; it is promoted once it has "+
			"caught up and its startup wait is over, which a restart-hold prolongs: %w", err)
	}
	view := m.View()
	return api.MemberResult{
		Cluster: m.Identity.ClusterID,
		Node:    m.Self.Node,
		Role:    string(view.RoleOf(m.Self.Node)),
		Already: already,
		Voters:  view.Voters.Names,
	}, nil
}

// awaitFirstLease waits for a lease. A node that already was a member waits only for regroupTimeout.
func (n *Node) awaitFirstLease(ctx context.Context, m *wiring.Member, already bool) error {
	waitCtx := ctx
	if already {
		var cancel context.CancelFunc
		waitCtx, cancel = context.WithTimeout(ctx, regroupTimeout)
		defer cancel()
	}
	err := m.WaitLease(waitCtx)
	if err == nil {
		return nil
	}
	// Only a quorum can tell a node with a new address from a copy of its data directory.
	timedOut := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
	if already && (timedOut || errors.Is(err, state.ErrRunning)) {
		return fmt.Errorf("this node has found the cluster, and continues by itself as soon as there is a quorum; "+
			"if other hosts have new addresses too, run the same command there: %w", err)
	}
	return fmt.Errorf("this node is a member, but has no lease yet (%s): %w", n.describeLeasePort(), err)
}

// describeLeasePort names the usual reason why a node that has joined over TCP gets no lease.
func (n *Node) describeLeasePort() string {
	return fmt.Sprintf("UDP port %d, gossip_port, must be open in both directions", n.options.GossipPort)
}

// hasFinalRole reports whether the leader has no reason left to promote a new node.
func hasFinalRole(s *state.State, name string) bool {
	node := s.Nodes[name]
	staysLearner := node != nil && node.Wanted == state.Learner
	return s.RoleOf(name) != state.Learner || staysLearner || voters.HasEnoughIn(s)
}
