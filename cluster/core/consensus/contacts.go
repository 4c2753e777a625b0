package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// contacts records which peers respond to the leader. The zero value is ready for concurrent use.
type contacts struct {
	mu    sync.Mutex
	peers map[raft.ServerID]*contact
}

type contact struct {
	lastSentAt   time.Time  // when the most recently answered request was sent
	respondedAt  time.Time  // when the latest response arrived
	isFailing    bool       // the last request got no response
	acknowledged uint64     // the index of the last entry that the peer has acknowledged
	entryTerm    uint64     // the term of that entry
	isAppending  bool       // the peer has not acknowledged the latest append
	transferTerm uint64     // the last term in which this node began to transfer its leadership to the peer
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
	p.isFailing = err != nil
	if err == nil {
		p.lastSentAt = sentAt
		p.respondedAt = time.Now()
		p.responded.Notify()
	}
}

// recordAppending records that Raft has begun an append to a peer.
func (c *contacts) recordAppending(id raft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer(id).isAppending = true
}

// recordAcknowledged records that a peer has the leader's log up to the entry with the given index and term.
func (c *contacts) recordAcknowledged(id raft.ServerID, index, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peer(id)
	p.acknowledged = index
	p.entryTerm = term
	p.isAppending = false
	p.responded.Notify()
}

// acknowledgedTerm returns the term of the last entry that a peer has acknowledged, or zero.
func (c *contacts) acknowledgedTerm(id raft.ServerID) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peer(id).entryTerm
}

// beginTransfer records a leadership transfer to a peer, given the leader's term and last index. It returns false if an earlier
// transfer may still be waiting for Raft's replication to that peer. A second one could block behind it forever, and this node
// would refuse all commands whenever it leads (github.com/hashicorp/raft/issues/696).
func (c *contacts) beginTransfer(id raft.ServerID, term, lastIndex uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peer(id)
	isReplicating := p.isAppending || p.acknowledged < lastIndex
	if p.transferTerm == term && isReplicating {
		return false
	}
	p.transferTerm = term
	return true
}

// reachable reports whether the last request to a peer got a response.
func (c *contacts) reachable(id raft.ServerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.peer(id).isFailing
}

// respondedWithin reports whether a peer has responded within the past d. It notices a silent peer sooner than the reachable
// method, which returns true until a request has timed out.
func (c *contacts) respondedWithin(id raft.ServerID, d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.peer(id).respondedAt) < d
}

// awaitResponse waits until a peer has responded to a request that was sent at or after since.
func (c *contacts) awaitResponse(ctx context.Context, id raft.ServerID, since time.Time) error {
	return c.await(ctx, id, func(p *contact) bool { return !p.isFailing && !p.lastSentAt.Before(since) })
}

// await waits until the record of a peer satisfies done, which is called with mu held.
func (c *contacts) await(ctx context.Context, id raft.ServerID, done func(*contact) bool) error {
	c.mu.Lock()
	p := c.peer(id)
	c.mu.Unlock()
	return loop.Await(ctx, func() (bool, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return done(p), nil
	}, &p.responded)
}
