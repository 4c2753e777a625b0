package hold

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/consensus"
	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/state"
)

// registrarOf returns the registrar of a, which has nothing to write.
func registrarOf(t *testing.T, view *state.State) *Registrar {
	t.Helper()
	s := newScene(t)
	s.raft.Set(view)
	return NewRegistrar(s.reconciler.Base, s.raft, s.reconciler.Keeper, s.reconciler)
}

func TestWhatIsWrittenDown(t *testing.T) {
	running := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	extended := clustertest.Grow(t, running, state.Command{ExtendLease: &state.ExtendLease{Node: "a", Lease: time.Minute}})
	stopped := clustertest.Grow(t, running, state.Command{Ended: &state.Ended{Processes: []state.Process{clustertest.RunOf("a")}}})
	took := func(r *Registrar) {
		r.addresses.takeovers["web"] = &takeover{serial: r.Raft.View().Assignments["web"].Generation}
	}
	for _, c := range []struct {
		name string
		view *state.State
		set  func(*Registrar)
		want string
	}{
		{"nothing is new", running, func(*Registrar) {}, ""},
		{"it runs", stopped, func(*Registrar) {}, "started"},
		{"it runs in another process", running, func(r *Registrar) { r.Self.Incarnation = "next" }, "started"},
		{"it is no member", running, func(r *Registrar) { r.Self.DataDirID = "other" }, ""},
		{"another process has its name", stopped, func(r *Registrar) { idle(r.keeper).status.Replaced = true }, ""},
		{"it is stopping", stopped, func(r *Registrar) { r.Stop(true) }, ""},
		{"it has moved", stopped, func(r *Registrar) { r.Self.Address = "elsewhere:2" }, ""},
		{"the extended lease is in use", extended, func(r *Registrar) { idle(r.keeper).ExtendUntil(r.Clock.Now().Add(time.Hour)) }, ""},
		{"the extended lease is over", extended, func(*Registrar) {}, "extend lease"},
		{"the log does not know of the extended lease", running, func(r *Registrar) { r.addresses.Host.Gate.SetDeadline(r.Clock.Now().Add(10 * time.Second)) }, "extend lease"},
		{"it took over a group", running, took, "assign"},
		{"first it runs", stopped, took, "started"},
	} {
		r := registrarOf(t, c.view)
		c.set(r)
		got := ""
		if cmd := r.due(c.view); cmd != nil {
			got = cmd.Name()
			clustertest.Grow(t, c.view, *cmd) // nothing refuses it
		}
		clustertest.Diff(t, c.name, c.want, got)
	}
}

// Others took over a group of a, which knows why when it is back.
func TestWhyOthersTookOver(t *testing.T) {
	view := clustertest.Grow(t, clustertest.ClusterOf(t, "a", "b"), clustertest.Groups(clustertest.Group("web", "10.0.0.1/24")))
	view = clustertest.Grow(t, view, clustertest.Give(view, "a", "web"))
	taken := clustertest.Give(view, "b", "web")
	taken.Assign.Moves[0].Reason = state.Reason{Cause: state.NodeFailed, Node: "a"}
	view = clustertest.Grow(t, view, taken)
	for _, c := range []struct {
		back time.Duration // ago; 0: it is not
		away state.Cause
		link string
		want string
	}{
		{0, state.NodePartitioned, "", "a stopped responding"},
		{time.Second, state.NodePartitioned, "", "a was partitioned from the other nodes"},
		{time.Second, state.VMPaused, "", "the virtual machine a was paused"},
		{time.Minute, state.NodePartitioned, "its interface eth0 has no carrier", "a: its interface eth0 has no carrier"},
	} {
		r := registrarOf(t, view)
		now := r.Clock.Now()
		away := lease.QuorumLoss{Why: state.Reason{Cause: c.away, Node: "a"}, Since: now.Add(-2 * time.Hour)}
		if c.back != 0 {
			away.Until = now.Add(-c.back)
		}
		idle(r.keeper).status.LastLoss = away
		parttest.Hear(t, r.Base, "a", health.Report{Interfaces: map[string]string{"eth0": c.link}})
		after := view
		if cmd := r.due(view); cmd != nil {
			after = clustertest.Grow(t, view, *cmd)
		}
		clustertest.Diff(t, "why b has the group", c.want, after.Assignments["web"].Reason.String())
		if c.back != 0 && r.due(after) != nil {
			t.Error("it says so twice")
		}
	}
}

// registerForAMinute runs the registrar of a process that the state does not have yet. Call it in virtual time.
func registerForAMinute(t *testing.T, proposer consensus.Proposer) {
	t.Helper()
	r := registrarOf(t, clustertest.ClusterOf(t, "a"))
	r.Self.Incarnation, r.proposer = "next", proposer
	ctx, end := context.WithTimeout(t.Context(), time.Minute)
	defer end()
	clustertest.Check(t, r.Run(ctx))
}

// Each refused command is in the log as well.
func TestRefusedCommandsAreRepeatedLessAndLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := refusals(0)
		registerForAMinute(t, &tries)
		if tries < 10 || tries > 25 {
			t.Errorf("%d tries in a minute", tries)
		}
	})
}

// refusals counts the commands that it refuses.
type refusals int

func (r *refusals) Propose(context.Context, state.Command) (state.Result, error) {
	*r++
	return state.Result{Err: errors.New("refused")}, nil
}

// When a hundred hosts started at once, each wrote eight times that it had started, and so fell further behind.
func TestCommittedCommandIsNotRepeatedWhileTheViewIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		commits := unseenCommits(0)
		registerForAMinute(t, &commits)
		clustertest.Diff(t, "commands", 1, int(commits))
	})
}

// unseenCommits counts the commands that it commits. None of them comes into the view.
type unseenCommits int

func (c *unseenCommits) Propose(ctx context.Context, _ state.Command) (state.Result, error) {
	*c++
	<-ctx.Done()
	return state.Result{Index: 1000}, ctx.Err()
}

func TestCommandWithoutEffectIsRepeatedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := emptyAnswers(0)
		registerForAMinute(t, &answers)
		if answers > 20 {
			t.Errorf("%d commands in a minute", answers)
		}
	})
}

// emptyAnswers counts the commands that it accepts without an entry.
type emptyAnswers int

func (a *emptyAnswers) Propose(context.Context, state.Command) (state.Result, error) {
	*a++
	time.Sleep(time.Millisecond)
	return state.Result{}, nil
}
