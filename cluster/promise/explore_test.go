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

// script describes an explored cluster and what may happen to it.
type script struct {
	voters, members int
	wants           []Want            // what clients may want at any time; client i starts with wants[i]
	slots           int               // how many messages may be in flight in each direction
	atomic          bool              // instead, a request and its response take no time; the response may be lost
	forgets         bool              // voters reboot
	resumes         bool              // voters restart with their saved state
	restarts        bool              // clients restart
	continues       bool              // clients restart and resume their lease
	rival           bool              // a competing client claims and releases the address
	leases          bool              // the client requests longer and shorter leases
	configs         []VotersCommitted // successive voter configurations
	timing          Timing            // the default is model
	first           int               // limits the search to this many states, breadth first; 0 means no limit
}

// atOnce reports whether messages from and to a voter take no time.
func (sc *script) atOnce(voter int) bool { return sc.atomic || voter > 0 }

// alike reports whether a voter is interchangeable with others.
func (sc *script) alike(voter int) bool { return sc.atOnce(voter) && len(sc.configs) == 1 }

// explorer holds the hashes of the visited states and the queue of those still to expand.
type explorer struct {
	stateCodec
	now     *state   // the present state
	s       *state   // what happens is played on a copy
	healing *state   // another copy
	sent    *message // the message that the event on s has sent
	from    []byte   // the state before
	number  uint32   // of the state before
	nth     uint16   // number of its newest successor
	seen    map[[2]uint64]struct{}
	origins []origin // of each state, in the order in which they were found
	queue   queue
	seeds   [2]maphash.Seed
	first   []byte
	steps   int
	trace   *step // the step that is played again; nil: none is
	problem string
	wrong   int   // the state that has it
	walk    *walk // instead of the search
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

// explore visits all states, and fails on split brain.
func explore(t *testing.T, sc script) {
	t.Helper()
	x := newExplorer(&sc)
	began := time.Now()
	for x.problem == "" && len(x.origins) < min(*limit, cmp.Or(sc.first, *limit)) {
		if x.from = x.queue.pop(); x.from == nil {
			t.Logf("all %d states, by %d steps", len(x.origins), x.steps)
			if x.slots < 2 { // with two messages each way, a walk still meets states that the search does not know
				x.walks(10, 50)
			}
			if x.problem != "" {
				t.Fatal(x.problem)
			}
			return
		}
		if x.problem == "" && int(x.number)%*heal == 0 && !x.heals() {
			x.problem, x.wrong = "nobody ever has the address again", int(x.number)
			break
		}
		x.successors()
		if x.number++; x.number%1000000 == 0 {
			todo, took := len(x.origins)-int(x.number), time.Since(began).Round(time.Second)
			fmt.Fprintf(os.Stderr, "%s: %d states, %d to do, %v\n", t.Name(), len(x.origins), todo, took)
		}
	}
	if x.problem != "" {
		t.Fatalf("%s after these events:\n%s", x.problem, strings.Join(x.events(), "\n"))
	}
	t.Logf("not all: %d states, by %d steps", len(x.origins), x.steps)
}

// newExplorer begins with new voters and members.
func newExplorer(sc *script) *explorer {
	if sc.configs == nil {
		sc.configs = []VotersCommitted{{1, []string{"v0", "v1", "v2"}[:sc.voters]}}
	}
	if sc.timing == (Timing{}) {
		sc.timing = model
	}
	x := &explorer{now: newState(sc), s: newState(sc), healing: newState(sc), seen: map[[2]uint64]struct{}{}}
	x.stateCodec = stateCodec{script: sc, bytes: make([]byte, 0, 1000)}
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
	x.sent, x.passed = nil, 0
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
	if x.sent.answer != nil {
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

// found remembers a state, unless it is known.
func (x *explorer) found(event string, args ...any) {
	b := x.write(x.s)
	x.steps++
	x.nth++
	if x.trace != nil {
		if x.nth == x.trace.nth {
			x.trace.event, x.trace.state = fmt.Sprintf(event, args...), slices.Clone(b)
		}
		return
	}
	if x.walk != nil {
		x.met(b, event, args...)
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
		x.problem, x.wrong = x.s.problem(), len(x.origins)-1
	}
}

func (x *explorer) key(b []byte) [2]uint64 {
	return [2]uint64{maphash.Bytes(x.seeds[0], b), maphash.Bytes(x.seeds[1], b)}
}

// problem describes the invariant that a state violates, or returns "".
func (s *state) problem() string {
	answering := 0
	for i, m := range s.members {
		if !s.answers(i) {
			continue
		}
		if answering++; answering > 1 {
			return "two members answer"
		}
		// This finds split brain without a second client. After a change of the voters, carried grants count too.
		voters := len(m.voters.Names)
		if promised := s.promisedTo(m.id); s.config == 0 && voters >= len(s.voters) && promised+voters-len(s.voters) < quorum(voters) {
			return fmt.Sprintf("member %d answers, and only %d voters would give the address to nobody else,", i, promised)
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
	for i := x.wrong; i > 0; i = int(x.origins[i].from) {
		path = append(path, x.origins[i].nth)
	}
	slices.Reverse(path)
	var events []string
	x.from = x.first
	for _, nth := range path {
		x.trace = &step{nth: nth}
		x.successors()
		events, x.from = append(events, x.trace.event), x.trace.state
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

// pop returns the oldest state; nil: there is none.
func (q *queue) pop() []byte {
	if len(q.chunks) > 0 && q.first == len(q.chunks[0]) {
		q.chunks, q.first = q.chunks[1:], 0
	}
	if len(q.chunks) == 0 {
		return nil
	}
	b := q.chunks[0][q.first:]
	n := 1 + int(b[0])
	q.first += n
	return b[1:n]
}
