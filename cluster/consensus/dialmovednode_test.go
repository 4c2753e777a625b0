package consensus

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
	"vipd/cluster/state"
	"vipd/cluster/trust"
)

// addresses contains the result of connecting to each address: nil is a connection, errSilent no result before the end.
type addresses map[string]error

var errSilent = errors.New("hangs")

type fakeStream struct {
	net.Listener
	of  addresses
	now string // what a node announces

	mu    sync.Mutex
	tried []string
	open  map[string]bool
}

type fakeConn struct {
	net.Conn
	address string
	closed  func()
}

func (c fakeConn) Close() error { c.closed(); return nil }

func (f *fakeStream) AddressOf(string, *state.Node) string { return f.now }

// knows returns a state machine that knows b at an address.
func knows(address string) *fsm {
	f := newFSM(loop.NewFatal(), quiet())
	f.view.Store(&state.State{Nodes: map[string]*state.Node{"b": {Address: address}}})
	return f
}

func (f *fakeStream) Dial(ctx context.Context, node, address string) (net.Conn, error) {
	f.mu.Lock()
	f.tried = append(f.tried, node+" at "+address)
	f.mu.Unlock()
	if err := f.of[address]; errors.Is(err, errSilent) {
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

func TestDialer(t *testing.T) {
	refused := errors.New("connection refused")
	for name, c := range map[string]struct {
		now    string // where gossip says it is
		of     addresses
		tried  []string
		answer string // the address connected to; empty: none
	}{
		"nothing else is known":          {"", addresses{"old:1": nil}, []string{"b at old:1"}, "old:1"},
		"it is where it was":             {"old:1", addresses{"old:1": refused}, []string{"b at old:1"}, ""},
		"it moved":                       {"new:1", addresses{"old:1": errSilent, "new:1": nil}, []string{"b at new:1", "b at old:1"}, "new:1"},
		"it moved back":                  {"new:1", addresses{"old:1": nil, "new:1": refused}, []string{"b at new:1", "b at old:1"}, "old:1"},
		"it moved back, and that hangs":  {"new:1", addresses{"old:1": nil, "new:1": errSilent}, []string{"b at new:1", "b at old:1"}, "old:1"},
		"another node is where it moved": {"new:1", addresses{"old:1": nil, "new:1": trust.ErrWrongNode}, []string{"b at new:1", "b at old:1"}, "old:1"},
		"another node is where it was":   {"new:1", addresses{"old:1": trust.ErrWrongNode, "new:1": refused}, []string{"b at new:1", "b at old:1"}, ""},
		"nobody answers":                 {"new:1", addresses{"old:1": errSilent, "new:1": errSilent}, []string{"b at new:1", "b at old:1"}, ""},
		"it is where the third says":     {"new:1 newer:1", addresses{"old:1": nil, "new:1": errSilent, "newer:1": refused}, []string{"b at new:1", "b at newer:1", "b at old:1"}, "old:1"},
		"an IPv6 address":                {"[fd00::1]:1", addresses{"old:1": errSilent, "[fd00::1]:1": nil}, []string{"b at [fd00::1]:1", "b at old:1"}, "[fd00::1]:1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				now, recorded, _ := strings.Cut(c.now, " ")
				f := &fakeStream{of: c.of, now: now, open: map[string]bool{}}
				d := newDialer(t.Context(), f, knows(recorded))
				conn, err := d.Dial(dialTarget("b", "old:1"), limit)
				slices.Sort(c.tried)
				synctest.Wait()
				diff(t, "tried", c.tried, f.attempts())
				if c.answer == "" {
					if err == nil || conn != nil {
						t.Fatalf("connected: %v, %v", conn, err)
					}
					return
				}
				check(t, err)
				diff(t, "connected to", c.answer, conn.(slowConn).Conn.(fakeConn).address)
			})
		})
	}
}

