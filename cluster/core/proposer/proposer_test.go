package proposer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/progress"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/core/wire"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/e2e/poll"
)

func TestOnLeader(t *testing.T) {
	a, b := clustertest.RaftOfTwo(t)
	leads := proposerOf("a", a)
	follows := proposerOf("b", b)
	never := func(context.Context, string) error {
		t.Error("the leader forwarded the call")
		return nil
	}
	clustertest.Check(t, leads.onLeader(t.Context(), func(context.Context) error { return nil }, never))

	tries := 0
	clustertest.Check(t, follows.onLeader(t.Context(), nil, func(context.Context, string) error {
		tries++
		switch tries {
		case 1:
			return errors.New("connection reset")
		case 2:
			return trust.NewCallError(state.ErrNotLeader)
		}
		return nil
	}))
	clustertest.Diff(t, "tries", 3, tries)

	refused := trust.NewCallError(state.ErrUnknownNode)
	if err := follows.onLeader(t.Context(), nil, func(context.Context, string) error {
		return refused
	}); !errors.Is(err, state.ErrUnknownNode) {
		t.Fatalf("got %v, want the leader's refusal", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	err := follows.onLeader(ctx, nil, func(context.Context, string) error {
		cancel()
		return errors.New("connection reset")
	})
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "connection reset") {
		t.Fatalf("got %v, want the cancellation and the last error", err)
	}
}

func TestRefusedCommandKeepsItsReason(t *testing.T) {
	a := clustertest.RaftOfOne(t)
	proposer := proposerOf("a", a)
	ended := &state.Ended{Processes: []state.Process{{Node: "a", Incarnation: "earlier"}}}
	out, err := proposer.commit(t.Context(), proposal{Command: state.Command{Ended: ended}})
	clustertest.Check(t, err)
	if !errors.Is(out.Error, state.ErrNotRunning) || out.Index != a.View().Index {
		t.Fatalf("outcome %+v at index %d", out, a.View().Index)
	}
}

// proposerOf returns a proposer that has received no progress.
func proposerOf(node string, raft *consensus.Node) *Proposer {
	return &Proposer{
		Node:     node,
		Raft:     raft,
		Progress: progress.NewTracker(progress.Options{Clock: platform.HostClock()}),
		By:       func(_ context.Context, node string) string { return node },
		Check:    func(state.Command) error { return nil },
	}
}

// supports tells a proposer which command version a node supports.
func supports(p *Proposer, node string, version int) {
	body := fmt.Appendf(nil, `{"command_version":%d}`, version)
	p.Progress.Receive(wire.Progress{Node: node, Incarnation: "r-" + node, Seq: 1, Body: body})
}

// A node that does not support the cluster's command version stops.
func TestVersionThatIsTooNewIsFatal(t *testing.T) {
	fatal := loop.NewFatal()
	a, _ := clustertest.RaftNode(t, "a", true, func(o *consensus.Options) { o.Fatal = fatal })
	poll.Until(t, "a leads", a.Leads)
	clustertest.Commit(t, a, clustertest.InitCommand("a"))
	clustertest.Runs(t, func(ctx context.Context) error {
		_, _ = a.Propose(ctx, state.Command{SetVersion: &state.SetVersion{Version: nextVersion}})
		return nil
	})
	var old *state.TooOldError
	if err := clustertest.Await(t, "the fatal error", fatal); !errors.As(err, &old) || old.Needs != nextVersion {
		t.Errorf("fatal error = %v, want a TooOldError for version %d", err, nextVersion)
	}
}

// nextVersion is a command version that does not exist yet.
const nextVersion = state.CommandVersion + 1

func TestUsableVersion(t *testing.T) {
	view := clustertest.ClusterOf(t, "a", "b", "c")
	raised := clustertest.Grow(t, view, state.Command{SetVersion: &state.SetVersion{Version: nextVersion + 1}})
	for _, c := range []struct {
		name      string
		view      *state.State
		supported map[string]int
		wanted    int
		version   int
		behind    []string
	}{
		{"version in use, no reports", view, nil, view.Version, view.Version, nil},
		{"newer version, no reports", view, nil, nextVersion, view.Version, []string{"a", "b", "c"}},
		{
			"one report is missing", view, map[string]int{"a": nextVersion, "b": nextVersion}, nextVersion,
			view.Version, []string{"c"},
		},
		{
			"one is older", view, map[string]int{"a": nextVersion + 2, "b": nextVersion + 2, "c": nextVersion},
			nextVersion + 2, nextVersion, []string{"c"},
		},
		{
			"as old as the oldest", view, map[string]int{"a": nextVersion + 2, "b": nextVersion + 2, "c": nextVersion},
			nextVersion, nextVersion, nil,
		},
		{
			"all support it", view, map[string]int{"a": nextVersion, "b": nextVersion + 1, "c": nextVersion},
			nextVersion, nextVersion, nil,
		},
		{
			"version in use while members are down", raised, map[string]int{"a": nextVersion + 1}, nextVersion + 1,
			nextVersion + 1, nil,
		},
		{
			"newer than the raised version", raised, map[string]int{"a": nextVersion + 2}, nextVersion + 2,
			nextVersion + 1, []string{"b", "c"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := proposerOf("a", nil)
			for node, supported := range c.supported {
				supports(p, node, supported)
			}
			version, behind := p.UsableVersion(c.view, c.wanted)
			clustertest.Diff(t, "version", c.version, version)
			clustertest.Diff(t, "behind", c.behind, behind)
		})
	}
}

func TestCheckCommandVersion(t *testing.T) {
	proposer := proposerOf("a", clustertest.RaftOfOne(t))
	proposer.Version = "v9"
	inUse := proposer.Raft.View().Version
	clustertest.Check(t, proposer.CheckCommandVersion("b", inUse))
	err := proposer.CheckCommandVersion("b", inUse-1)
	if !errors.Is(err, state.ErrInvalid) || !strings.Contains(err.Error(), "v9") {
		t.Errorf("node that is too old: %v", err)
	}
}
