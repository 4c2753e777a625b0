package world

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/e2e/need"
)

// hookLog records each run of /prepare and /release with its variables, as in "a prepare after b" or "a release late".
type hookLog struct {
	w      *World
	mu     sync.Mutex
	runs   []string
	tokens []string
}

func recordHooks(w *World) *hookLog {
	l := &hookLog{w: w}
	busy := map[*Host]bool{}
	script := func(ctx context.Context, h *Host) error {
		run := h.Name + " " + variable(ctx, "VIPD_HOOK")
		if last := variable(ctx, "VIPD_LAST_HOLDER"); last != "" {
			run += " after " + last
		}
		if variable(ctx, "VIPD_LATE") == "1" {
			run += " late"
		}
		l.mu.Lock()
		if busy[h] {
			run += " beside another script"
		}
		busy[h], l.runs, l.tokens = true, append(l.runs, run), append(l.tokens, variable(ctx, "VIPD_SERIAL"))
		l.mu.Unlock()
		loop.Sleep(ctx, time.Second/2)
		l.mu.Lock()
		defer l.mu.Unlock()
		busy[h] = false
		return ctx.Err()
	}
	w.Install("/prepare", script)
	w.Install("/release", script)
	return l
}

// expect compares the runs since the last call, in any order.
func (l *hookLog) expect(want ...string) {
	l.mu.Lock()
	got := l.runs
	l.runs = nil
	l.mu.Unlock()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		l.w.Fail("the scripts ran as %q, want %q", got, want)
	}
}

func playWithHooks(t *testing.T, keys []string, scenario func(w *World, a, b *Host, log *hookLog)) {
	keys = append(keys, "prepare: /prepare", "release: /release")
	Play(t, withWitness(serviceNetwork, web(keys...)), func(w *World) {
		w.judgeOnlySafety()
		a, b := w.Host("a"), w.Host("b")
		readmit := func(h *Host) { try(a, api.ReadmitRequest{Group: "g1", Node: h.Name}) }
		w.Sleep(time.Second)
		readmit(a)
		w.Move("g1", a)
		readmit(b)
		mustCall(a, api.MoveRequest{Group: "g1", Auto: true})
		w.Sleep(5 * time.Second)
		scenario(w, a, b, recordHooks(w))
	})
}

func TestEveryPrepareIsFollowedByARelease(t *testing.T) {
	need.Time(t)
	kill := func(_ *World, h *Host) func() {
		h.Kill()
		return h.Start
	}
	for name, fault := range map[string]func(*World, *Host) func(){"partition": (*World).Isolate, "crash": kill, "power": powerOff} {
		for _, skip := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", skip), func(t *testing.T) {
				playWithHooks(t, []string{fmt.Sprint("skip_late_release: ", skip)}, func(w *World, a, _ *Host, log *hookLog) {
					w.failFor(5*time.Second, fault, a)
					w.Sleep(5 * time.Second)
					if skip {
						log.expect("b prepare after a")
					} else {
						log.expect("b prepare after a", "a release late")
					}
					w.failFor(time.Second, fault, a)
					w.Sleep(5 * time.Second)
					log.expect()
				})
			})
		}
	}
}

func TestDeletedGroupIsReleased(t *testing.T) {
	playWithHooks(t, nil, func(w *World, a, _ *Host, log *hookLog) {
		mustCall(a, api.ApplyRequest{Partial: true, Delete: []string{"g1"}})
		w.Sleep(2 * time.Second)
		log.expect("a release late")
	})
}

// The lease returns while the late release is still running.
func TestPrepareWaitsForTheLateRelease(t *testing.T) {
	playWithHooks(t, []string{"nodes: [a]"}, func(w *World, a, _ *Host, log *hookLog) {
		w.failFor(1200*time.Millisecond, (*World).Isolate, a)
		w.Sleep(10 * time.Second)
		log.expect("a release late", "a prepare after a")
	})
}

func TestRestartHoldRunsNoScript(t *testing.T) {
	playWithHooks(t, nil, func(w *World, a, b *Host, log *hookLog) {
		mustCall(a, api.RestartHoldRequest{Duration: 20 * time.Second})
		a.Stop()
		a.Start()
		w.Sleep(5 * time.Second)
		log.expect()
		w.Move("g1", b)
		log.expect("a release", "b prepare after a")
	})
}

func TestPrepareWaitsForItsToken(t *testing.T) {
	playWithHooks(t, []string{"wait_for_token: true"}, func(w *World, a, b *Host, log *hookLog) {
		a.PowerOff()
		w.awaitHolder("g1", b, 7*time.Second)
		log.expect("b prepare after a")
		if want := fmt.Sprint(w.statusAt(b).Groups[0].Generation); !slices.Equal(log.tokens, []string{want}) {
			w.Fail("prepare got the tokens %q, want %s", log.tokens, want)
		}
	})
}

func TestHangingLateReleaseDoesNotKeepTheGroupDown(t *testing.T) {
	playWithHooks(t, []string{"nodes: [a]"}, func(w *World, a, _ *Host, _ *hookLog) {
		w.Install("/release", func(ctx context.Context, _ *Host) error {
			<-ctx.Done()
			return ctx.Err()
		})
		w.failFor(2*time.Second, (*World).Isolate, a)
		w.awaitHolder("g1", a, 5*time.Second)
	})
}
