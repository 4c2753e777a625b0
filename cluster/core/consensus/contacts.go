package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// unreachableAfter is how long requests to a peer must fail before appends wait for a heartbeat to get through.
// Replacing a closed connection takes less.
const unreachableAfter = 100 * time.Millisecond

// contacts records which peers respond to the leader. The zero value is ready for concurrent use.
type contacts struct {
	mu    sync.Mutex
	peers map[raft.ServerID]*contact
}

type contact struct {
	lastSentAt   time.Time  // when the most recently answered request was sent
	failingSince time.Time  // zero if the last request got a response
	responded    loop.Topic // notified on each response
}

// peer returns the record of a peer. The caller holds mu.
func (c *contacts) peer(id raft.ServerID) *contact {
	if c.peers == nil {
		c.peers = map[raft.ServerID]*contact{}
	}
	if c.peers[id] == nil {
		c.peers[id] = &contact{}
	}
	return c.peers[id]
}

// record records the outcome of a request.
func (c *contacts) record(id raft.ServerID, sentAt time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peer(id)
	switch {
	case err == nil:
		p.lastSentAt = sentAt
		p.failingSince = time.Time{}
		p.responded.Notify()
	case p.failingSince.IsZero():
		p.failingSince = time.Now()
	}
}

// failingSince returns since when requests to a peer have been failing, or zero.
func (c *contacts) failingSince(id raft.ServerID) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peer(id).failingSince
}

func (c *contacts) reachable(id raft.ServerID) bool { return c.failingSince(id).IsZero() }

// awaitResponse waits until a peer has responded to a request that was sent at or after since.
func (c *contacts) awaitResponse(ctx context.Context, id raft.ServerID, since time.Time) error {
	c.mu.Lock()
	p := c.peer(id)
	c.mu.Unlock()
	return loop.Await(ctx, func() (bool, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return p.failingSince.IsZero() && !p.lastSentAt.Before(since), nil
	}, &p.responded)
}

// awaitReachable blocks until a heartbeat reaches an unreachable peer, ctx ends, or isLeader returns false.
//
// Raft doubles its pause after each failed append, up to ten seconds, whereas heartbeats continue twice a second.
// Blocking keeps the failures few, so a returning peer gets the log right after its first heartbeat.
func (c *contacts) awaitReachable(ctx context.Context, id raft.ServerID, isLeader func() bool) {
	if since := c.failingSince(id); since.IsZero() || time.Since(since) < unreachableAfter {
		return
	}
	for isLeader() && ctx.Err() == nil && !c.reachable(id) {
		waitCtx, cancel := context.WithTimeout(ctx, time.Second)
		_ = c.awaitResponse(waitCtx, id, time.Time{}) // the loop condition tells the outcomes apart
		cancel()
	}
}
