package leader

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"vipd/cluster/control/health"
	"vipd/cluster/loop"
)

const stepDownRetry = 50 * time.Millisecond

// Raft is the part of [consensus.Node] that a [Transfer] uses.
type Raft interface {
	Leads() bool
	Transfer(ctx context.Context, voter string) error
}

// TransferOptions configure a Transfer.
type TransferOptions struct {
	Log    *slog.Logger
	Raft   Raft
	Health *health.Store
	// SinceLastRenewal returns how long ago this voter last received a lease renewal from a node.
	SinceLastRenewal func(node string) time.Duration
}

// Transfer transfers Raft leadership to another voter.
type Transfer struct {
	TransferOptions
	wake       chan struct{}
	failureLog rate.Sometimes // Callers retry many times per second.
}

// NewTransfer returns a Transfer. It starts nothing.
func NewTransfer(o TransferOptions) *Transfer {
	return &Transfer{
		TransferOptions: o,
		wake:            loop.Subscribe(&o.Health.Changed),
		failureLog:      rate.Sometimes{Interval: time.Second},
	}
}

// StepDown returns once this node no longer leads, or if no other voter can take over.
func (t *Transfer) StepDown(ctx context.Context, progress func(string)) error {
	if !t.Raft.Leads() || len(t.Health.Cluster().State.Voters.Names) < 2 {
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
// witness comes after every host that has a lease, and a voter that renews without getting one comes last. It returns false
// if there is no voter to offer it to.
func (t *Transfer) TransferToAny(ctx context.Context) bool {
	cluster := t.Health.Cluster()
	view := cluster.State
	voters := slices.DeleteFunc(slices.Clone(view.Voters.Names), func(name string) bool {
		return name == cluster.Self || cluster.Report(name).Stopping
	})
	staleness := func(voter string) time.Duration {
		since := t.SinceLastRenewal(voter)
		switch {
		case cluster.Report(voter).NoLease:
			return since + 2*view.Profile.Lease
		case view.Nodes[voter].IsWitness():
			return since + view.Profile.Lease
		default:
			return since
		}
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
	policy := transferPolicy{self: t.Health.Cluster().Self}
	loop.Run(ctx, t.wake, func() time.Duration {
		cluster := t.Health.Cluster()
		view := cluster.State
		udp := cluster.UDPUnreachable()
		// A dead member's last report is outdated, and a transfer to it would block commands until it timed out. A member that
		// renews in vain receives nothing, and so cannot know what it misses.
		maps.DeleteFunc(udp, func(member string, _ []string) bool {
			isDeaf := cluster.Report(member).NoLease && !cluster.Own().NoLease
			return member != cluster.Self && (isDeaf || t.SinceLastRenewal(member) > view.Profile.Lease)
		})
		cluster.AddReturned(udp)
		if policy.isDeaf(cluster) {
			t.Log.Warn("transferring leadership, because no datagram reaches this node")
			t.TransferToAny(ctx)
			return loop.UntilTick()
		}
		// Failures to connect matter only while they keep a restarted node from registering. Established connections
		// still work, and the next leader might be unable to connect to this node.
		var tcp health.Connectivity
		if hasBlockedRegistration(cluster) {
			tcp = cluster.TCPUnreachable()
		}
		target, delay := policy.next(cluster.Now, view, udp, tcp)
		if target != "" {
			t.Log.Warn("transferring leadership to a better connected voter",
				"to", target, "udp_unreachable", udp.List(), "tcp_unreachable", tcp.List())
			t.transferTo(ctx, target)
		}
		return delay
	})
	return nil
}

// hasBlockedRegistration reports whether a restarted node has not registered yet and cannot reach some peer by TCP.
// Whether that node can register depends on who leads, and after a reboot it grants no leases until it has.
func hasBlockedRegistration(cluster health.Cluster) bool {
	for name, report := range cluster.Reports() {
		node := cluster.State.Nodes[name]
		isUnregistered := node != nil && node.Incarnation != report.Incarnation
		if isUnregistered && cluster.IsCurrent(name) && len(report.TCPUnreachable) > 0 {
			return true
		}
	}
	return false
}

// transferTo transfers leadership to a voter, and reports whether that succeeded.
func (t *Transfer) transferTo(ctx context.Context, voter string) bool {
	err := t.Raft.Transfer(ctx, voter)
	if err != nil && ctx.Err() == nil {
		t.failureLog.Do(func() { t.Log.Warn("cannot transfer leadership", "to", voter, "error", err) })
	}
	return err == nil
}
