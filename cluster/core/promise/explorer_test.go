package promise

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// The explorer is a model checker. It runs the real Step functions through every order of events in a small cluster,
// until no new state appears. Voters share no state, so it is enough to explore one voter with every order of messages,
// and several voters without delayed messages.

// searchSpace describes an explored cluster and what may happen to it.
type searchSpace struct {
	voters, clients int
	wants           []Want            // what clients may want at any time; client i starts with wants[i]
	slots           int               // how many messages may be in flight in each direction
	atomic          bool              // instead, a request and its response take no time; the response may be lost
	voterReboots    bool              // voters reboot
	voterResumes    bool              // voters restart with their saved state
	clientRestarts  bool              // clients restart
	wills           bool              // and a will is sent for the dead one
	clientResumes   bool              // clients restart and resume their lease
	rival           bool              // a competing client claims and releases the address
	leases          bool              // the client requests longer and shorter leases
	profiles        bool              // the voter's ordinary lease changes too
	configs         []VotersCommitted // successive voter configurations
	timing          Timing            // the default is model
	maxStates       int               // limits the search to this many states, breadth first; 0 means no limit
}

// isInstant reports whether messages from and to a voter take no time.
func (sc *searchSpace) isInstant(voter int) bool { return sc.atomic || voter > 0 }

// isInterchangeable reports whether swapping a voter with another such voter leaves the state equivalent.
func (sc *searchSpace) isInterchangeable(voter int) bool {
	return sc.isInstant(voter) && len(sc.configs) == 1
}

// explorer holds the hashes of the visited states and the queue of those still to expand.
type explorer struct {
	stateCodec
	now       *state   // the state that is being expanded
	s         *state   // the copy of it to which an event is applied
	healing   *state   // another copy, for the liveness check
	sent      *message // the message that the event has sent
	from      []byte   // the encoded form of the state that is being expanded
	number    uint32   // its index in origins
	nth       uint16   // the number of its successors so far
	seen      map[[2]uint64]struct{}
	origins   []origin // of each state, in the order of discovery
	queue     queue
	seeds     [2]maphash.Seed
	first     []byte // the initial state
	steps     int
	trace     *step // the transition that is being replayed, or nil
	problem   string
	problemAt int   // the index of the state with the problem
	walk      *walk // set during a random walk
}

// origin identifies the state and the event from which a state was reached.
type origin struct {
	from uint32
	nth  uint16
}

// step is a transition that is replayed to describe a counterexample.
type step struct {
	nth   uint16
	event string
	state []byte
}

// explore visits all states. It fails the test if a state allows split brain, or if the cluster cannot recover from
// one.
func explore(t *testing.T, sc searchSpace) {
	t.Helper()
	x := newExplorer(&sc)
	began := time.Now()
	for x.problem == "" && len(x.origins) < min(*limit, cmp.Or(sc.maxStates, *limit)) {
		x.from = x.queue.pop()
		if x.from == nil {
			t.Logf("explored all %d states in %d steps", len(x.origins), x.steps)
			if x.slots < 2 { // with two messages each way, a walk reaches states that the reduction has merged
				x.walks(10, 50)
			}
			if x.problem != "" {
				t.Fatal(x.problem)
			}
			return
		}
		if x.problem == "" && int(x.number)%*heal == 0 && !x.heals() {
			x.problem = "the address never gets a holder"
			x.problemAt = int(x.number)
			break
		}
		x.successors()
		x.number++
		if x.number%1_000_000 == 0 {
			queued := len(x.origins) - int(x.number)
			took := time.Since(began).Round(time.Second)
			fmt.Fprintf(os.Stderr, "%s: %d states, %d queued, %v\n", t.Name(), len(x.origins), queued, took)
		}
	}
	if x.problem != "" {
		t.Fatalf("%s after these events:\n%s", x.problem, strings.Join(x.events(), "\n"))
	}
	t.Logf("stopped at the limit of %d states, after %d steps", len(x.origins), x.steps)
}

// newExplorer returns an explorer whose queue has the initial state.
func newExplorer(sc *searchSpace) *explorer {
	if sc.configs == nil {
		sc.configs = []VotersCommitted{{1, []string{"v0", "v1", "v2"}[:sc.voters]}}
	}
	if sc.timing == (Timing{}) {
		sc.timing = model
	}
	x := &explorer{now: newState(sc), s: newState(sc), healing: newState(sc), seen: map[[2]uint64]struct{}{}}
	x.stateCodec = stateCodec{searchSpace: sc, bytes: make([]byte, 0, 1000)}
	x.seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	x.found("start")
	x.first = slices.Clone(x.bytes)
	return x
}

