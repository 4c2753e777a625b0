package health

import (
	"log/slog"

	"vipd/cluster/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// Peers sends datagrams to other members. They may get lost.
type Peers interface {
	Send(to string, message promise.Message)
	SendTo(names []string, message promise.Message)
}

// Base is what nearly every part of a node needs. The parts in this package and in hold and leader embed it. It is declared
// here because Reports is.
type Base struct {
	Self     state.Identity
	Clock    machine.Clock
	Log      *slog.Logger
	Raft     consensus.Replica
	Peers    Peers
	Reports  *Reports // of all nodes
	Counters *Counters
	Fatal    loop.Fatal
}
