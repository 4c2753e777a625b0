// Package proposer gets commands into the Raft log through whichever node leads. It commits a command only if all members
// can apply it, and never a delayed copy of a command that has been acknowledged.
package proposer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
)

const (
	leaderRetry     = 20 * time.Millisecond // between attempts to reach a leader
	progressTimeout = 2 * time.Second       // for members' progress; a node that has just started sends it within a second
	proposalTimeout = time.Minute           // for a forwarded proposal whose sender has gone
)

// Proposer commits commands through whichever node leads. On the leader, it also serves the proposals of other nodes.
type Proposer struct {
	Node     string
	Version  string // of this node's vipd
	Raft     *consensus.Node
	Calls    *trust.CallClient
	Progress *progress.Tracker
	// By returns the value of Command.By for a context and this node.
	By func(ctx context.Context, node string) string
	// Check returns an error if the leader must not commit a command now.
	Check func(state.Command) error

	dedup dedup
}

// proposal is a command on its way to the leader. See dedup for ID and Term.
type proposal struct {
	Command state.Command `json:"command"`
	ID      string        `json:"id,omitempty"`
	Term    uint64        `json:"term,omitempty"`
}

// outcome is the wire form of state.Result.
type outcome struct {
	Error *trust.CallError `json:"error,omitempty"`
	Moved int              `json:"moved,omitempty"`
	Index uint64           `json:"index"` // of the leader's state after the command
}

// Propose commits a command and waits until the local view includes it. The error says that the attempt failed;
// Result.Err says that the state rejected the command.
//
// Propose retries after a failed attempt, so the command may be applied twice while the caller waits, which all
// commands of package state tolerate. No copy is applied after Propose has succeeded.
func (p *Proposer) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	// An older leader would silently drop the fields that it does not know, so the sender has to check too.
	if err := p.awaitVersion(ctx, cmd.MinVersion()); err != nil {
		return state.Result{}, err
	}
	id := rand.Text()
	var out outcome
	local := func(ctx context.Context) (err error) {
		out, err = p.commit(ctx, proposal{Command: cmd, ID: id})
		return err
	}
	remote := func(ctx context.Context, address string) error {
		return p.Calls.Call(ctx, address, "propose", proposal{Command: cmd, ID: id, Term: p.Raft.Term()}, &out)
	}
	if err := p.onLeader(ctx, local, remote); err != nil {
		return state.Result{}, err
	}
	result := state.Result{Moved: out.Moved, Index: out.Index}
	if out.Error != nil {
		result.Err = out.Error
	}
	if cmd.Leave != nil && cmd.Leave.Node == p.Node {
		return result, nil // the leader may stop replicating to this node before it has the entry
	}
	return result, p.WaitFor(ctx, func(s *state.State) bool { return s.Index >= out.Index })
}

// Commit proposes a command on behalf of the caller in ctx. A rejection by the state is returned as an error.
func (p *Proposer) Commit(ctx context.Context, cmd state.Command) error {
	cmd.At = time.Now()
	cmd.By = p.By(ctx, p.Node)
	result, err := p.Propose(ctx, cmd)
	return errors.Join(err, result.Err)
}

// CommitHere commits a command that only the leader may decide on. It fails unless this node leads.
func (p *Proposer) CommitHere(ctx context.Context, cmd state.Command) error {
	cmd.At = time.Now()
	out, err := p.commit(ctx, proposal{Command: cmd})
	if err == nil && out.Error != nil {
		return out.Error
	}
	return err
}

// CatchUp waits until the view includes everything that was acknowledged before the call, by committing a no-op.
func (p *Proposer) CatchUp(ctx context.Context) error {
	return p.Commit(ctx, state.Command{Assign: &state.Assign{}})
}

// WaitFor waits until a condition holds. It is checked whenever the view, the leader or a member's progress changes.
func (p *Proposer) WaitFor(ctx context.Context, condition func(*state.State) bool) error {
	met := func() (bool, error) { return condition(p.Raft.View()), nil }
	if err := loop.Await(ctx, met, p.Raft.Commits().Later(), p.Raft.Elections(), &p.Progress.Changed); err != nil {
		return fmt.Errorf("wait for the cluster's state: %w", err)
	}
	return nil
}

// AwaitMembers waits briefly for a condition on the members' progress, so that a hung member cannot block a command.
func (p *Proposer) AwaitMembers(ctx context.Context, condition func(*state.State) bool) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	_ = p.WaitFor(ctx, condition)
}

