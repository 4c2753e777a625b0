package membership

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/mesh"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/storage"
)

const (
	// After a start, a node queries its peers every startupRetry until enough have responded, and votes after
	// verifyTimeout at the latest. It then queries the remaining ones every lateRetry, unless its disk was rolled back.
	startupQueryTimeout = 500 * time.Millisecond
	startupRetry        = 100 * time.Millisecond
	verifyTimeout       = 2 * time.Second
	lateRetry           = 5 * time.Second

	// A node that has neither a lease nor a leader asks every removalInterval whether it was removed.
	removalInterval     = 5 * time.Second
	removalQueryTimeout = 2 * time.Second

	// extraPeers is how many members a node queries besides the voters. If every node queried every other, a hundred
	// hosts would open ten thousand connections at each power-up.
	extraPeers = 5
)

// RemovedRemedy tells the operator what to do on a node that was removed from the cluster.
const RemovedRemedy = "to rejoin, run `vipctl token` on a member and `vipctl join -` here; " +
	"to forget the cluster, run `vipctl leave`"

// Query asks a member what it knows about a node. It is the request of the "membership" call.
type Query struct {
	Node        string `json:"node"`
	Incarnation string `json:"incarnation,omitempty"` // set if a process asks about its own node
}

// QueryResponse is what a member knows about a node. Its configuration may be outdated.
type QueryResponse struct {
	// Present says whether the node is in the member's newest Raft configuration, or votes in its committed one. A removal
	// that is not committed may be lost, and the others then need the node's vote.
	Present bool `json:"present"`
	// Config is the index of that configuration if the node is absent. A node with a newer one ignores the absence.
	Config uint64 `json:"config,omitempty"`
	// Disk is the most that earlier incarnations of the node have reported to be on their disk.
	Disk progress.Disk `json:"disk,omitzero"`
	// Committed is the last entry that the member knows to be committed.
	Committed consensus.LogPosition `json:"committed,omitzero"`
	// LogEnd is the last entry in the member's log.
	LogEnd consensus.LogPosition `json:"log_end,omitzero"`
	// Voters are those of the newest configuration in that log.
	Voters []string `json:"voters,omitempty"`
	// DataDirID and Address belong to the member with the node's name. They are empty if there is none.
	DataDirID string `json:"data_dir_id,omitempty"`
	Address   string `json:"address,omitempty"`
	// ViewIndex is the index of the state from which they were taken.
	ViewIndex uint64 `json:"view_index,omitempty"`
}

// Verifier asks other members whether this node is still a member and whether its disk has lost data. It also responds
// to the same queries from them.
type Verifier struct {
	Self     state.Identity
	Log      *slog.Logger
	Progress *progress.Tracker
	Raft     *consensus.Node
	Peers    *mesh.Peers
	Calls    *trust.CallClient
	Proposer *proposer.Proposer

	Removed atomic.Bool // the cluster has removed this node

	lastConfirmed time.Time // when NoticeRemoval last saw a leader or queried the peers
}

// HandleQuery serves another node's Query.
func (v *Verifier) HandleQuery(_ context.Context, q Query) (QueryResponse, error) {
	servers := v.Raft.Servers()
	if len(servers) == 0 {
		return QueryResponse{}, errors.New("this node has no configuration yet")
	}
	if err := v.Raft.Diverged(); err != nil {
		return QueryResponse{}, err // what this node remembers belongs to another history
	}
	response := QueryResponse{
		Present:   servers[q.Node] != "" || v.Raft.View().Votes(q.Node),
		Disk:      v.Progress.DiskBefore(q.Node, q.Incarnation),
		Committed: v.Raft.Committed(),
		LogEnd:    v.Raft.LastPersisted(),
		Voters:    v.Raft.VoterNames(),
	}
	if !response.Present {
		response.Config = v.Raft.NewestConfig()
	}
	if q.Incarnation != "" {
		v.Raft.PeerStarted(q.Node, q.Incarnation)
	}
	view := v.Raft.View()
	if node := view.Nodes[q.Node]; node != nil {
		response.DataDirID = node.DataDirID
		response.Address = node.Address
		response.ViewIndex = view.Index
	}
	return response, nil
}

