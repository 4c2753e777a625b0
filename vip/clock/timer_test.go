package clock

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestTimer(t *testing.T) {
	timer, err := NewTimer()
	if err != nil {
		t.Fatal(err)
	}
	fired := make(chan int64)
	done := make(chan struct{})
	go func() {
		defer close(done)
		timer.Wait(func() { fired <- Now() })
	}()
	set := func(at int64) {
		t.Helper()
		if err := timer.Set(at); err != nil {
			t.Fatal(err)
		}
	}
	wantFired := func(name string, notBefore int64) {
		t.Helper()
		select {
		case at := <-fired:
			if at < notBefore {
				t.Fatalf("%s: fired %v early", name, time.Duration(notBefore-at))
			}
		case <-time.After(10 * time.Second):
			t.Fatalf("%s: did not fire", name)
		}
	}
	at := Now() + int64(3*time.Millisecond)
	set(at)
	wantFired("soon", at)
	set(Now() - int64(time.Hour))
	wantFired("in the past", 0)
	set(0)
	wantFired("at time zero", 0)
	set(Now() + int64(time.Hour))
	at = Now() + int64(time.Millisecond)
	set(at)
	wantFired("reset", at)

	set(Now() + int64(time.Hour))
	if err := timer.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("Wait did not return after Close")
	}
	if err := timer.Set(1); !errors.Is(err, os.ErrClosed) {
		t.Fatalf("Set() after Close = %v, want os.ErrClosed", err)
	}
}