// Receive serves a proposal that another node has forwarded. Duplicates get the outcome of the first copy, unless that copy
// failed with state.ErrNotLeader.
func (p *Proposer) Receive(ctx context.Context, in proposal) (outcome, error) {
	if witness := trust.CallingWitness(ctx); witness != "" && !in.Command.IsOpenToWitness(witness) {
		return outcome{}, trust.ErrWitness
	}
	// Reading the term on both sides of Leads proves that this node leads in that very term.
	if p.Raft.Term() != in.Term || !p.Raft.Leads() || p.Raft.Term() != in.Term {
		return outcome{}, state.ErrNotLeader
	}
	entry, first := p.dedup.register(in.Term, in.ID, time.Now())
	if first {
		go func() {
			defer close(entry.done)
			// The commit outlives this call, because the sender may reconnect and ask again.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposalTimeout)
			defer cancel()
			entry.outcome, entry.err = p.commit(ctx, in)
			// Raft refuses commands during a leadership transfer, but accepts them in the same term if the transfer fails. In
			// every other case, this error means that the node has stopped leading, so Receive refuses later copies anyway.
			if errors.Is(entry.err, state.ErrNotLeader) {
				p.dedup.forget(entry)
			}
		}()
	}
	select {
	case <-entry.done:
		return entry.outcome, entry.err
	case <-ctx.Done():
		return outcome{}, context.Cause(ctx)
	}
}

// commit commits a proposal on this node. It fails unless this node leads.
func (p *Proposer) commit(ctx context.Context, in proposal) (outcome, error) {
	cmd := in.Command
	if cmd.SetPause != nil || cmd.SetToken != nil {
		cmd.At = time.Now() // pauses and tokens expire by the leader's clock, so they must start by it too
	}
	if err := p.awaitVersion(ctx, cmd.MinVersion()); err != nil {
		return outcome{}, err
	}
	unlock, err := p.dedup.lockSubject(ctx, cmd)
	if err != nil {
		return outcome{}, err
	}
	defer unlock()
	if in.Term != 0 && in.Term != p.Raft.Term() {
		return outcome{}, state.ErrNotLeader
	}
	if view := p.Raft.View(); cmd.IsOutdatedIn(view) {
		// The command would change nothing, and an entry would only put lagging members further behind.
		_, result := view.Apply(view.Index, cmd)
		return outcome{Error: trust.NewCallError(result.Err), Index: view.Index}, nil
	}
	result, err := p.appendToLog(ctx, cmd)
	if err != nil {
		return outcome{}, err
	}
	return outcome{Error: trust.NewCallError(result.Err), Moved: result.Moved, Index: p.Raft.View().Index}, nil
}

// appendToLog hands a command to Raft. It fails unless this node leads. Every command passes through here, so the log
// never contains one that a member cannot read.
func (p *Proposer) appendToLog(ctx context.Context, cmd state.Command) (state.Result, error) {
	if err := p.checkVersion(cmd.MinVersion()); err != nil {
		return state.Result{}, fmt.Errorf("%s: %w", cmd.Name(), err)
	}
	if err := p.Check(cmd); err != nil {
		return state.Result{}, err
	}
	return p.Raft.Propose(ctx, cmd)
}

// RaiseVersion records the command version that all members support, so that it stays usable while one of them is down.
// It is a duty of a [consensus.Leadership], and runs until ctx ends.
func (p *Proposer) RaiseVersion(ctx context.Context) error {
	for {
		view := p.Raft.View()
		if version, _ := p.UsableVersion(view, state.CommandVersion); view.Cluster != "" && version > view.Version {
			// After a failure, the next tick or the next leader tries again.
			_ = p.CommitHere(ctx, state.Command{SetVersion: &state.SetVersion{Version: version}})
		}
		if !loop.Sleep(ctx, loop.UntilTick()) {
			return nil
		}
	}
}

// UsableVersion returns the newest command version, up to wanted, that is already in use or that all members
// support. behind lists the members that do not support wanted.
func (p *Proposer) UsableVersion(view *state.State, wanted int) (version int, behind []string) {
	if wanted <= view.Version {
		return view.Version, nil
	}
	version = wanted
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		if supported := p.Progress.Of(name).CommandVersion; supported < wanted {
			behind = append(behind, name)
			version = min(version, supported)
		}
	}
	return max(view.Version, version), behind
}