// VerifyAtStartup queries the voters and a few other members, until all have responded or ctx ends. This node neither
// votes nor campaigns until enough have responded or verifyTimeout has passed.
func (v *Verifier) VerifyAtStartup(ctx context.Context) error {
	deadline := time.Now().Add(verifyTimeout)
	voters := v.findMembersInLog()
	removed, pending := v.query(ctx, startupQueryTimeout, samplePeers(v.Peers.List(), voters))
	needsMore := func() bool {
		// To the only voter, any peer may be the one that knows of later voters.
		return !enoughResponded(voters, v.Self.Node, pending) || (v.Raft.IsOnlyVoter() && len(pending) > 0)
	}
	for needsMore() && time.Now().Before(deadline) && loop.Sleep(ctx, startupRetry) {
		var absent bool
		absent, pending = v.query(ctx, startupQueryTimeout, pending)
		removed = removed || absent
	}
	v.Raft.DisableCampaign(removed)

	rollbackLogged := false
	for {
		v.Raft.SetVerified(enoughResponded(voters, v.Self.Node, pending))
		v.Raft.Commits().Notify() // MayPromise may have changed, and the lease manager rereads it on commits
		if err := v.Raft.RolledBack(); err != nil && !rollbackLogged {
			v.Log.Error(err.Error())
			rollbackLogged = true
		}
		if len(pending) == 0 || !loop.Sleep(ctx, v.retryInterval()) {
			return nil
		}
		_, pending = v.query(ctx, startupQueryTimeout, pending) // a late response may reveal a rollback
		voters = v.Raft.VoterNames()                            // a voter that is lost for good is eventually replaced
	}
}

// retryInterval returns the pause between queries to the peers that have not responded at startup. Their responses are
// urgent after a rollback, because this node grants no leases without them.
func (v *Verifier) retryInterval() time.Duration {
	if v.Raft.RolledBack() != nil {
		return startupRetry
	}
	return lateRetry
}

// NoticeRemoval checks whether the cluster removed this node while it was down or partitioned, which Raft does not tell
// it. Call it periodically from one goroutine. joining is as in [JoinStatus].
func (v *Verifier) NoticeRemoval(ctx context.Context, hasLease, joining bool) {
	self := v.Self.EntryIn(v.Raft.View())
	switch {
	case v.Raft.RolledBack() != nil: // the view is not to be trusted
	case self != nil && self.Leaving:
		v.setRemoved(true)
	case hasLease || (v.Raft.HasLeader() && (self != nil || joining)):
		v.lastConfirmed = time.Now()
		v.setRemoved(false)
		v.Raft.DisableCampaign(false)
	case !joining && time.Since(v.lastConfirmed) > removalInterval:
		v.lastConfirmed = time.Now()
		if removed, responded := v.queryRemoval(ctx); responded {
			v.setRemoved(removed)
			v.Raft.DisableCampaign(removed) // a removed node would request votes forever
		}
	}
}

func (v *Verifier) setRemoved(removed bool) {
	if wasRemoved := v.Removed.Swap(removed); removed && !wasRemoved {
		v.Log.Error("this node was removed from the cluster", "remedy", RemovedRemedy)
	}
}

// IsRemoved reports whether some member says that this node is no longer a member.
func (v *Verifier) IsRemoved(ctx context.Context) bool {
	removed, _ := v.queryRemoval(ctx)
	return removed
}

// IsOut reports whether this node has left Raft's configuration. It asks the leader, or other members once it no
// longer hears from one.
func (v *Verifier) IsOut(ctx context.Context) (bool, error) {
	if !v.Raft.HasLeader() {
		return v.IsRemoved(ctx), nil
	}
	ctx, cancel := context.WithTimeout(ctx, removalQueryTimeout)
	defer cancel()
	response, err := proposer.CallLeader(ctx, v.Proposer, "membership", Query{Node: v.Self.Node}, v.HandleQuery)
	return err == nil && !response.Present, err
}

