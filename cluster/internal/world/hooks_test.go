package world

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/control/placement"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// hookDuration is how long the simulated prepare and release scripts take. It is longer than a lease.
const hookDuration = 3 * time.Second

// hooks are the prepare and release scripts of the group g1.
type hooks struct {
	w *World

	mu     sync.Mutex
	events []string // such as "a prepare ok"
	broken *Host    // prepare fails on this host
}

// addHooks gives g1 a prepare and a release script.
func addHooks(w *World) *hooks {
	w.judgeOnlySafety() // The judge knows only the times of the world's own scripts.
	s := &hooks{w: w}
	g := groupsOf(w.setup)[0]
	g.Prepare = s.install("prepare")
	g.Release = s.install("release")
	w.apply(w.Leader(), g)
	w.Sleep(time.Second)
	return s
}

// startHook adds the scripts and begins a move of g1. It returns while h is running the named script, "prepare" or
// "release".
func startHook(w *World, h *Host, name string) *hooks {
	other := w.Hosts(h)[0]
	from, to := h, other
	if name == "prepare" {
		from, to = other, h
	}
	w.Move("g1", from)
	scripts := addHooks(w)
	// The command returns only after both scripts have ended.
	w.inBackground(func() { try(other, api.MoveRequest{Group: "g1", Node: to.Name}) })
	w.Within(hookDuration+time.Second, name+" is running", func() bool {
		log := scripts.log()
		return len(log) > 0 && log[len(log)-1] == h.Name+" "+name+" starts"
	})
	return scripts
}

func (s *hooks) install(name string) *state.Hook {
	s.w.Install("/"+name, func(ctx context.Context, h *Host) error {
		if variable(ctx, "VIPD_LATE") == "1" { // late_release_test.go covers these runs.
			return nil
		}
		s.record(h, name+" starts")
		s.mu.Lock()
		fails := name == "prepare" && h == s.broken
		s.mu.Unlock()
		if fails {
			return errors.New("no database")
		}
		select {
		case <-time.After(hookDuration):
			s.record(h, name+" succeeds")
			return nil
		case <-ctx.Done():
			s.record(h, name+" is killed")
			return ctx.Err()
		}
	})
	return &state.Hook{Path: "/" + name, Timeout: time.Minute}
}

// record logs an event. No host may serve the group while a script starts or ends.
func (s *hooks) record(h *Host, event string) {
	event = h.Name + " " + event
	if holder := s.w.Holder("g1"); holder != nil {
		event += " while " + holder.Name + " serves"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event)
}

func (s *hooks) log() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.events)
}

func (s *hooks) expect(want ...string) {
	if got := s.log(); !slices.Equal(got, want) {
		s.w.Fail("the scripts ran as %q, want %q", got, want)
	}
}

// A planned move runs release to its end before prepare starts, even if both take longer than a lease.
func TestHooksInPlannedMove(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		_, from, to := roles(w)
		scripts := addHooks(w)
		w.Move("g1", to)
		w.Within(2*hookDuration+time.Second, "the new holder serves", func() bool { return to.Holds("g1") })
		scripts.expect(
			from.Name+" release starts", from.Name+" release succeeds",
			to.Name+" prepare starts", to.Name+" prepare succeeds",
		)
	})
}

// After each kind of failure, prepare starts within one lease, even if the failed holder was the leader.
func TestHooksInFailover(t *testing.T) {
	need.Time(t)
	eachFailure(t, func(w *World, holder *Host, fail func() func()) {
		w.Move("g1", holder)
		scripts := addHooks(w)
		repair := fail()
		w.Within(failoverTime, "prepare starts", func() bool { return len(scripts.log()) > 0 })
		w.HeldWithin(hookDuration + 10*time.Millisecond)
		next := w.Holder("g1")
		repair()
		w.stays("g1", next, 5*time.Second)
		scripts.expect(next.Name+" prepare starts", next.Name+" prepare succeeds")
	})
}

