package proposer

import (
	"context"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/state"
)

// dedupRetention is how long a leader remembers a proposal. TCP gives up on a closed connection's data sooner.
const dedupRetention = 10 * time.Minute

// dedup keeps a delayed duplicate of a proposal from being committed.
//
// A duplicate can arrive minutes after its sender retried and got a response, for example if the leader was suspended.
// Committing it could undo a later command. So each proposal has an ID and names the term of the leader it is meant
// for:
//
//   - The leader of that term remembers the ID and commits the proposal once.
//   - The leader of any other term rejects it. Whatever a former leader accepted enters the log before the next
//     leader's first entry or never, so no earlier copy can follow a response from the next leader.
type dedup struct {
	mu    sync.Mutex
	term  uint64
	byID  map[string]*dedupEntry
	order []*dedupEntry // oldest first

	subjectLocks sync.Map // from node and command name to a semaphore of capacity 1
}

// dedupEntry is a received proposal and its outcome.
type dedupEntry struct {
	id         string
	receivedAt time.Time
	done       chan struct{} // closed when outcome and err are set
	outcome    outcome
	err        error
}

// register returns the entry for a proposal, and whether this is its first copy in the term.
func (d *dedup) register(term uint64, id string, now time.Time) (entry *dedupEntry, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if term != d.term || d.byID == nil {
		d.term = term
		d.byID = map[string]*dedupEntry{}
		d.order = nil
	}
	for len(d.order) > 0 && now.Sub(d.order[0].receivedAt) > dedupRetention {
		delete(d.byID, d.order[0].id)
		d.order = d.order[1:]
	}
	if known := d.byID[id]; known != nil {
		return known, false
	}
	entry = &dedupEntry{id: id, receivedAt: now, done: make(chan struct{})}
	d.byID[id] = entry
	d.order = append(d.order, entry)
	return entry, true
}

// forget removes an entry, so that the next copy of its proposal counts as the first.
func (d *dedup) forget(entry *dedupEntry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// When the term changes, register drops all entries. This one may be gone already, and a newer one may have the same ID.
	if i := slices.Index(d.order, entry); i >= 0 {
		d.order = slices.Delete(d.order, i, i+1)
		delete(d.byID, entry.id)
	}
}

// lockSubject serializes the retries of one node's status command, so that a duplicate is detected before it reaches
// the log. Such retries have different IDs.
func (d *dedup) lockSubject(ctx context.Context, cmd state.Command) (unlock func(), err error) {
	node := cmd.Subject()
	if node == "" {
		return func() {}, nil
	}
	value, _ := d.subjectLocks.LoadOrStore([2]string{node, cmd.Name()}, make(chan struct{}, 1))
	semaphore := value.(chan struct{})
	select {
	case semaphore <- struct{}{}:
		return func() { <-semaphore }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
