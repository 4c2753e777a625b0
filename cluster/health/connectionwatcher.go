package health

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/cluster/state"
)

const (
	// connectTimeout is how long another node may take to accept a connection.
	connectTimeout = time.Second
	// unreachableAfter is after how many failed attempts in a row a node is reported. One fails while a daemon
	// restarts.
	unreachableAfter = 2
	// tryEach is how many ticks pass, in a small cluster, before the same node is tried again.
	tryEach = 10
	// leastTicks is how many ticks pass at least between two attempts while all succeed.
	leastTicks = 3
)

// ConnectionWatcher finds out which nodes this one can connect to. Leases are renewed over UDP. So nobody notices a firewall
// that drops only TCP, until a new leader is needed and none can be elected.
type ConnectionWatcher struct {
	Base
	network machine.Network
	from    netip.Addr

	mu                     sync.Mutex
	lastTried, lastRetried string         // whose turn it was: of all nodes, and of the unreachable ones
	retried                bool           // the last turn was one of the latter
	failures               map[string]int // failed attempts in a row, by node that has not answered since
}

// NewConnectionWatcher returns a ConnectionWatcher that connects from an address of this node.
func NewConnectionWatcher(b Base, network machine.Network, from netip.Addr) *ConnectionWatcher {
	return &ConnectionWatcher{Base: b, network: network, from: from, failures: map[string]int{}}
}

// Run tries at most one node with each tick until ctx ends.
func (c *ConnectionWatcher) Run(ctx context.Context) error {
	for tick := 0; loop.Sleep(ctx, loop.UntilTick()); tick++ {
		view := c.Raft.View()
		if tick%c.pause(view) != 0 {
			continue
		}
		if n := c.next(view); n != nil {
			limited, cancel := context.WithTimeout(ctx, connectTimeout)
			err := c.connect(limited, n)
			cancel()
			if ctx.Err() == nil {
				c.record(n.Name, err)
			}
		}
	}
	return nil
}

// connect opens a TCP connection to a node and closes it. A filter may let existing connections pass. A TLS handshake each second
// would be a third of an idle daemon's processor time.
func (c *ConnectionWatcher) connect(ctx context.Context, n *state.Node) error {
	conn, err := c.network.Dial(ctx, c.from, n.Address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// pause returns with which ticks a node is tried.
func (c *ConnectionWatcher) pause(view *state.State) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, failed := range c.failures {
		if failed < unreachableAfter {
			return 1
		}
	}
	switch {
	case c.isUnregistered(view):
		return 1
	case len(c.failures) > 0:
		return leastTicks
	case !view.Votes(c.Self.Node):
		return tryEach
	}
	return max(leastTicks, tryEach/max(1, len(view.Nodes)-1))
}

// next returns the node to try: first one whose last attempt failed but which is not reported yet, then all live
// nodes in turn. Every other turn is for the unreachable ones, since a round takes minutes in a large cluster.
func (c *ConnectionWatcher) next(view *state.State) *state.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	live := liveOthers(view, c.Self.Node)
	if !view.Votes(c.Self.Node) || c.isUnregistered(view) { // it connects only to a leader
		live = slices.DeleteFunc(live, func(name string) bool { return !view.Votes(name) })
	}
	maps.DeleteFunc(c.failures, func(name string, _ int) bool { return !slices.Contains(live, name) })
	if len(live) == 0 {
		return nil
	}
	failed := slices.Sorted(maps.Keys(c.failures))
	if i := slices.IndexFunc(failed, func(name string) bool { return c.failures[name] < unreachableAfter }); i >= 0 {
		return view.Nodes[failed[i]]
	}
	if c.retried = !c.retried && len(failed) > 0; c.retried {
		c.lastRetried = nameAfter(c.lastRetried, failed)
		return view.Nodes[c.lastRetried]
	}
	c.lastTried = nameAfter(c.lastTried, live)
	return view.Nodes[c.lastTried]
}

// isUnregistered reports whether the log does not name this process yet. That may be because it cannot connect to the leader.
func (c *ConnectionWatcher) isUnregistered(view *state.State) bool {
	me := view.Nodes[c.Self.Node]
	return me != nil && me.Incarnation != c.Self.Incarnation
}

// nameAfter returns the next of some sorted names, and after the last one the first.
func nameAfter(last string, names []string) string {
	return names[max(slices.IndexFunc(names, func(name string) bool { return name > last }), 0)]
}

// record notes the result of an attempt.
func (c *ConnectionWatcher) record(node string, err error) {
	before := c.Unreachable()
	if err == nil && slices.Contains(before, node) { // the same repair may have helped the others
		c.startOver()
	}
	c.mu.Lock()
	if err == nil {
		delete(c.failures, node)
	} else {
		c.failures[node]++
	}
	c.mu.Unlock()
	if !slices.Equal(before, c.Unreachable()) {
		c.Reports.Outdated.Notify()
	}
}

// startOver has all nodes whose last attempt failed tried again at once. Until they have failed again they are not reported.
func (c *ConnectionWatcher) startOver() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.failures {
		c.failures[name] = 0
	}
}

// Unreachable returns the live nodes that this one cannot connect to, sorted.
func (c *ConnectionWatcher) Unreachable() (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.failures)) {
		if c.failures[name] >= unreachableAfter {
			names = append(names, name)
		}
	}
	return names
}

// AddTo adds the result to a report, which says already whether this node has just been away. What failed meanwhile does not count then: the
// leader would make way for nothing.
func (c *ConnectionWatcher) AddTo(report *Report) {
	if report.QuorumLostFor != 0 {
		c.startOver()
	}
	report.TCPUnreachable = c.Unreachable()
}
