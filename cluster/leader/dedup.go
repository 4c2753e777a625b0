package leader

import (
	"context"
	"sync"
	"time"

	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// A copy of a call may arrive long after its sender has given up. TCP continues to deliver the data of a closed connection for
// minutes, and a suspended leader reads it even later. By then the sender has asked again and got an answer, and somebody
// else may have decided otherwise. So each proposal has an ID, and names the term whose leader it is meant for. That leader
// commits it once. The leader of any other term refuses it:
//
//   - The leader of a term remembers the proposals of that term, and recognizes copies.
//   - What a former leader accepted enters the log before the next leader's first entry, or never. A sender that the next
//     leader has answered therefore knows that no earlier copy is still to come.
const (
	// dedupFor is how long a leader remembers a proposal. It is longer than TCP keeps unacknowledged data of a closed
	// connection.
	dedupFor = 10 * time.Minute
	// proposalLimit bounds a proposal whose sender has gone.
	proposalLimit = time.Minute
)

// dedupEntry is a proposal and its outcome.
type dedupEntry struct {
	id   string
	at   time.Time
	done chan struct{} // closed when out and err are valid
	out  outcome
	err  error
}

// dedup remembers the proposals of one term.
type dedup struct {
	mu    sync.Mutex
	term  uint64
	byID  map[string]*dedupEntry
	order []*dedupEntry

	turns sync.Map // by node and kind of command: a channel of capacity 1, full while one is committed
}

// awaitTurn returns when no other copy of what a node repeats is being committed. A new proposal may then turn out to be outdated. The caller
// calls done afterwards.
func (r *dedup) awaitTurn(ctx context.Context, cmd state.Command) (done func(), err error) {
	node := cmd.Subject()
	if node == "" {
		return func() {}, nil
	}
	known, _ := r.turns.LoadOrStore([2]string{node, cmd.Name()}, make(chan struct{}, 1))
	turn := known.(chan struct{})
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// take returns the entry of a proposal, and whether this is the first copy in its term.
func (r *dedup) take(term uint64, id string, now time.Time) (*dedupEntry, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term != r.term || r.byID == nil {
		r.term, r.byID, r.order = term, map[string]*dedupEntry{}, nil
	}
	for len(r.order) > 0 && now.Sub(r.order[0].at) > dedupFor {
		delete(r.byID, r.order[0].id)
		r.order = r.order[1:]
	}
	if known := r.byID[id]; known != nil {
		return known, false
	}
	taken := &dedupEntry{id: id, at: now, done: make(chan struct{})}
	r.byID[id], r.order = taken, append(r.order, taken)
	return taken, true
}

// Receive commits another node's proposal once.
func (p *Proposer) Receive(ctx context.Context, c proposal) (outcome, error) {
	if witness := trust.CallingWitness(ctx); witness != "" && !c.Command.IsOpenToWitness(witness) {
		return outcome{}, trust.ErrWitness
	}
	term := p.Raft.Term()
	if !p.Raft.Leads() || term != p.Raft.Term() || term != c.Term {
		return outcome{}, state.ErrNotLeader
	}
	r, first := p.dedup.take(term, c.ID, time.Now())
	if first {
		go func() {
			// The sender may go away, and ask again for the same.
			limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposalLimit)
			defer cancel()
			defer close(r.done)
			r.out, r.err = p.commit(limited, c)
		}()
	}
	select {
	case <-r.done:
		return r.out, r.err
	case <-ctx.Done():
		return outcome{}, context.Cause(ctx)
	}
}
