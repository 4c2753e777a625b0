package health

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// Identity names this node, its data directory (Instance) and this process of the daemon (Run), and says where the others reach it.
type Identity struct {
	Node, DataDirID, Incarnation string
	Gossip, Address              string // see state.Node
}

// EntryIn returns this node's entry in a state; nil if there is none, or if it belongs to another data directory.
func (i Identity) EntryIn(view *state.State) *state.Node { return view.Member(i.Node, i.DataDirID) }

// MustBeAdmitted reports whether a member's entry is for another data directory, or another address. Then this may be a copy of the
// member's data.
func (i Identity) MustBeAdmitted(entry *state.Node) bool {
	return entry.DataDirID != i.DataDirID || !entry.IsAt(state.Node{Gossip: i.Gossip, Address: i.Address})
}

// Peers sends datagrams to other members. They may get lost.
type Peers interface {
	Send(to string, message promise.Message)
	SendTo(names []string, message promise.Message)
}

// Base is what nearly every part of a node needs. The parts in this package and in hold and leader embed it. It is declared
// here because Reports is.
type Base struct {
	Self     Identity
	Clock    machine.Clock
	Log      *slog.Logger
	Raft     consensus.Replica
	Peers    Peers
	Reports  *Reports // of all nodes
	Counters *Counters
	Fatal    machine.Fatal
}

// tellLimit is how long what a node says about itself may wait for a leader. Then it may be outdated.
const tellLimit = 2 * time.Second

// Tell has a command about this node committed, and returns when the view has it, or with the reason why the leader or the state did not
// accept it. The view may take any time: a node that is behind would otherwise find the same command due again, and each copy is work for all
// members.
func (b Base) Tell(ctx context.Context, leader consensus.Proposer, cmd state.Command) error {
	limited, cancel := context.WithTimeout(ctx, tellLimit)
	defer cancel()
	cmd.At, cmd.By = time.Now(), b.Self.Node
	result, err := leader.Propose(limited, cmd)
	if err != nil && result.Index != 0 {
		err = machine.Await(ctx, func() (bool, error) { return b.Raft.View().Index >= result.Index, nil }, b.Raft.Commits().Later())
	}
	return errors.Join(err, result.Err)
}