// queryRemoval asks a few random members whether this node was removed.
func (v *Verifier) queryRemoval(ctx context.Context) (removed, responded bool) {
	peers := samplePeers(v.Peers.List(), nil)
	removed, pending := v.query(ctx, removalQueryTimeout, peers)
	return removed, len(pending) < len(peers)
}

// query asks peers about this node and passes their responses on. It returns whether one of them says that this node
// was removed, and the peers that did not respond.
func (v *Verifier) query(
	ctx context.Context, timeout time.Duration, peers []storage.Peer,
) (removed bool, pending []storage.Peer) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	call := func(p storage.Peer) *QueryResponse {
		var response QueryResponse
		q := Query{Node: v.Self.Node, Incarnation: v.Self.Incarnation}
		if v.Calls.Call(ctx, p.Address, "membership", q, &response) != nil {
			return nil
		}
		return &response
	}
	responded := map[string]bool{}
	for peer, response := range loop.Parallel(peers, call) {
		if response == nil {
			pending = append(pending, peer)
			continue
		}
		responded[peer.Name] = peer.Name != ""
		removed = removed || v.provesRemoval(response)
		v.Raft.Compare(response.Disk.DataDirID, response.Disk.End, response.Committed)
		v.Raft.CompareLog(response.LogEnd, response.Voters)
		if err := v.Raft.ConfirmCommitted(response.Committed); err != nil {
			v.Log.Warn("cannot apply the committed entries", "error", err)
		}
	}
	// A peer that has moved is listed at both addresses, and responds at one.
	return removed, slices.DeleteFunc(pending, func(p storage.Peer) bool { return responded[p.Name] })
}

// provesRemoval reports whether a member that knows at least as much as this node says that this node is not a member,
// or that another data directory has joined under its name.
func (v *Verifier) provesRemoval(response *QueryResponse) bool {
	if !response.Present {
		return response.Config >= v.Raft.NewestConfig()
	}
	isReplaced := response.DataDirID != "" && response.DataDirID != v.Self.DataDirID
	return isReplaced && v.Raft.CaughtUp() && response.ViewIndex >= v.Raft.View().Index
}

// findMembersInLog adds the members in the log to the known peers, and returns the voters. A node that was killed may
// not have saved the newest members, and one of them may lead by now.
func (v *Verifier) findMembersInLog() (voters []string) {
	latest, _, err := v.Raft.StateAtLogEnd()
	if err != nil {
		v.Log.Warn("cannot look for members in the log", "error", err)
		return nil
	}
	var peers []storage.Peer
	for name, node := range latest.Nodes {
		if name != v.Self.Node {
			peers = append(peers, storage.Peer{Name: name, Gossip: node.Gossip, Address: node.Address})
		}
	}
	v.Peers.Add(peers)
	v.Raft.ObserveState(latest)
	return latest.Voters.Names
}

// samplePeers returns the voters among peers, and up to extraPeers random others.
func samplePeers(peers []storage.Peer, voters []string) []storage.Peer {
	chosen := slices.Clone(voters)
	for _, i := range rand.Perm(len(peers)) {
		if name := peers[i].Name; len(chosen) < len(voters)+extraPeers && !slices.Contains(chosen, name) {
			chosen = append(chosen, name)
		}
	}
	return slices.DeleteFunc(peers, func(p storage.Peer) bool { return !slices.Contains(chosen, p.Name) })
}

// enoughResponded reports whether every quorum that includes self also includes a voter that has responded.
func enoughResponded(voters []string, self string, pending []storage.Peer) bool {
	missing := 0
	for _, voter := range voters {
		if voter != self && slices.ContainsFunc(pending, func(p storage.Peer) bool { return p.Name == voter }) {
			missing++
		}
	}
	return missing == 0 || missing < len(voters)/2
}

// FormerDataDirID asks a member for the data directory that this host had before it lost its disk. It returns "" if no
// member has this node's name and address.
func FormerDataDirID(ctx context.Context, calls *trust.CallClient, member, node, address string) (string, error) {
	var response QueryResponse
	err := calls.Call(ctx, member, "membership", Query{Node: node}, &response)
	if err != nil || response.Address != address {
		return "", err
	}
	return response.DataDirID, nil
}
