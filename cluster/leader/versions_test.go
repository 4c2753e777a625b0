package leader

import (
	"errors"
	"strings"
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/state"
)

// next is a version that is to come.
const next = state.CommandVersion + 1

func TestNothingNewerThanAllMembersRead(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	raised := clustertest.Grow(t, view, state.Command{SetVersion: &state.SetVersion{Version: next + 1}})
	for _, c := range []struct {
		name    string
		view    *state.State
		reads   map[string]int
		wanted  int
		version int
		behind  []string
	}{
		{"the version in use, of whom nothing is known", view, nil, state.CommandVersion, state.CommandVersion, nil},
		{"newer, of whom nothing is known", view, nil, next, state.CommandVersion, []string{"a", "b", "c"}},
		{"one has not said", view, map[string]int{"a": next, "b": next}, next, state.CommandVersion, []string{"c"}},
		{"one is older", view, map[string]int{"a": next + 2, "b": next + 2, "c": next}, next + 2, next, []string{"c"}},
		{"as old as the oldest", view, map[string]int{"a": next + 2, "b": next + 2, "c": next}, next, next, nil},
		{"all read it", view, map[string]int{"a": next, "b": next + 1, "c": next}, next, next, nil},
		{"one that does not answer, and read it before", raised, map[string]int{"a": next + 1}, next + 1, next + 1, nil},
		{"newer than what was raised", raised, map[string]int{"a": next + 2}, next + 2, next + 1, []string{"b", "c"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := parttest.Base(c.view)
			for node, reads := range c.reads {
				parttest.Hear(t, b, node, health.Report{CommandVersion: reads})
			}
			p := Proposer{Reports: b.Reports}
			version, behind := p.UsableVersion(c.view, c.wanted)
			clustertest.Diff(t, "version", c.version, version)
			clustertest.Diff(t, "behind", c.behind, behind)
		})
	}
}

func TestWhoIsTooOldDoesNotJoin(t *testing.T) {
	m := proposerOf("a", clustertest.RaftOfOne(t))
	m.Version = "v9"
	clustertest.Check(t, m.CheckCommandVersion("b", state.CommandVersion))
	if err := m.CheckCommandVersion("b", state.CommandVersion-1); !errors.Is(err, state.ErrInvalid) || !strings.Contains(err.Error(), "v9") {
		t.Errorf("one that is too old: %v", err)
	}
}
