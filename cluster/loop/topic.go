package loop

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Topic tells that something has changed: the state, the promises, what the nodes report. The parts that depend on it subscribe in
// their constructors, and look for themselves what there is now. The zero value has no subscribers.
type Topic struct {
	mu          sync.Mutex
	subscribers []chan<- struct{}
	later       *Topic      // see Later; nil: nobody asked for it
	due         atomic.Bool // see NotifyLater
	end         error       // why nothing changes any more; nil: it does
}

// Subscribe returns a channel that receives after a change of any of the topics. Several changes count as one until it is read.
func Subscribe(topics ...*Topic) chan struct{} {
	changed := make(chan struct{}, 1)
	for _, t := range topics {
		t.mu.Lock()
		t.subscribers = append(t.subscribers, changed)
		t.mu.Unlock()
	}
	return changed
}

// Notify wakes the subscribers. It does not block.
func (t *Topic) Notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	Wake(t.subscribers...)
	if t.later != nil {
		t.later.NotifyLater()
	}
}

// laterDelay postpones work that no takeover waits for, so that it does not compete for the processors. It is about as long as two
// hosts take to hand over an address.
const laterDelay = 5 * time.Millisecond

// NotifyLater wakes the subscribers after laterDelay, when it is the turn of such work; once for all calls until then.
func (t *Topic) NotifyLater() {
	if !t.due.Swap(true) {
		time.AfterFunc(laterDelay, func() {
			t.due.Store(false)
			t.Notify()
		})
	}
}

// Later returns a topic for the same changes, for parts that no takeover waits for. It wakes them after laterDelay.
func (t *Topic) Later() *Topic {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.later == nil {
		t.later = &Topic{end: t.end}
	}
	return t.later
}

// Await calls done now and after each change of a topic, until that returns true or an error, ctx ends, or a topic does.
func Await(ctx context.Context, done func() (bool, error), topics ...*Topic) error {
	changed := Subscribe(topics...)
	defer unsubscribe(changed, topics)
	for {
		if is, err := done(); is || err != nil {
			return err
		}
		for _, t := range topics {
			if err := t.ended(); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

func unsubscribe(changed chan<- struct{}, topics []*Topic) {
	for _, t := range topics {
		t.mu.Lock()
		t.subscribers = slices.DeleteFunc(t.subscribers, func(c chan<- struct{}) bool { return c == changed })
		t.mu.Unlock()
	}
}

// End has all calls of Await return an error, now and later.
func (t *Topic) End(err error) {
	t.mu.Lock()
	t.end = err
	later := t.later
	t.mu.Unlock()
	if later != nil {
		later.End(err)
	}
	t.Notify()
}

func (t *Topic) ended() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end
}
