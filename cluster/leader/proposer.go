package leader

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// Proposer makes the leader commit commands, wherever the leader is. On the leader it also commits the commands of other
// nodes.
type Proposer struct {
	Node    string
	Version string // of this node's vipd
	Raft    *consensus.Node
	Calls   *trust.CallClient
	Reports *health.Reports // say which commands the members read

	dedup dedup
}

// proposal is a command on its way to the leader.
type proposal struct {
	Command state.Command `json:"command"`
	// ID is the same in all copies of a proposal. Term is the one whose leader a copy is meant for; see dedup.
	ID   string `json:"id,omitempty"`
	Term uint64 `json:"term,omitempty"`
}

// outcome is state.Result as it is sent.
type outcome struct {
	Error *trust.CallError `json:"error,omitempty"`
	Moved int              `json:"moved,omitempty"`
	Index uint64           `json:"index"` // of the leader's state afterwards
}

// Propose makes the leader commit a command. The error is about the attempt; Result.Err says whether the state refused the
// command.
//
// If an attempt fails, Propose tries again, so the command may be applied twice while the caller waits. All commands of
// package state allow that. None is applied after Propose has returned; see dedup.
//
// A leader of an older version would ignore what it does not know. Therefore this node first makes sure that all members read
// the command.
func (p *Proposer) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	if err := p.awaitReadable(ctx, cmd.MinVersion()); err != nil {
		return state.Result{}, err
	}
	c, out := proposal{Command: cmd, ID: rand.Text()}, outcome{}
	err := p.onLeader(ctx,
		func(ctx context.Context) (err error) { out, err = p.commit(ctx, c); return err },
		func(ctx context.Context, address string) error {
			sent := c
			sent.Term = p.Raft.Term()
			return p.Calls.Call(ctx, address, "propose", sent, &out)
		})
	if err != nil {
		return state.Result{}, err
	}
	result := state.Result{Moved: out.Moved, Index: out.Index}
	if out.Error != nil {
		result.Err = out.Error
	}
	if cmd.Leave != nil && cmd.Leave.Node == p.Node {
		return result, nil // Raft may stop sending to this node before it has the entry
	}
	return result, p.WaitFor(ctx, func(s *state.State) bool { return s.Index >= out.Index })
}

// WaitFor waits until a condition on the view, the leader, or what members read is met.
func (p *Proposer) WaitFor(ctx context.Context, wanted func(*state.State) bool) error {
	met := func() (bool, error) { return wanted(p.Raft.View()), nil }
	if err := loop.Await(ctx, met, p.Raft.Commits().Later(), p.Raft.Elections(), &p.Reports.Changed); err != nil {
		return fmt.Errorf("wait for the cluster's state: %w", err)
	}
	return nil
}

// membersLimit is how long a command waits for the reports of members. A node that has just joined or started reports within a second.
const membersLimit = 2 * time.Second

// AwaitMembers waits a moment for a condition on what members report. A member that hangs holds no command up for longer.
func (p *Proposer) AwaitMembers(ctx context.Context, wanted func(*state.State) bool) {
	limited, cancel := context.WithTimeout(ctx, membersLimit)
	defer cancel()
	_ = p.WaitFor(limited, wanted)
}

// commit commits a proposal on this node. It fails if this node does not lead.
func (p *Proposer) commit(ctx context.Context, c proposal) (outcome, error) {
	if c.Command.SetPause != nil || c.Command.SetToken != nil {
		c.Command.At = time.Now() // a pause or a token ends by the leader's clock, so it must begin by that clock, too
	}
	if err := p.awaitReadable(ctx, c.Command.MinVersion()); err != nil {
		return outcome{}, err
	}
	done, err := p.dedup.awaitTurn(ctx, c.Command)
	if err != nil {
		return outcome{}, err
	}
	defer done()
	if c.Term != 0 && c.Term != p.Raft.Term() {
		return outcome{}, state.ErrNotLeader
	}
	if view := p.Raft.View(); c.Command.IsOutdatedIn(view) { // as an entry, it would put all members further behind
		_, result := view.Apply(view.Index, c.Command)
		return outcome{Error: trust.NewCallError(result.Err), Index: view.Index}, nil
	}
	result, err := p.proposeHere(ctx, c.Command)
	if err != nil {
		return outcome{}, err
	}
	if c.Command.SetPause != nil { // who has not heard of it would still take over
		p.AwaitMembers(ctx, p.Reports.AgreeOnPause)
	}
	return outcome{Error: trust.NewCallError(result.Err), Moved: result.Moved, Index: p.Raft.View().Index}, nil
}

// proposeHere has this node write a command into the log. It fails if this node does not lead. All commands go this way, so no log or
// snapshot has what a member cannot read.
func (p *Proposer) proposeHere(ctx context.Context, cmd state.Command) (state.Result, error) {
	if err := p.permit(cmd.MinVersion()); err != nil {
		return state.Result{}, fmt.Errorf("%s: %w", cmd.Name(), err)
	}
	return p.Raft.Propose(ctx, cmd)
}

// Commit proposes a command and returns the state's refusal as an error, too.
func (p *Proposer) Commit(ctx context.Context, cmd state.Command) error {
	cmd.At, cmd.By = time.Now(), CommandBy(ctx, p.Node)
	result, err := p.Propose(ctx, cmd)
	return errors.Join(err, result.Err)
}

// CommitHere commits a command that only the leader may decide on. It fails if this node does not lead.
func (p *Proposer) CommitHere(ctx context.Context, cmd state.Command) error {
	cmd.At = time.Now()
	out, err := p.commit(ctx, proposal{Command: cmd})
	if err == nil && out.Error != nil {
		err = out.Error
	}
	return err
}

// CatchUp returns when this node knows everything that was acknowledged before the call. It commits a command that
// changes nothing: everything committed earlier is in the view by then.
func (p *Proposer) CatchUp(ctx context.Context) error {
	return p.Commit(ctx, state.Command{Assign: &state.Assign{}})
}

// CommandBy returns who gave a command, in the form of Command.By: the caller at this node's socket, or the node itself.
func CommandBy(ctx context.Context, node string) string {
	caller, known := api.CallerOf(ctx)
	if !known {
		return node
	}
	return state.Actor{User: caller.Name(), UID: caller.UID, Node: node}.Text()
}
