package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/promise"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// ErrTooEarly is returned for a change that would be unsafe while an earlier lease may still be running.
var ErrTooEarly = errors.New("an earlier lease may still be running")

// barrierTimeout is how long a command may wait for the entries before it to be applied.
const barrierTimeout = 2 * time.Second

// ConfigurationOptions configure a [Configuration].
type ConfigurationOptions struct {
	Clock    platform.Clock
	Raft     *consensus.Node
	MaxLease func() time.Duration // the longest lease that this voter may have granted
}

// Configuration changes who votes and who is a member, as far as that is safe. It chooses nothing: its caller asks for a
// change, and gets an error unless this node leads and the change may start now. [promise.ChangeDelay] decides that. A
// Configuration is safe for concurrent use.
type Configuration struct {
	options ConfigurationOptions
	wake    chan struct{}

	changing loop.Mutex // serializes the changes; taken before mu

	mu          loop.Mutex
	suspensions *platform.Suspensions
	delay       promise.ChangeDelay
	extensions  promise.RunningExtensions
}

// NewConfiguration returns a Configuration that permits no change of the voters before Lead is called.
func NewConfiguration(o ConfigurationOptions) *Configuration {
	return &Configuration{
		options:     o,
		wake:        loop.Subscribe(o.Raft.Commits().Later()),
		suspensions: platform.SuspensionsOf(o.Clock),
	}
}

// Run follows the log until ctx ends, so that the waits begin when their causes are committed.
func (c *Configuration) Run(ctx context.Context) error {
	loop.Run(ctx, c.wake, func() time.Duration {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.observe()
		return loop.UntilWoken
	})
	return nil
}

// Lead permits changes until ctx ends. It is a duty of a [consensus.Leadership].
func (c *Configuration) Lead(ctx context.Context) error {
	term := c.options.Raft.Term()
	c.mu.Lock()
	c.delay.Elected(c.options.Clock.Now(), term)
	c.mu.Unlock()

	<-ctx.Done()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.delay.Deposed()
	return nil
}

// observe starts the waits that the current view calls for, and returns that view. The caller holds mu.
func (c *Configuration) observe() (uptime.Instant, promise.View) {
	view := c.options.Raft.View().LeaseView(c.options.MaxLease())
	now := c.options.Clock.Now()
	if c.suspensions.Since() != 0 {
		c.delay.Suspended(now)
		c.extensions.Suspended()
	}
	c.delay.Follow(now, view)
	c.extensions.Follow(now, view)
	return now, view
}

// MayChangeVoters reports whether Promote, Demote and the removal of a voter would be accepted now.
func (c *Configuration) MayChangeVoters() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, view := c.observe()
	logConfig := c.options.Raft.NewestConfig()
	return c.delay.IsOver(now, view, c.options.Raft.Term(), logConfig)
}

// MayHaveExtendedLease reports whether the lease of a node's restart-hold may still be running.
func (c *Configuration) MayHaveExtendedLease(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, view := c.observe()
	return c.extensions.Has(now, view, node)
}

// CheckCommand returns an error if the leader must not commit a command now.
func (c *Configuration) CheckCommand(cmd state.Command) error {
	switch {
	case cmd.Ended != nil && cmd.Ended.Failed:
		return c.checkFailure(cmd.Ended)
	case cmd.Remove != nil:
		return c.checkRemoval(cmd.Remove.Node)
	}
	return nil
}

// checkFailure refuses to declare a node failed while its restart-hold may still run. The state would forget that
// restart-hold, and with it the longest lease in use.
func (c *Configuration) checkFailure(ended *state.Ended) error {
	// A new leader may not have applied the restart-hold yet.
	if err := c.options.Raft.Barrier(barrierTimeout); err != nil {
		return fmt.Errorf("declare a node failed: %w", err)
	}
	for _, process := range ended.Processes {
		if c.MayHaveExtendedLease(process.Node) {
			return fmt.Errorf("declare %s failed: %w", process.Node, ErrTooEarly)
		}
	}
	return nil
}

// checkRemoval refuses to forget a node that is still in Raft's configuration. A new host could otherwise join under the
// same name, and would vote with an empty disk.
func (c *Configuration) checkRemoval(name string) error {
	raft := c.options.Raft
	// A new leader may not have applied the entry that added the node yet.
	if err := raft.Barrier(barrierTimeout); err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	view := raft.View()
	isOut := raft.Servers()[name] == "" && raft.NewestConfig() == view.Voters.Index
	if node := view.Nodes[name]; node != nil && !(node.Leaving && isOut) {
		return fmt.Errorf("%w: %s has not left Raft's configuration", state.ErrInvalid, name)
	}
	return nil
}

// AddLearner adds a member to Raft's configuration, without a vote.
func (c *Configuration) AddLearner(name string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.options.Raft.AwaitReplication(name)
	node := c.options.Raft.View().Nodes[name]
	if node == nil || node.Leaving {
		return fmt.Errorf("add %s: %w", name, state.ErrUnknownNode)
	}
	return c.options.Raft.AddLearner(name, node.Address)
}

// Promote makes a learner a voter.
func (c *Configuration) Promote(name string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.options.Raft.AwaitReplication(name)
	node := c.options.Raft.View().Nodes[name]
	switch {
	case node == nil || c.options.Raft.Servers()[name] != state.Learner:
		return fmt.Errorf("%w: %s is not a learner", state.ErrInvalid, name)
	case !c.MayChangeVoters():
		return fmt.Errorf("promote %s: %w", name, ErrTooEarly)
	}
	return c.options.Raft.AddVoter(name, node.Address)
}

// Demote makes a voter a learner.
func (c *Configuration) Demote(name string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.options.Raft.AwaitReplication(name)
	if !c.MayChangeVoters() {
		return fmt.Errorf("demote %s: %w", name, ErrTooEarly)
	}
	return c.options.Raft.DemoteVoter(name)
}

// Remove takes a voter or a learner out of Raft's configuration, after it has begun to leave the cluster.
func (c *Configuration) Remove(name string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.options.Raft.AwaitReplication(name)
	switch node := c.options.Raft.View().Nodes[name]; {
	case node != nil && !node.Leaving:
		return fmt.Errorf("%w: %s is not leaving", state.ErrInvalid, name)
	case c.options.Raft.Servers()[name] == state.Voter && !c.MayChangeVoters():
		return fmt.Errorf("remove %s: %w", name, ErrTooEarly)
	}
	return c.options.Raft.RemoveServer(name)
}