// checkVersion returns an error unless all members support a command version.
func (p *Proposer) checkVersion(version int) error {
	_, behind := p.UsableVersion(p.Raft.View(), version)
	if len(behind) == 0 {
		return nil
	}
	return fmt.Errorf("this requires command version %d, which some members do not support; %w: %s; "+
		"remove those that will not come back with `vipctl remove`", version, trust.ErrBehind, strings.Join(behind, ", "))
}

// awaitVersion is checkVersion, but gives missing progress a moment to arrive.
func (p *Proposer) awaitVersion(ctx context.Context, version int) error {
	p.AwaitMembers(ctx, func(*state.State) bool { return p.checkVersion(version) == nil })
	return p.checkVersion(version)
}

// CheckCommandVersion returns an error if a node that supports commands up to maxVersion is too old to join.
func (p *Proposer) CheckCommandVersion(node string, maxVersion int) error {
	inUse := p.Raft.View().Version
	if maxVersion >= inUse {
		return nil
	}
	return fmt.Errorf("%w: the vipd on %s is too old to join: it supports command version %d, but the cluster uses %d; "+
		"install the members' version first (%s on %s)", state.ErrInvalid, node, maxVersion, inUse, p.Version, p.Node)
}

// onLeader runs local if this node leads, and otherwise remote with the leader's address. It retries until the leader
// has accepted or rejected the request, or ctx ends.
func (p *Proposer) onLeader(
	ctx context.Context, local func(context.Context) error, remote func(ctx context.Context, address string) error,
) error {
	var lastErr error
	for {
		err := p.tryLeader(ctx, local, remote)
		if err == nil {
			return nil
		}
		rejected := errors.As(err, new(*trust.CallError))
		failedLocally := ctx.Err() == nil && p.Raft.Leads()
		if (rejected || failedLocally) && !errors.Is(err, state.ErrNotLeader) {
			return err
		}
		if ctx.Err() == nil || lastErr == nil {
			lastErr = err
		}
		if !loop.Sleep(ctx, leaderRetry) {
			return fmt.Errorf("no leader accepted the request: %w", errors.Join(lastErr, ctx.Err()))
		}
	}
}

// tryLeader makes one attempt of onLeader.
func (p *Proposer) tryLeader(
	ctx context.Context, local func(context.Context) error, remote func(context.Context, string) error,
) error {
	if err := p.Raft.DiskErr(); err != nil {
		return fmt.Errorf("%w, and cannot follow the leader; run the command on another node: %w",
			state.ErrNotLeader, err)
	}
	isLeader := p.Raft.Leads()
	leader, address := p.Raft.Leader()
	if isLeader {
		leader = p.Node
	} else if leader == "" || leader == p.Node {
		return fmt.Errorf(
			"%w and knows no leader; electing one requires a quorum, and `vipctl status` says what is missing",
			state.ErrNotLeader)
	}
	attemptCtx, cancel := p.whileLeads(ctx, leader)
	defer cancel()
	var err error
	if isLeader {
		err = local(attemptCtx)
	} else {
		err = remote(attemptCtx, address)
	}
	if err != nil && attemptCtx.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %s lost leadership during the request: %w", state.ErrNotLeader, leader, err)
	}
	return err
}

// whileLeads returns a context that ends when this node learns that leader has been replaced. A leader that is
// suspended, or whose disk hangs, would respond only long after its successor is elected.
func (p *Proposer) whileLeads(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_ = p.WaitFor(ctx, func(*state.State) bool {
			if leader == p.Node {
				return !p.Raft.Leads()
			}
			current, _ := p.Raft.Leader()
			return current != "" && current != leader
		})
	}()
	return ctx, cancel
}

// CallLeader runs local if this node leads, and otherwise calls method on the leader. It retries while there is no
// leader or leadership changes, until ctx ends.
func CallLeader[In, Out any](
	ctx context.Context, p *Proposer, method string, in In, local func(context.Context, In) (Out, error),
) (Out, error) {
	var out Out
	err := p.onLeader(ctx,
		func(ctx context.Context) (err error) {
			out, err = local(ctx, in)
			return err
		},
		func(ctx context.Context, address string) error { return p.Calls.Call(ctx, address, method, in, &out) })
	return out, err
}
