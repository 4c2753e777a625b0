package check

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/e2e/need"
)

// startRarely runs a check whose interval is too long for polling to notice anything, and returns how to wait for a status.
func startRarely(t *testing.T, c state.Check) func(what string, matches func(Status) bool) {
	m := startMonitor(t, script.Policy{})
	changed := notifications(m)
	c.Interval, c.Timeout, c.Rise, c.Fall = time.Hour, time.Minute, 1, 1
	m.set(t.Context(), map[string]job{"c": {check: c}})
	return func(what string, matches func(Status) bool) {
		t.Helper()
		await(t, changed, what, func() bool { return matches(m.Status()["c"]) })
	}
}

func TestChangeOfAFileRunsItsCheck(t *testing.T) {
	dir, elsewhere := t.TempDir(), filepath.Join(t.TempDir(), "target")
	path := filepath.Join(dir, "flag")
	write := func(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }
	awaitStatus := startRarely(t, state.Check{File: path})
	awaitStatus("it has run", func(s Status) bool { return s.State == OK })
	for _, step := range []struct {
		what   string
		change func() error
		want   int
	}{
		{"created", func() error { return write(path, "1") }, 1},
		{"rewritten", func() error { return write(path, "2") }, 2},
		{"replaced", func() error { return errors.Join(write(path+".new", "3"), os.Rename(path+".new", path)) }, 3},
		{"deleted", func() error { return os.Remove(path) }, 0},
		{"a link", func() error { return errors.Join(write(elsewhere, "4"), os.Symlink(elsewhere, path)) }, 4},
		{"rewritten behind the link", func() error { return write(elsewhere, "5") }, 5},
		{"replaced by a link", func() error {
			return errors.Join(write(elsewhere+"2", "6"), os.Symlink(elsewhere+"2", path+".new"), os.Rename(path+".new", path))
		}, 6},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		awaitStatus("the file is "+step.what, func(s Status) bool { return s.Value == step.want })
	}
}

// That is how `command > file` looks while the command runs.
func TestFileThatIsBeingWrittenKeepsItsNumber(t *testing.T) {
	path := filepath.Join(t.TempDir(), "flag")
	need.OK(t, os.WriteFile(path, []byte("1"), 0o600))
	e := newEvents(&fileWatch{})
	defer e.close()
	run := fileRunner(path, e)
	expect := func(when string, want int) {
		t.Helper()
		if got := run(t.Context()); got.Value != want {
			t.Errorf("%s, %s; want %d", when, got.Text, want)
		}
	}
	expect("at first", 1)
	f, err := os.Create(path)
	need.OK(t, err)
	expect("while it is open", 1)
	need.OK(t, f.Close())
	<-e.arrived
	expect("after it was left empty", 0)
}

func TestFallAndRiseApplyToTheNumberInAFile(t *testing.T) {
	now := time.Now()
	d := newDebouncer(state.Check{File: "/flag", Interval: time.Second, Fall: 2, Rise: 3}, now)
	var got []int
	for _, number := range []int{0, 1, 0, 1, 1, 5, 0, 0, 0} {
		now = now.Add(time.Second)
		d.add(now, outcome{OK: true, Value: number, Began: now, Slot: now})
		got = append(got, d.Value)
	}
	if want := []int{0, 0, 0, 0, 1, 5, 5, 5, 0}; !slices.Equal(got, want) {
		t.Errorf("the values are %v, want %v", got, want)
	}
}

func TestEndOfAProcessRunsItsCheck(t *testing.T) {
	var processes []*exec.Cmd
	for range 3 {
		cmd := exec.CommandContext(t.Context(), "sleep", "109.109")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		processes = append(processes, cmd)
	}
	awaitStatus := startRarely(t, state.Check{Process: &state.ProcessCheck{Name: "sleep 109.109", FullCommand: true, Quorum: 2}})
	awaitStatus("it passes", func(s Status) bool { return s.State == OK })
	for _, cmd := range []*exec.Cmd{processes[0], processes[2]} {
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	awaitStatus("it fails", func(s Status) bool { return s.State == Failing })
}

// The history takes the start of an outage from the check.
func TestFailureBeginsWithItsEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
		defer cancel()
		c := state.Check{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}
		began := time.Now()
		const breaksAfter = 600 * time.Millisecond
		task := taskOf(c, func(context.Context) outcome { return outcome{OK: time.Since(began) < breaksAfter} })
		time.AfterFunc(breaksAfter, task.events.notify)
		result := newDebouncer(c, began)
		task.repeat(ctx, began, func(o outcome) { result.add(time.Now(), o) })
		if got, want := result.statusAt(time.Now()).FailingFor, time.Since(began)-breaksAfter; got != want {
			t.Errorf("the check has been failing for %v, want %v", got, want)
		}
	})
}

// However many events there are, they cause few runs, and a check fails only after as many intervals as fall says.
func TestStormOfEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		c := state.Check{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 3}
		began, runs := time.Now(), 0
		const breaksAfter = 2500 * time.Millisecond
		task := taskOf(c, func(context.Context) outcome {
			runs++
			return outcome{OK: time.Since(began) < breaksAfter}
		})
		go func() {
			for time.Sleep(breaksAfter); ctx.Err() == nil; time.Sleep(time.Millisecond) {
				task.events.notify()
			}
		}()
		result := newDebouncer(c, began)
		task.repeat(ctx, began, func(o outcome) { result.add(time.Now(), o) })
		time.Sleep(time.Second)

		if after := result.Since.Sub(began) - breaksAfter; result.State != Failing || after < 2*time.Second || after > 2200*time.Millisecond {
			t.Errorf("the check is %s since %v after the fault", result.State, after)
		}
		if runs > 100 {
			t.Errorf("it has run %d times in 10 s", runs)
		}
	})
}

// scriptedUnit is in the state that the test sets.
type scriptedUnit struct {
	platform.NoUnits
	state platform.UnitState
}

func (u *scriptedUnit) State(context.Context, string) (platform.UnitState, error) {
	return u.state, nil
}

// Each letter is the state in one run, four seconds after the previous one: active, restarting or down.
func TestRestartOfAUnit(t *testing.T) {
	for states, want := range map[string]string{
		"arrarra": "+++++++",
		"arrrra":  "++++-+", // It takes too long.
		"ard":     "++-",
		"adra":    "+--+", // A start after a failure is no restart.
		"ra":      "-+",
	} {
		synctest.Test(t, func(t *testing.T) {
			unit := &scriptedUnit{}
			run := unitRunner(unit, "web.service", time.Second)
			var got strings.Builder
			for _, letter := range states {
				unit.state = platform.UnitState{IsActive: letter == 'a', IsRestarting: letter == 'r'}
				got.WriteString(map[bool]string{true: "+", false: "-"}[run(t.Context()).OK])
				time.Sleep(4 * time.Second)
			}
			if got.String() != want {
				t.Errorf("%s gives %s, want %s", states, got.String(), want)
			}
		})
	}
}