// If a node answers at two addresses, one connection is closed.
func TestDialerClosesTheOtherConnection(t *testing.T) {
	f := &fakeStream{now: "new:1", open: map[string]bool{}}
	d := newDialer(t.Context(), f, knows(""))
	conn, err := d.Dial(dialTarget("b", "old:1"), limit)
	check(t, err)
	eventually(t, "both are tried, and one is open", func() bool { return len(f.attempts()) == 2 && len(f.opened()) == 1 })
	check(t, conn.Close())
	eventually(t, "none is open", func() bool { return len(f.opened()) == 0 })
}

// A host that lost its power told nobody. Its next process does, and nobody waits for answers of the one before.
func TestDialerClosesWhatAFormerProcessHad(t *testing.T) {
	f := &fakeStream{open: map[string]bool{}}
	d := newDialer(t.Context(), f, knows(""))
	d.process("b", "first")
	_, err := d.Dial(dialTarget("b", "old:1"), limit)
	check(t, err)
	d.process("b", "first")
	diff(t, "connections while it runs", 1, len(f.opened()))
	d.process("b", "second")
	eventually(t, "none is open", func() bool { return len(f.opened()) == 0 })
}

// directory contains the current addresses of peers.
type directory struct {
	mu sync.Mutex
	of map[string]string
}

// founder returns the leader of a cluster with one node, which looks up peers in the directory.
func (d *directory) founder(t testing.TB) *peer {
	t.Helper()
	a := &peer{t: t, name: "a", path: t.TempDir(), address: "127.0.0.1:0", found: d}
	a.start(true)
	t.Cleanup(a.stop)
	a.lead()
	a.propose(founding("a"))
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

// Of two voters, the one with the older log returns with another address. It cannot be elected, and the other one needs
// its vote. No configuration with the new address can be committed before.
func TestVoterThatIsBehindMoves(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		found := &directory{of: map[string]string{}}
		a := found.founder(t)
		b := a.newVoter("b")
		b.stop()
		// Only a has this entry.
		ctx, end := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer end()
		if _, err := a.Propose(ctx, registering("a")); err == nil {
			t.Fatal("one of two voters committed something")
		}
		eventually(t, "a leads no more", func() bool { return !a.Leads() })
		former := b.address
		b.address = "127.0.0.1:0"
		b.start(false)
		found.set(b.name, b.address)
		a.lead()
		if !a.View().Nodes["a"].Live() {
			t.Error("what only a had is lost")
		}
		b.follows(a)
		// This runs while Raft replicates to b, so that the race detector can find conflicts.
		check(t, a.AddVoter("b", b.address))
		a.propose(registering("b"))
		b.follows(a)
		diff(t, "servers", []raft.Server{{ID: "a", Address: raft.ServerAddress(a.address)}, {ID: "b", Address: raft.ServerAddress(former)}}, a.configuration().Servers)
	})
}

// If another node answers at a voter's address, its reply does not count as that voter's vote.
func TestNobodyVotesForAnother(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		found := &directory{of: map[string]string{}}
		a, c := found.founder(t), newPeer(t, "c", false)
		ask := func(target string) error {
			return a.transport.RequestVote("b", raft.ServerAddress(target), &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}}, &raft.RequestVoteResponse{})
		}
		if err := ask(c.address); !errors.Is(err, trust.ErrWrongNode) {
			t.Errorf("c answers at b's address: %v", err)
		}
		found.set("b", c.address)
		if err := ask("127.0.0.1:1"); !errors.Is(err, trust.ErrWrongNode) {
			t.Errorf("c answers where b is said to be: %v", err)
		}
	})
}

// A host that was off does not answer an attempt that began before its start. A leader that needs it must not wait for the end of that.
func TestDialEndsWhenThePeerStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDialer(t.Context(), &fakeStream{of: addresses{"b:1": errSilent}}, knows("b:1"))
		time.AfterFunc(time.Second, func() { d.process("b", "new") })
		began := time.Now()
		_, _ = d.Dial(dialTarget("b", "b:1"), time.Minute)
		diff(t, "it takes", time.Second, time.Since(began))
	})
}