// load returns a fresh copy of the current state, to apply an event to.
func (x *explorer) load() *state {
	if x.walk != nil {
		x.s = clone(x.walk.now)
	} else {
		x.read(x.s, x.from)
	}
	x.sent = nil
	x.passed = 0
	return x.s
}

// happened records the result of an event, once for each way in which the network can treat the message that was sent.
// If the link is full, the message replaces another one or is lost.
func (x *explorer) happened(event string, args ...any) {
	if x.sent == nil || x.atomic {
		x.found(event, args...)
		return
	}
	link := &x.s.links[0]
	if x.sent.response != nil {
		link = &x.s.links[1]
	}
	if len(*link) < x.slots {
		*link = append(*link, *x.sent)
		x.found(event, args...)
		return
	}
	x.found(event, args...)
	for i, old := range *link {
		(*link)[i] = *x.sent
		x.found(event, args...)
		(*link)[i] = old
	}
}

// found queues the state that an event has led to, unless it is known.
func (x *explorer) found(event string, args ...any) {
	b := x.write(x.s)
	x.steps++
	x.nth++
	if x.trace != nil {
		if x.nth == x.trace.nth {
			x.trace.event = fmt.Sprintf(event, args...)
			x.trace.state = slices.Clone(b)
		}
		return
	}
	if x.walk != nil {
		x.visit(b, event, args...)
		return
	}
	key := x.key(b)
	if _, known := x.seen[key]; known {
		return
	}
	x.seen[key] = struct{}{}
	x.origins = append(x.origins, origin{x.number, x.nth})
	x.queue.push(b)
	if x.problem == "" {
		x.problem = x.s.problem()
		x.problemAt = len(x.origins) - 1
	}
}

func (x *explorer) key(b []byte) [2]uint64 {
	return [2]uint64{maphash.Bytes(x.seeds[0], b), maphash.Bytes(x.seeds[1], b)}
}

// problem describes the invariant that a state violates, or returns "".
func (s *state) problem() string {
	servers := 0
	for i, c := range s.clients {
		if !s.serves(i) {
			continue
		}
		servers++
		if servers > 1 {
			return "split brain: two clients serve the address"
		}
		// This finds split brain without a second client. After a change of the voters, carried grants count too.
		voters := len(c.voters.Names)
		promised := s.promisedTo(c.id)
		if s.config == 0 && voters >= len(s.voters) && promised+voters-len(s.voters) < Quorum(voters) {
			return fmt.Sprintf("split brain is possible: client %d serves, but only %d voters reserve the address",
				i, promised)
		}
	}
	return ""
}

// promisedTo returns how many voters would grant the address to no other client.
func (s *state) promisedTo(r LeaseID) int {
	n := 0
	for _, v := range s.voters {
		if v.InStartupWait() || v.Owner(x1) == r {
			n++
		}
	}
	return n
}

// events returns the trace that leads to the faulty state.
func (x *explorer) events() []string {
	var path []uint16
	for i := x.problemAt; i > 0; i = int(x.origins[i].from) {
		path = append(path, x.origins[i].nth)
	}
	slices.Reverse(path)
	var events []string
	x.from = x.first
	for _, nth := range path {
		x.trace = &step{nth: nth}
		x.successors()
		events = append(events, x.trace.event)
		x.from = x.trace.state
	}
	return events
}

// queue stores states in large chunks, which are freed one by one.
type queue struct {
	chunks [][]byte
	first  int // where the next state begins in the first chunk
}

func (q *queue) push(state []byte) {
	const size = 1 << 20
	last := len(q.chunks) - 1
	if last < 0 || len(q.chunks[last])+len(state) >= size {
		q.chunks = append(q.chunks, make([]byte, 0, size))
		last++
	}
	q.chunks[last] = append(append(q.chunks[last], byte(len(state))), state...)
}

// pop returns the oldest state, or nil if there is none.
func (q *queue) pop() []byte {
	if len(q.chunks) > 0 && q.first == len(q.chunks[0]) {
		q.chunks = q.chunks[1:]
		q.first = 0
	}
	if len(q.chunks) == 0 {
		return nil
	}
	b := q.chunks[0][q.first:]
	n := 1 + int(b[0])
	q.first += n
	return b[1:n]
}
