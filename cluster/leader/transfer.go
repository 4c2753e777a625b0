package leader

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/hold"
	"vipd/cluster/loop"
	"vipd/storage"
)

// Transfer passes the leadership to another voter.
type Transfer struct {
	health.Base
	Raft   *consensus.Node
	disk   *storage.Raft
	keeper *hold.Keeper
	wake   chan struct{}

	mu    sync.Mutex
	asked map[string]consensus.LogPosition // by voter: where this node's log ended when the voter was last asked to lead
}

// NewTransfer returns a Transfer. It starts nothing.
func NewTransfer(b health.Base, raft *consensus.Node, disk *storage.Raft, keeper *hold.Keeper) *Transfer {
	return &Transfer{Base: b, Raft: raft, disk: disk, keeper: keeper, wake: loop.Subscribe(&b.Reports.Changed), asked: map[string]consensus.LogPosition{}}
}

// Pass returns when another node leads, or at once if there is no other voter.
func (t *Transfer) StepDown(ctx context.Context, progress api.Progress) error {
	if !t.Raft.Leads() || len(t.Raft.View().Voters.Names) < 2 {
		return nil
	}
	progress("passing the leadership on")
	for t.Raft.Leads() {
		if !t.TransferToAny(ctx) {
			return nil // all others stop as well
		}
		if t.Raft.Leads() && !loop.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("pass the leadership on: %w", ctx.Err())
		}
	}
	return nil
}

// GiveUp has another voter lead, and reports whether there is another. It asks the voters in the order in which they were
// last heard, the newest first. A witness has to lead only if nobody else was heard lately.
func (t *Transfer) TransferToAny(ctx context.Context) bool {
	view := t.Raft.View()
	silence := func(voter string) time.Duration {
		if view.Nodes[voter].IsWitness() {
			return t.keeper.SilentFor(voter) + view.Profile.Lease
		}
		return t.keeper.SilentFor(voter)
	}
	voters := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool { return name == t.Self.Node || t.Reports.IsStopping(name) })
	if len(voters) == 0 {
		return false
	}
	slices.SortFunc(voters, func(a, b string) int { return cmp.Compare(silence(a), silence(b)) })
	for _, voter := range voters {
		if t.to(ctx, voter) {
			break
		}
	}
	return true
}

// to passes the leadership to a voter, and reports whether that worked.
//
// A voter that did not take over is asked again only when it has caught up with where this node's log ended the first time.
// Until then Raft is still busy with the first transfer, even if this node does not lead any more. A second one would wait
// for the first, and this node would take no commands if it led again (hashicorp/raft issue 696).
func (t *Transfer) to(ctx context.Context, voter string) bool {
	said, _ := t.Reports.Of(voter)
	t.mu.Lock()
	then, again := t.asked[voter]
	if again = again && said.Disk.End.HasLost(then); !again {
		t.asked[voter] = t.Raft.LastPersisted()
	}
	t.mu.Unlock()
	if again {
		return false
	}
	err := t.Raft.Transfer(ctx, voter)
	if err != nil && ctx.Err() == nil {
		t.Log.Warn("cannot pass the leadership on", "to", voter, "error", err)
	}
	return err == nil
}

// ToHeard passes the leadership on while another voter hears more members, or more members hear it or can connect to it. A member that
// the leader does not reach keeps what it has, but learns of no decision.
func (t *Transfer) TransferToBestConnected(ctx context.Context) error {
	decider := health.UnheardLeader{Self: t.Self.Node}
	loop.Run(ctx, t.wake, func() time.Duration {
		view := t.Raft.View()
		unheard, unreachable := t.Reports.UDPUnreachable(view), health.Connectivity{}
		if t.Reports.HasBlockedRegistration(view) { // other members need no new connection, and the next leader may not be able to connect to this node
			unreachable = t.Reports.TCPUnreachable(view)
		}
		// What a silent member said last is outdated, and it cannot lead. No command is accepted while it is asked to.
		maps.DeleteFunc(unheard, func(member string, _ []string) bool {
			return member != t.Self.Node && t.keeper.SilentFor(member) > view.Profile.Lease
		})
		to, wait := decider.Next(t.Clock.Now(), view, unheard, unreachable)
		if to != "" {
			t.Log.Warn("passing the leadership to a node that leads better", "to", to, "unheard", unheard.List(), "unreachable", unreachable.List())
			t.to(ctx, to)
		}
		return wait
	})
	return nil
}
