package clock

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestSuspension(t *testing.T) {
	var boot, monotonic int64
	busy := 0 // by how many seconds the process is delayed between two readings of clocks
	readings := 0
	read := func(clock *int64) func() int64 {
		return func() int64 {
			now := *clock
			readings++
			if busy > 0 {
				busy--
				boot, monotonic = boot+int64(time.Second), monotonic+int64(time.Second)
			}
			return now
		}
	}
	boot = int64(time.Hour) // an earlier suspension
	s := suspensions{boot: read(&boot), monotonic: read(&monotonic)}
	told := s.total()
	if told != int64(time.Hour) {
		t.Errorf("suspended for %v before, want an hour", time.Duration(told))
	}
	for _, step := range []struct {
		name          string
		passes, slept time.Duration
		busy          int
	}{
		{name: "time passes", passes: time.Minute},
		{name: "held up while it looks", busy: 5},
		{name: "a slow machine", busy: 1000},
		{name: "suspended for a moment", slept: time.Millisecond},
		{name: "told once"},
		{name: "suspended for hours", passes: time.Second, slept: 9 * time.Hour},
		{name: "told once", passes: time.Second},
		{name: "suspended, then held up while it looks", slept: 3 * time.Second, busy: 5},
	} {
		boot += int64(step.passes + step.slept)
		monotonic += int64(step.passes)
		busy, readings = step.busy, 0
		before := told
		if told = s.total(); told-before != int64(step.slept) {
			t.Errorf("%s: suspended for %v, want %v", step.name, time.Duration(told-before), step.slept)
		}
		if readings > 40 {
			t.Errorf("%s: clocks were read %d times", step.name, readings)
		}
	}
}

// While the machine is awake, Suspended does not change, no matter how often the clocks are read.
func TestSuspendedIsStableWhileAwake(t *testing.T) {
	before := Suspended()
	for range 100_000 {
		if d := Suspended() - before; d != 0 && d < time.Second {
			t.Fatalf("suspended for %v", d)
		}
	}
}

func TestResumeTimer(t *testing.T) {
	w, err := NewResumeTimer()
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.Wait(func() {}) // another program may set the time meanwhile
	}()
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ended:
	case <-time.After(10 * time.Second):
		t.Fatal("Wait does not end")
	}
	if err := w.Close(); !errors.Is(err, os.ErrClosed) {
		t.Fatalf("closed again: %v", err)
	}
}
