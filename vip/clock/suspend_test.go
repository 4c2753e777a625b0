package clock

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestSuspension(t *testing.T) {
	var boot, monotonic int64
	delays := 0 // by how many seconds the process is delayed between two readings of clocks
	readings := 0
	read := func(clock *int64) func() int64 {
		return func() int64 {
			now := *clock
			readings++
			if delays > 0 {
				delays--
				boot += int64(time.Second)
				monotonic += int64(time.Second)
			}
			return now
		}
	}
	boot = int64(time.Hour) // an earlier suspension
	s := suspensions{boot: read(&boot), monotonic: read(&monotonic)}
	total := s.total()
	if total != int64(time.Hour) {
		t.Errorf("suspended for %v before, want an hour", time.Duration(total))
	}
	for _, step := range []struct {
		name             string
		awake, suspended time.Duration
		delays           int
	}{
		{name: "time passes", awake: time.Minute},
		{name: "delayed between readings", delays: 5},
		{name: "a slow machine", delays: 1000},
		{name: "suspended briefly", suspended: time.Millisecond},
		{name: "counted once"},
		{name: "suspended for hours", awake: time.Second, suspended: 9 * time.Hour},
		{name: "counted once", awake: time.Second},
		{name: "suspended, then delayed between readings", suspended: 3 * time.Second, delays: 5},
	} {
		boot += int64(step.awake + step.suspended)
		monotonic += int64(step.awake)
		delays = step.delays
		readings = 0
		before := total
		total = s.total()
		if total-before != int64(step.suspended) {
			t.Errorf("%s: suspended for %v, want %v", step.name, time.Duration(total-before), step.suspended)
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
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Wait(func() {}) // another program may set the time meanwhile
	}()
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("Wait did not return after Close")
	}
	if err := w.Close(); !errors.Is(err, os.ErrClosed) {
		t.Fatalf("second Close() = %v, want os.ErrClosed", err)
	}
}
