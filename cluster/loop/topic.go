package loop

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Topic signals that something has changed, such as the replicated state or a peer's report. It carries no data.
// The zero Topic is ready to use.
type Topic struct {
	mu          sync.Mutex
	subscribers []chan<- struct{}
	later       *Topic      // see Later; nil until it is first called
	due         atomic.Bool // NotifyLater has a timer running
	end         error       // see End
}

// Subscribe returns a channel that receives after any of the topics has changed. Unread signals are coalesced. The
// subscription lasts as long as the topics, so components subscribe once, in their constructors.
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

// laterDelay postpones work that is not on the critical path of a failover, so that it does not compete for the CPU.
// Two hosts take about this long to hand over an address.
const laterDelay = 5 * time.Millisecond

// NotifyLater wakes the subscribers after 5 ms. Further calls during that time are coalesced.
func (t *Topic) NotifyLater() {
	if !t.due.Swap(true) {
		time.AfterFunc(laterDelay, func() {
			t.due.Store(false)
			t.Notify()
		})
	}
}

// Later returns a topic that signals the same changes 5 ms later. It is for components that no failover waits for.
func (t *Topic) Later() *Topic {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.later == nil {
		t.later = &Topic{end: t.end}
	}
	return t.later
}

// Await calls done immediately and after each change of a topic, until done returns true or an error. Await also
// returns an error if ctx or one of the topics ends.
func Await(ctx context.Context, done func() (bool, error), topics ...*Topic) error {
	changed := Subscribe(topics...)
	defer unsubscribe(changed, topics)
	for {
		if ok, err := done(); ok || err != nil {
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

// End declares that the topic will not change again. Current and future calls of Await return err.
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
