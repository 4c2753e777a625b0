package consensus

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/e2e/poll"
)

// addresses maps each address to the result of dialing it. nil connects, and errHangs blocks until the context ends.
type addresses map[string]error

var errHangs = errors.New("hangs")

type fakeStream struct {
	net.Listener
	results  addresses
	gossiped string // the address that gossip knows

	mu    sync.Mutex
	tried []string
	open  map[string]bool
}

type fakeConn struct {
	net.Conn
	address string
	closed  func()
}

func (c fakeConn) Close() error {
	c.closed()
	return nil
}

func (f *fakeStream) AddressOf(string, *state.Node) string { return f.gossiped }

// fsmWithAddress returns a state machine whose view has b at an address.
func fsmWithAddress(address string) *fsm {
	f := newFSM(loop.NewFatal())
	f.view.Store(&state.State{Nodes: map[string]*state.Node{"b": {Address: address}}})
	return f
}

func (f *fakeStream) Dial(ctx context.Context, node, address string) (net.Conn, error) {
	f.mu.Lock()
	f.tried = append(f.tried, node+" at "+address)
	f.mu.Unlock()
	if err := f.results[address]; errors.Is(err, errHangs) {
		<-ctx.Done()
		return nil, ctx.Err()
	} else if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open[address] = true
	return fakeConn{address: address, closed: func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.open, address)
	}}, nil
}

func (f *fakeStream) attempts() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(slices.Values(f.tried))
}

func (f *fakeStream) opened() (open []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for address := range f.open {
		open = append(open, address)
	}
	return open
}

// Raft's configuration has node b at old:1. The dialer also tries the addresses from gossip and from the state.
func TestDialer(t *testing.T) {
	refused := errors.New("connection refused")
	for name, c := range map[string]struct {
		gossiped string
		recorded string    // the address in the state
		results  addresses // every one of them must be tried
		want     string    // the address connected to, or "" for an error
	}{
		"only the configured address is known": {results: addresses{"old:1": nil}, want: "old:1"},
		"not moved, but down":                  {gossiped: "old:1", results: addresses{"old:1": refused}},
		"moved": {
			gossiped: "new:1", results: addresses{"old:1": errHangs, "new:1": nil}, want: "new:1",
		},
		"moved back": {
			gossiped: "new:1", results: addresses{"old:1": nil, "new:1": refused}, want: "old:1",
		},
		"moved back, new address hangs": {
			gossiped: "new:1", results: addresses{"old:1": nil, "new:1": errHangs}, want: "old:1",
		},
		"wrong node at the new address": {
			gossiped: "new:1", results: addresses{"old:1": nil, "new:1": trust.ErrWrongNode}, want: "old:1",
		},
		"wrong node at the old address": {
			gossiped: "new:1", results: addresses{"old:1": trust.ErrWrongNode, "new:1": refused},
		},
		"all addresses hang": {
			gossiped: "new:1", results: addresses{"old:1": errHangs, "new:1": errHangs},
		},
		"the state has a third address": {
			gossiped: "new:1", recorded: "newer:1",
			results: addresses{"old:1": nil, "new:1": errHangs, "newer:1": refused}, want: "old:1",
		},
		"an IPv6 address": {
			gossiped: "[fd00::1]:1", results: addresses{"old:1": errHangs, "[fd00::1]:1": nil}, want: "[fd00::1]:1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeStream{results: c.results, gossiped: c.gossiped, open: map[string]bool{}}
				d := newDialer(t.Context(), f, fsmWithAddress(c.recorded))
				conn, err := d.Dial(dialTarget("b", "old:1"), timeout)
				synctest.Wait()
				var wantTried []string
				for address := range c.results {
					wantTried = append(wantTried, "b at "+address)
				}
				slices.Sort(wantTried)
				diff(t, "tried", wantTried, f.attempts())
				if c.want == "" {
					if err == nil || conn != nil {
						t.Fatalf("Dial() = %v, %v; want an error", conn, err)
					}
					return
				}
				check(t, err)
				diff(t, "connected to", c.want, conn.(peerConn).Conn.(fakeConn).address)
			})
		})
	}
}