// A node that loses its lease kills its prepare script before the next node starts one.
func TestLostLeaseKillsPrepare(t *testing.T) {
	Play(t, Setup{Hosts: 5, Groups: 1}, func(w *World) {
		_, holder, _ := roles(w)
		scripts := addHooks(w)
		holder.Kill()
		w.Within(failoverTime, "prepare starts", func() bool { return len(scripts.log()) > 0 })
		second := w.Host(scripts.log()[0][:1])
		w.Isolate(second)
		w.Settle()
		third := w.Holder("g1")
		scripts.expect(
			second.Name+" prepare starts", second.Name+" prepare is killed",
			third.Name+" prepare starts", third.Name+" prepare succeeds",
		)
	})
}

// No failure lets a script of the old holder run beside one of the new holder, although scripts ignore SIGTERM.
func TestHooksEndWithTheLease(t *testing.T) {
	need.Time(t)
	for _, running := range []string{"prepare", "release"} {
		t.Run(running, func(t *testing.T) {
			eachFailure(t, func(w *World, victim *Host, fail func() func()) {
				startHook(w, victim, running)
				repair := fail()
				w.HeldWithin(failoverTime + 2*hookDuration)
				repair()
			})
		})
	}
}

// A resumed machine believes that most of its lease is left. Once the voters have refused that lease, its script must not
// keep running beside that of the new holder.
func TestRefusedLeaseKillsHooks(t *testing.T) {
	for _, running := range []string{"prepare", "release"} {
		t.Run(running, func(t *testing.T) {
			Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
				_, victim, _ := roles(w)
				scripts := startHook(w, victim, running)
				before := len(scripts.log())
				victim.Pause()
				w.Within(failoverTime, "another host prepares", func() bool { return len(scripts.log()) > before })
				victim.Resume()
				w.Within(state.LAN.Renew, "the resumed host runs no script", func() bool {
					w.mu.Lock()
					defer w.mu.Unlock()
					return len(victim.hooks) == 0
				})
				w.HeldWithin(failoverTime + 2*hookDuration)
			})
		})
	}
}

// If prepare fails after a failover, the next node in line gets the group, and the status says why.
func TestFailedPrepareYieldsToNextNode(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 1}, func(w *World) {
		leader, holder, _ := roles(w)
		scripts := addHooks(w)
		second := w.Host(w.statusAt(leader).Groups[0].Next[0])
		third := w.Hosts(holder, second)[0]
		scripts.mu.Lock()
		scripts.broken = second
		scripts.mu.Unlock()
		holder.Kill()
		const hurriedRelease = 2*time.Second + ignoresSIGTERMFor
		w.Within(failoverTime+hurriedRelease+hookDuration+time.Second, "the third node serves", func() bool { return third.Holds("g1") })
		if !warns(third, condition.PrepareFailed, "no database") {
			w.Fail("the status does not name the failure")
		}
		w.stays("g1", third, 10*time.Second)
		scripts.expect(
			second.Name+" prepare starts", second.Name+" release starts", second.Name+" release is killed",
			third.Name+" prepare starts", third.Name+" prepare succeeds",
		)
	})
}

// One failure of each script blocks no maintenance, and leaves no warning behind.
func TestFailedScriptsAreForgotten(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		holder := w.Holder("g1")
		var runs atomic.Int32
		w.Install("/script", func(context.Context, *Host) error {
			if runs.Add(1) <= 2 {
				return errors.New("no database")
			}
			return nil
		})
		group := groupsOf(w.setup)[0]
		group.Preempt = false
		group.Prepare = &state.Hook{Path: "/script", Timeout: time.Minute}
		group.Release = group.Prepare
		w.apply(holder, group)
		w.Sleep(5 * time.Second)

		standby := w.fullNodes()[1-slices.Index(w.fullNodes(), holder)]
		try(holder, api.MoveRequest{Group: "g1", Node: standby.Name})
		try(holder, api.MoveRequest{Group: "g1", Node: holder.Name})
		mustCall(holder, api.MoveRequest{Group: "g1", Auto: true})
		if !warns(holder, condition.ReleaseFailed, "no database") || !warns(holder, condition.PrepareFailed, "no database") {
			w.Fail("the status does not name both failures")
		}
		w.Sleep(3 * time.Second) // The standby's backoff ends.
		mustCall(holder, api.DrillPlanRequest{Group: "g1"})
		w.Within(placement.DampingTime(&group), "status is OK", func() bool { return w.statusAt(holder).Health == api.OK })
	})
}

