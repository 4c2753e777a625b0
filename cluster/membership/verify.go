package membership

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/leader"
	"vipd/cluster/mesh"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// Membership asks the other members about this node, and answers the same questions about them.
type Verifier struct {
	Self     state.Identity
	Log      *slog.Logger
	Reports  *health.Reports
	Raft     *consensus.Node
	Peers    *mesh.Peers
	Calls    *trust.CallClient
	Proposer *leader.Proposer

	Removed atomic.Bool // other members took this node out of the cluster
	asked   time.Time   // when NoticeRemoval last asked
}

// presenceCall asks whether a node is in Raft's configuration.
type presenceCall struct {
	Node        string `json:"node"`
	Incarnation string `json:"incarnation,omitempty"` // process that asks, if it asks about its own node
}

// presence is the answer to a presenceCall, by the configuration that the answering node has, which may be old.
type presence struct {
	Present bool `json:"present"`
	// Config is the index of that configuration. A node that knows a newer one ignores the answer.
	Config uint64 `json:"config,omitempty"`
	// Disk is the newest content of the node's disk, before this run of its daemon, that the answering node has heard of.
	Disk health.Disk `json:"disk,omitzero"`
	// Committed is the newest entry that the answering node knows to be committed.
	Committed consensus.LogPosition `json:"committed,omitzero"`
	// Routers are the cluster's virtual routers, by node. Those of the node itself are its previous process's.
	Routers map[string]health.HeardRouters `json:"routers,omitempty"`
	// Instance and Address are those of the member with the node's name; empty: there is none.
	DataDirID string `json:"data_dir_id,omitempty"`
	Address   string `json:"address,omitempty"`
}

// Answer answers another node's call of "presence".
func (m *Verifier) Answer(_ context.Context, p presenceCall) (presence, error) {
	servers := m.Raft.Servers()
	if len(servers) == 0 {
		return presence{}, errors.New("this node has no configuration yet")
	}
	if err := m.Raft.Diverged(); err != nil {
		return presence{}, err // what this node remembers of other disks is of another history, so they have not lost it
	}
	answer := presence{Disk: m.Reports.DiskOf(p.Node).Before(p.Incarnation), Committed: m.Raft.Committed()}
	if p.Incarnation != "" {
		m.Raft.PeerStarted(p.Node, p.Incarnation)
		answer.Routers = m.Reports.HeardRouters(p.Node, p.Incarnation)
	}
	if is := m.Raft.View().Nodes[p.Node]; is != nil {
		answer.DataDirID, answer.Address = is.DataDirID, is.Address
	}
	if answer.Present = servers[p.Node] != ""; !answer.Present {
		answer.Config = m.Raft.NewestConfig()
	}
	return answer, nil
}

// FormerDataDirID asks a member for the instance that this host had before it lost its disk, and that the new instance can
// replace. Empty: there is none, or another host has the node's name.
func FormerDataDirID(ctx context.Context, calls *trust.CallClient, member, node, address string) (string, error) {
	var a presence
	err := calls.Call(ctx, member, "presence", presenceCall{Node: node}, &a)
	if err != nil || a.Address != address {
		return "", err
	}
	return a.DataDirID, nil
}