// If a node listens at two addresses, the surplus connection is closed.
func TestDialerClosesTheOtherConnection(t *testing.T) {
	f := &fakeStream{gossiped: "new:1", open: map[string]bool{}}
	d := newDialer(t.Context(), f, fsmWithAddress(""))
	conn, err := d.Dial(dialTarget("b", "old:1"), timeout)
	check(t, err)
	poll.Until(t, "both are tried, and one is open", func() bool {
		return len(f.attempts()) == 2 && len(f.opened()) == 1
	})
	check(t, conn.Close())
	poll.Until(t, "none is open", func() bool { return len(f.opened()) == 0 })
}

// A host that lost power never closed its connections.
func TestDialerClosesConnectionsToPreviousIncarnation(t *testing.T) {
	f := &fakeStream{open: map[string]bool{}}
	d := newDialer(t.Context(), f, fsmWithAddress(""))
	d.process("b", "first")
	_, err := d.Dial(dialTarget("b", "old:1"), timeout)
	check(t, err)
	d.process("b", "first")
	diff(t, "connections while it runs", 1, len(f.opened()))
	d.process("b", "second")
	poll.Until(t, "none is open", func() bool { return len(f.opened()) == 0 })
}

// directory contains the current addresses of peers.
type directory struct {
	mu sync.Mutex
	of map[string]string
}

// newLeader returns the leader of a cluster with one node, which looks up peers in the directory.
func (d *directory) newLeader(t testing.TB) *peer {
	t.Helper()
	a := &peer{t: t, name: "a", path: t.TempDir(), address: "127.0.0.1:0", moved: d}
	a.start(true)
	t.Cleanup(a.stop)
	a.lead()
	a.propose(initCommand("a"))
	return a
}

func (d *directory) set(name, address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.of[name] = address
}

func (d *directory) get(name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.of[name]
}

// Of two voters, the one with the older log returns at a new address. The other needs its vote before any
// configuration with that address could be committed.
func TestLaggingVoterMoves(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		moved := &directory{of: map[string]string{}}
		a := moved.newLeader(t)
		b := a.newVoter("b")
		b.stop()
		// Only a has this entry.
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := a.Propose(ctx, startedCommand("a")); err == nil {
			t.Fatal("one of two voters committed something")
		}
		poll.Until(t, "a steps down", func() bool { return !a.Leads() })
		former := b.address
		b.address = "127.0.0.1:0"
		b.start(false)
		moved.set(b.name, b.address)
		a.lead()
		if !a.View().Nodes["a"].Live() {
			t.Error("the entry that only a had was lost")
		}
		b.awaitView(a)
		// This runs while Raft replicates to b, so that the race detector can find conflicts.
		check(t, a.AddVoter("b", b.address))
		a.propose(startedCommand("b"))
		b.awaitView(a)
		diff(t, "servers",
			[]raft.Server{
				{ID: "a", Address: raft.ServerAddress(a.address)}, {ID: "b", Address: raft.ServerAddress(former)},
			}, a.configuration().Servers)
	})
}

func TestVoteFromWrongNodeIsRejected(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		moved := &directory{of: map[string]string{}}
		a, c := moved.newLeader(t), newPeer(t, "c", false)
		requestVote := func(target string) error {
			request := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}}
			return a.transport.RequestVote("b", raft.ServerAddress(target), request, &raft.RequestVoteResponse{})
		}
		if err := requestVote(c.address); !errors.Is(err, trust.ErrWrongNode) {
			t.Errorf("with c at b's configured address: got %v, want ErrWrongNode", err)
		}
		moved.set("b", c.address)
		if err := requestVote("127.0.0.1:1"); !errors.Is(err, trust.ErrWrongNode) {
			t.Errorf("with c at b's gossiped address: got %v, want ErrWrongNode", err)
		}
	})
}

// A host does not respond to a dial that began before it booted, so the leader must not wait for the timeout.
func TestDialEndsWhenThePeerStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDialer(t.Context(), &fakeStream{results: addresses{"b:1": errHangs}}, fsmWithAddress("b:1"))
		time.AfterFunc(time.Second, func() { d.process("b", "new") })
		began := time.Now()
		_, _ = d.Dial(dialTarget("b", "b:1"), time.Minute)
		diff(t, "duration of Dial", time.Second, time.Since(began))
	})
}
