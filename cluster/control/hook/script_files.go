package hook

import (
	"context"
	"maps"
	"sync"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// ScriptFilesOptions configure [ScriptFiles].
type ScriptFilesOptions struct {
	Node    string // the name of this node
	Replica consensus.Replica
	// MayRun returns why a script cannot be started, like [script.Runner.MayRun].
	MayRun func(path string) error
	// Digest identifies the text of a script, like [script.Helper.Digest].
	Digest func(ctx context.Context, path string) string
	// StatusChanged is notified when a result of [ScriptFiles] changes.
	StatusChanged *loop.Topic
}

// ScriptFiles finds the prepare scripts that have been deleted or have become unsafe since the specification was applied.
// It also lets the hosts compare their prepare and check scripts. Otherwise a failover would be the first to notice.
type ScriptFiles struct {
	opts ScriptFilesOptions

	mu       sync.Mutex
	problems map[string]string
	digests  map[string]string
}

// NewScriptFiles returns a ScriptFiles that examines nothing before Run.
func NewScriptFiles(opts ScriptFilesOptions) *ScriptFiles {
	return &ScriptFiles{opts: opts}
}

// Run examines the scripts on every tick until ctx ends.
func (m *ScriptFiles) Run(ctx context.Context) error {
	for loop.Sleep(ctx, loop.UntilTick()) {
		view := m.opts.Replica.View()
		problems, digests := m.examine(view), m.digestsOf(ctx, view)
		m.mu.Lock()
		changed := !maps.Equal(problems, m.problems) || !maps.Equal(digests, m.digests)
		m.problems, m.digests = problems, digests
		m.mu.Unlock()
		if changed {
			m.opts.StatusChanged.Notify()
		}
	}
	return nil
}

// Problems says, by group, why this node cannot run its prepare script. The caller may modify the result.
func (m *ScriptFiles) Problems() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.problems)
}

func (m *ScriptFiles) examine(view *state.State) map[string]string {
	self := view.Nodes[m.opts.Node]
	if self == nil || self.IsWitness() {
		return nil
	}
	problems := map[string]string{}
	byPath := map[string]error{}
	for name, g := range view.Catalog().Sticky {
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

// Digests identifies the text of the prepare and check scripts that this node may have to run, by path.
func (m *ScriptFiles) Digests() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.digests
}

func (m *ScriptFiles) digestsOf(ctx context.Context, view *state.State) map[string]string {
	digests := map[string]string{}
	for _, g := range view.Catalog().Sticky {
		if g.Prepare != nil && g.Allows(view.Nodes[m.opts.Node]) {
			digests[g.Prepare.Path] = ""
		}
	}
	for name, c := range view.Checks {
		if c.Script != nil && view.UsedOn(m.opts.Node, name) {
			digests[c.Script.Path] = ""
		}
	}
	for path := range digests {
		if digests[path] = m.opts.Digest(ctx, path); digests[path] == "" {
			delete(digests, path)
		}
	}
	return digests
}
