package loop

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Notifications are coalesced, and subscribers of Later receive them with a delay.
func TestTopicWakesSubscribers(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var state, health Topic
		now := Subscribe(&state, &health)
		later := Subscribe(&health, state.Later())
		state.Notify()
		state.Notify()
		if len(now) != 1 || len(later) != 0 {
			t.Errorf("woken at once: %d, %d", len(now), len(later))
		}
		time.Sleep(laterDelay)
		synctest.Wait()
		if len(later) != 1 {
			t.Error("the subscriber of Later was not woken")
		}
		<-now
		<-later
		health.Notify()
		if len(now) != 1 || len(later) != 1 {
			t.Errorf("woken by the other topic: %d, %d", len(now), len(later))
		}
	})
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var topic Topic
		calls := 0
		third := func() (bool, error) {
			calls++
			return calls == 3, nil
		}
		done := make(chan error, 1)
		await := func(ctx context.Context) { done <- Await(ctx, third, topic.Later()) }
		go await(t.Context())
		for range 2 {
			time.Sleep(time.Second)
			topic.Notify()
		}
		if err := <-done; err != nil || calls != 3 {
			t.Errorf("%d calls: %v", calls, err)
		}
		if n := len(topic.Later().subscribers); n != 0 {
			t.Errorf("%d subscribers are left", n)
		}

		ctx, cancel := context.WithCancel(t.Context())
		go await(ctx)
		synctest.Wait()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled with %v", err)
		}

		go await(t.Context())
		synctest.Wait()
		over := errors.New("over")
		topic.End(over)
		if err := <-done; !errors.Is(err, over) {
			t.Errorf("ended with %v", err)
		}
		if err := Await(t.Context(), third, topic.Later()); !errors.Is(err, over) {
			t.Errorf("afterwards: %v", err)
		}
	})
}
