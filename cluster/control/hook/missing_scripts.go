package hook

import (
	"context"
	"maps"
	"sync"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// MissingScriptsOptions configure [MissingScripts].
type MissingScriptsOptions struct {
	Node    string // the name of this node
	Replica consensus.Replica
	// MayRun returns why a script cannot be started, like [script.Runner.MayRun].
	MayRun func(path string) error
	// StatusChanged is notified when the result of [MissingScripts.Problems] changes.
	StatusChanged *loop.Topic
}

// MissingScripts finds the prepare scripts that have been deleted or have become unsafe since the specification was applied.
// Otherwise a failover would be the first to notice.
type MissingScripts struct {
	opts MissingScriptsOptions

	mu       sync.Mutex
	problems map[string]string
}

// NewMissingScripts returns a MissingScripts that examines nothing before Run.
func NewMissingScripts(opts MissingScriptsOptions) *MissingScripts {
	return &MissingScripts{opts: opts}
}

// Run examines the scripts on every tick until ctx ends.
func (m *MissingScripts) Run(ctx context.Context) error {
	for loop.Sleep(ctx, loop.UntilTick()) {
		problems := m.examine(m.opts.Replica.View())
		m.mu.Lock()
		changed := !maps.Equal(problems, m.problems)
		m.problems = problems
		m.mu.Unlock()
		if changed {
			m.opts.StatusChanged.Notify()
		}
	}
	return nil
}

// Problems says, by group, why this node cannot run its prepare script. The caller may modify the result.
func (m *MissingScripts) Problems() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.problems)
}

func (m *MissingScripts) examine(view *state.State) map[string]string {
	self := view.Nodes[m.opts.Node]
	if self == nil || self.IsWitness() {
		return nil
	}
	problems := map[string]string{}
	byPath := map[string]error{}
	for name, g := range view.Groups {
		if g.Prepare == nil || g.Excludes(self) != "" {
			continue
		}
		if _, examined := byPath[g.Prepare.Path]; !examined {
			byPath[g.Prepare.Path] = m.opts.MayRun(g.Prepare.Path)
		}
		if err := byPath[g.Prepare.Path]; err != nil {
			problems[name] = "it cannot run the prepare script (" + err.Error() + ")"
		}
	}
	return problems
}
