package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"vipd/cluster/core/state"
)

// fakeRun scripts one run of a check.
type fakeRun struct {
	takes    time.Duration
	stubborn time.Duration // how long it keeps running after cancellation
}

// play repeats a check every 2 s for 20 s of virtual time. It returns a log of the runs and failures.
func play(t *testing.T, timeout time.Duration, runs ...fakeRun) (log string) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second-1)
		defer cancel()
		var mu sync.Mutex
		var events []string
		note := func(what string) {
			mu.Lock()
			defer mu.Unlock()
			events = append(events, fmt.Sprintf("%s %v", what, time.Since(began)))
		}
		run := func(ctx context.Context) outcome {
			var p fakeRun
			note("run")
			if len(runs) > 0 {
				p = runs[0]
				runs = runs[1:]
			}
			select {
			case <-time.After(p.takes):
				return outcome{OK: true}
			case <-ctx.Done():
				time.Sleep(p.stubborn)
				return outcome{OK: true}
			}
		}
		taskOf(state.Check{Interval: 2 * time.Second, Timeout: timeout}, run).repeat(ctx, began, func(o outcome) {
			if !o.OK {
				note(o.Text)
			}
		})
		log = strings.Join(events, ", ")
	})
	return log
}

func TestRepeat(t *testing.T) {
	for _, tt := range []struct {
		name    string
		timeout time.Duration
		runs    []fakeRun
		want    string
	}{
		{
			"each interval", time.Second, nil,
			"run 0s, run 2s, run 4s, run 6s, run 8s, run 10s, run 12s, run 14s, run 16s, run 18s",
		},
		{
			"timeout", time.Second, []fakeRun{{takes: time.Minute}},
			"run 0s, timed out after 1s 1s, run 2s, run 4s, run 6s, run 8s, run 10s, run 12s, run 14s, run 16s, run 18s",
		},
		{
			"run ignores cancellation", time.Second, []fakeRun{{takes: time.Minute, stubborn: 14 * time.Second}},
			"run 0s, timed out after 1s 1s, run 16s, run 18s",
		},
		{
			"slow run skips intervals", 15 * time.Second, []fakeRun{{takes: 14500 * time.Millisecond}},
			"run 0s, run 16s, run 18s",
		},
		{
			"canceled during a run", 15 * time.Second,
			[]fakeRun{{takes: 14500 * time.Millisecond}, {takes: time.Minute}}, "run 0s, run 16s",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if log := play(t, tt.timeout, tt.runs...); log != tt.want {
				t.Errorf("%s\nwant %s", log, tt.want)
			}
		})
	}
}

// Each + or - is the outcome of one run, or the state after that run.
func TestRiseAndFall(t *testing.T) {
	for _, tt := range []struct {
		check            state.Check
		outcomes, states string
	}{
		{state.Check{Fall: 1, Rise: 1}, "+-+", "+-+"},
		{state.Check{Fall: 3, Rise: 2}, "+--+---+-++", "++++++----+"},
		// As in keepalived, the first result takes effect at once, whatever rise and fall are.
		{state.Check{Fall: 3, Rise: 3}, "-+++", "---+"},
		{state.Check{Fall: 3, Rise: 3, InitFail: true}, "+---", "+++-"},
	} {
		r := newDebouncer(tt.check, epoch)
		states := ""
		for i, o := range tt.outcomes {
			before := r.State
			now := epoch.Add(time.Duration(i + 1))
			if changed := r.add(now, outcome{OK: o == '+'}); changed != (r.State != before) {
				t.Errorf("%+v after %s: add() = %v", tt.check, tt.outcomes[:i+1], changed)
			}
			if r.State != before && !r.Since.Equal(now) {
				t.Errorf("%+v after %s: Since = %v, want %v", tt.check, tt.outcomes[:i+1], r.Since, now)
			}
			states += map[State]string{OK: "+", Failing: "-"}[r.State]
		}
		if states != tt.states {
			t.Errorf("%+v: %s is %s, want %s", tt.check, tt.outcomes, states, tt.states)
		}
	}
}

var epoch = time.Unix(1_700_000_000, 0)

// Each change of a file's number is reported.
// A client that has seen the service start must not contradict the holder, whose first success counts at once.
func TestFirstSuccessOfAClientCountsAtOnce(t *testing.T) {
	d := newDebouncer(state.Check{Rise: 2, Fall: 1}, time.Time{})
	d.AsClient = true
	for i, want := range []State{Failing, OK, Failing, Failing} {
		d.add(time.Time{}, outcome{OK: i%2 == 1})
		if d.State != want {
			t.Errorf("after run %d the state is %s, want %s", i+1, d.State, want)
		}
	}
}

func TestValueChangeIsReported(t *testing.T) {
	r := newDebouncer(state.Check{Fall: 1, Rise: 1}, epoch)
	var changed []bool
	for _, n := range []int{5, 5, -3} {
		changed = append(changed, r.add(epoch, outcome{OK: true, Value: n}))
	}
	if !slices.Equal(changed, []bool{true, false, true}) {
		t.Errorf("changed: %v", changed)
	}
}

// The state matches a simple count of the last results.
func TestResultProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := state.Check{
			Rise: rapid.IntRange(1, 3).Draw(t, "rise"), Fall: rapid.IntRange(1, 3).Draw(t, "fall"),
			InitFail: rapid.Bool().Draw(t, "init_fail"),
		}
		r := newDebouncer(c, epoch)
		outcomes := rapid.SliceOf(rapid.Bool()).Draw(t, "outcomes")
		for i, ok := range outcomes {
			r.add(epoch, outcome{OK: ok})
			if want := stateAfter(outcomes[:i+1], c); r.State != want {
				t.Fatalf("after %v: State = %s, want %s", outcomes[:i+1], r.State, want)
			}
		}
	})
}

// stateAfter computes the state from all results.
func stateAfter(results []bool, c state.Check) State {
	if len(results) == 0 {
		if c.InitFail {
			return Failing
		}
		return Waiting
	}
	ok := results[0]
	streak := 0 // consecutive results that contradict ok
	for _, result := range results {
		if result == ok {
			streak = 0
			continue
		}
		streak++
		if result && streak >= c.Rise || !result && streak >= c.Fall {
			ok = result
			streak = 0
		}
	}
	if ok {
		return OK
	}
	return Failing
}