// The only host that can hold a group tries again as soon as its backoff has ended.
func TestPrepareIsRetriedWhenTheBackoffEnds(t *testing.T) {
	for phase := range 3 {
		Play(t, pairWithWitness, func(w *World) {
			w.judgeOnlySafety()
			holder := w.Holder("g1")
			var runs atomic.Int32
			w.Install("/prepare", func(_ context.Context, h *Host) error {
				if h != holder && runs.Add(1) == 1 {
					return errors.New("no database")
				}
				return nil
			})
			group := groupsOf(w.setup)[0]
			group.Preempt = false
			group.Prepare = &state.Hook{Path: "/prepare", Timeout: time.Minute}
			w.apply(holder, group)
			w.Sleep(5*time.Second + time.Duration(phase)*loop.Tick/3)

			holder.Stop()
			w.Within(commandTimeout, "the script has failed", func() bool { return runs.Load() == 1 })
			w.awaitTakeover("g1", holder, 2250*time.Millisecond)
		})
	}
}

// A preferred host that returns while another one is preparing waits for the end of that script.
func TestPreparingHolderIsNotPreempted(t *testing.T) {
	Play(t, pairWithWitness, func(w *World) {
		w.judgeOnlySafety()
		preferred, standby := w.Host("a"), w.Host("b")
		const duration = 20 * time.Second
		var killed atomic.Bool
		w.Install("/prepare", func(ctx context.Context, _ *Host) error {
			if !loop.Sleep(ctx, duration) {
				killed.Store(true)
			}
			return ctx.Err()
		})
		w.Move("g1", preferred)
		g := groupsOf(w.setup)[0]
		g.Priorities = map[string]int{preferred.Name: formedPriority + 10}
		g.Preempt = true
		g.Prepare = &state.Hook{Path: "/prepare", Timeout: time.Minute}
		w.apply(preferred, g)
		w.Sleep(time.Second)

		w.failFor(5*time.Second, powerOff, preferred)
		w.Sleep(duration - 5*time.Second)
		if killed.Load() {
			w.Fail("the prepare script on %s was killed", standby.Name)
		}
		w.awaitHolder("g1", preferred, 2*duration)
	})
}

// The next line of an operator's script may rely on move and drain, so they wait for the hooks of all groups that they move.
func TestCommandsWaitForHooks(t *testing.T) {
	Play(t, Setup{Hosts: 3, Groups: 2}, func(w *World) {
		w.judgeOnlySafety()
		w.Install("/slow", func(ctx context.Context, _ *Host) error {
			loop.Sleep(ctx, hookDuration)
			return ctx.Err()
		})
		leader, _, third := roles(w)
		set := groupsOf(w.setup)
		set[0].Together = "s"
		set[1].Together = "s"
		set[1].Prepare = &state.Hook{Path: "/slow", Timeout: time.Minute}
		set[1].Release = set[1].Prepare
		w.apply(leader, set...)
		w.Sleep(3 * hookDuration)

		mustCall(leader, api.MoveRequest{Group: "g1", Node: third.Name})
		if !third.Holds("g2") {
			w.Fail("move has returned before %s serves the whole set", third.Name)
		}
		w.Sleep(time.Second)
		began := time.Now()
		mustCall(leader, api.DrainRequest{Node: third.Name, On: true})
		if time.Since(began) < hookDuration {
			w.Fail("drain has returned while the release script was running")
		}
	})
}

// Clients are without service once a check has failed, so a release script that hangs delays the move only briefly.
func TestHangingReleaseAfterFailedCheck(t *testing.T) {
	for _, weight := range []int{0, -20} {
		Play(t, pairWithWitness, func(w *World) {
			w.judgeOnlySafety()
			w.Install("/release", func(ctx context.Context, _ *Host) error {
				<-ctx.Done()
				return ctx.Err()
			})
			holder, standby := useServiceCheck(w, func(g *state.Group) {
				g.Release = &state.Hook{Path: "/release", Timeout: time.Minute}
				g.Checks[0].Weight = weight
				g.Preempt = weight != 0
			})
			holder.SetService(false)
			w.awaitHolder("g1", standby, checkFailoverTime+2*time.Second+ignoresSIGTERMFor)
		})
	}
}
