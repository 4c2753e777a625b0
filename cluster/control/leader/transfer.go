package leader

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/control/health"
	"vipd/cluster/core/consensus"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

const stepDownRetry = 50 * time.Millisecond

// TransferOptions configure a Transfer.
type TransferOptions struct {
	Self    string // this node's name
	Clock   platform.Clock
	Log     *slog.Logger
	Raft    *consensus.Node
	Reports *health.Reports
	// SinceLastRenewal returns how long ago this voter last received a lease renewal from a node.
	SinceLastRenewal func(node string) time.Duration
}

// Transfer transfers Raft leadership to another voter.
type Transfer struct {
	TransferOptions
	wake chan struct{}

	mu        sync.Mutex
	attempted map[string]consensus.LogPosition // this node's log position at the last transfer to each voter
}

// NewTransfer returns a Transfer. It starts nothing.
func NewTransfer(o TransferOptions) *Transfer {
	return &Transfer{
		TransferOptions: o,
		wake:            loop.Subscribe(&o.Reports.Changed),
		attempted:       map[string]consensus.LogPosition{},
	}
}

// StepDown returns once this node no longer leads, or if no other voter can take over.
func (t *Transfer) StepDown(ctx context.Context, progress api.Progress) error {
	if !t.Raft.Leads() || len(t.Raft.View().Voters.Names) < 2 {
		return nil
	}
	progress("transferring leadership")
	for t.Raft.Leads() {
		if !t.TransferToAny(ctx) {
			return nil // all other voters are stopping too
		}
		if t.Raft.Leads() && !loop.Sleep(ctx, stepDownRetry) {
			return fmt.Errorf("transfer leadership: %w", ctx.Err())
		}
	}
	return nil
}

// TransferToAny offers leadership to the other voters until one accepts, starting with the one that renewed last. A
// witness comes after every host that has a lease. It returns false if there is no voter to offer it to.
func (t *Transfer) TransferToAny(ctx context.Context) bool {
	view := t.Raft.View()
	voters := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool {
		return name == t.Self || t.Reports.IsStopping(name)
	})
	staleness := func(voter string) time.Duration {
		if view.Nodes[voter].IsWitness() {
			return t.SinceLastRenewal(voter) + view.Profile.Lease
		}
		return t.SinceLastRenewal(voter)
	}
	slices.SortFunc(voters, func(a, b string) int { return cmp.Compare(staleness(a), staleness(b)) })
	for _, voter := range voters {
		if t.transferTo(ctx, voter) {
			break
		}
	}
	return len(voters) > 0
}

// TransferToBestConnected transfers leadership whenever another voter is better connected than this one, until ctx
// ends. A member that the leader cannot reach keeps its groups, but learns of no decision.
func (t *Transfer) TransferToBestConnected(ctx context.Context) error {
	policy := transferPolicy{self: t.Self}
	loop.Run(ctx, t.wake, func() time.Duration {
		view := t.Raft.View()
		udp := t.Reports.UDPUnreachable(view)
		// A dead member's last report is outdated, and a transfer to it would block commands until it timed out.
		maps.DeleteFunc(udp, func(member string, _ []string) bool {
			return member != t.Self && t.SinceLastRenewal(member) > view.Profile.Lease
		})
		// Failures to connect matter only while they keep a restarted node from registering. Established connections
		// still work, and the next leader might be unable to connect to this node.
		var tcp health.Connectivity
		if t.Reports.HasBlockedRegistration(view) {
			tcp = t.Reports.TCPUnreachable(view)
		}
		target, delay := policy.next(t.Clock.Now(), view, udp, tcp)
		if target != "" {
			t.Log.Warn("transferring leadership to a better connected voter",
				"to", target, "udp_unreachable", udp.List(), "tcp_unreachable", tcp.List())
			t.transferTo(ctx, target)
		}
		return delay
	})
	return nil
}

// transferTo transfers leadership to a voter, and reports whether that succeeded.
func (t *Transfer) transferTo(ctx context.Context, voter string) bool {
	if !t.beginAttempt(voter) {
		return false
	}
	err := t.Raft.Transfer(ctx, voter)
	if err != nil && ctx.Err() == nil {
		t.Log.Warn("cannot transfer leadership", "to", voter, "error", err)
	}
	return err == nil
}

// beginAttempt records an attempt to transfer to a voter. It returns false if the voter has not caught up since the
// previous attempt, which Raft is then still working on. A second transfer would queue behind it, and this node would
// accept no commands the next time it leads (github.com/hashicorp/raft/issues/696).
func (t *Transfer) beginAttempt(voter string) bool {
	report, _ := t.Reports.Of(voter)
	t.mu.Lock()
	defer t.mu.Unlock()
	if previous, found := t.attempted[voter]; found && report.Disk.End.HasLost(previous) {
		return false
	}
	t.attempted[voter] = t.Raft.LastPersisted()
	return true
}
