package consensus

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/loop"
	"vipd/e2e/poll"
	"vipd/storage"
)

const proto = "test-raft/1"

// secret is the secret of the test cluster.
var secret = trust.NewSecret()

// peer is a Node with stores on disk. Other nodes reach it with TLS.
type peer struct {
	*Node
	t          testing.TB
	name       string
	path       string
	address    string
	stores     *storage.Raft
	halt       func()       // undoes start
	others     []*peer      // in the same cluster
	moved      *directory   // current addresses of nodes, or nil
	remembered *LogPosition // what other nodes remember of this disk, or nil
	unverified bool         // start does not call SetVerified
	hangs      atomic.Bool  // the disk hangs
	fatal      loop.Fatal
	// wrapStable and wrapLogs wrap Raft's stores, unless they are nil.
	wrapStable func(raft.StableStore) raft.StableStore
	wrapLogs   func(raft.LogStore) raft.LogStore
}

// peerDisk is the disk of a peer, which hangs when a test says so.
type peerDisk struct {
	*storage.Raft
	*peer
}

func (d peerDisk) Hanging() time.Duration {
	if d.hangs.Load() {
		return time.Hour
	}
	return 0
}

// stream transports Raft's messages over the test's TLS port.
type stream struct {
	net.Listener
	credentials *trust.Credentials
	moved       *directory
}

func (s stream) AddressOf(node string, _ *state.Node) string { return s.moved.get(node) }

func (s stream) Dial(ctx context.Context, node, address string) (net.Conn, error) {
	conn, err := s.credentials.Dial(ctx, address, node, proto)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// smallLog is the value of LogBytes for all peers, so that a log becomes large quickly.
const smallLog = 1 << 20

// newPeer starts a node with empty stores, and stops it at the end of the test.
func newPeer(t testing.TB, name string, bootstrap bool) *peer {
	t.Helper()
	p := &peer{t: t, name: name, path: t.TempDir(), address: "127.0.0.1:0"}
	p.start(bootstrap)
	t.Cleanup(func() { p.stop() })
	return p
}

func (p *peer) start(bootstrap bool) {
	p.t.Helper()
	dir, err := storage.Open(p.path)
	check(p.t, err)
	stores, err := dir.OpenRaft(Logger(quiet()))
	check(p.t, err)
	p.stores = stores
	listener, err := listen(p.address)
	check(p.t, err)
	p.address = listener.Addr().String()
	credentials, err := trust.NewCredentials(dial, "test", p.name, secret)
	check(p.t, err)
	mux := trust.NewMux(listener, credentials, quiet(), proto)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- mux.Run(ctx) }()
	p.fatal = loop.NewFatal()
	o := Options{
		Name: p.name, DataDirID: "i-" + p.name, Address: p.address, LogBytes: smallLog,
		Logs: stores.Logs, Stable: stores.Stable, Snapshots: stores.Snapshots, Disk: peerDisk{stores, p},
		Stream: stream{mux.Listener(proto), credentials, cmp.Or(p.moved, &directory{})}, Logger: quiet(), Fatal: p.fatal,
	}
	if p.wrapStable != nil {
		o.Stable = p.wrapStable(o.Stable)
	}
	if p.wrapLogs != nil {
		o.Logs = p.wrapLogs(o.Logs)
	}
	if bootstrap {
		check(p.t, Bootstrap(o))
	}
	p.Node, err = New(o)
	check(p.t, err)
	if !p.unverified {
		p.SetVerified(true)
	}
	if p.remembered != nil {
		p.Compare("i-"+p.name, *p.remembered, LogPosition{})
	}
	check(p.t, p.Start())
	p.halt = func() {
		if err := p.Close(); err != nil {
			p.t.Errorf("close %s: %v", p.name, err)
		}
		cancel()
		check(p.t, <-served)
		check(p.t, stores.Close())
		check(p.t, dir.Close())
	}
}

// stop stops the node. A second call has no effect.
func (p *peer) stop() {
	if p.halt != nil {
		p.halt()
		p.halt = nil
	}
}

func (p *peer) restart() {
	p.t.Helper()
	p.stop()
	p.start(false)
}

// restartWithStallingLog restarts p with a log whose writes hang once stalls is true, until resume is called.
func (p *peer) restartWithStallingLog(stalls *atomic.Bool) (resume func()) {
	p.t.Helper()
	resumed := make(chan struct{})
	p.wrapLogs = func(logs raft.LogStore) raft.LogStore { return stallingLog{logs, stalls, resumed} }
	p.restart()
	return func() { close(resumed) }
}

// lead waits until p leads, and transfers leadership from any of the others.
func (p *peer) lead(others ...*peer) {
	p.t.Helper()
	poll.Until(p.t, p.name+" leads", func() bool {
		for _, other := range others {
			if other.Leads() {
				if err := other.Transfer(p.t.Context(), p.name); err != nil {
					p.t.Logf("transfer from %s to %s: %v", other.name, p.name, err)
				}
			}
		}
		return p.Leads()
	})
	check(p.t, p.Barrier(timeout))
}

// asLeader runs a leader-only operation, and retries it if p has lost leadership.
func (p *peer) asLeader(do func() error) {
	p.t.Helper()
	err := do()
	for ; errors.Is(err, state.ErrNotLeader); err = do() {
		p.lead(p.others...)
	}
	check(p.t, err)
}

// propose commits a command, which must succeed.
func (p *peer) propose(commands ...state.Command) {
	p.t.Helper()
	for _, cmd := range commands {
		p.asLeader(func() error {
			result, err := p.Propose(p.t.Context(), cmd)
			return errors.Join(err, result.Err)
		})
	}
}

// awaitView waits until p's view equals the leader's.
func (p *peer) awaitView(leader *peer) {
	p.t.Helper()
	want := leader.View()
	poll.Until(p.t, p.name+" has caught up with "+leader.name, func() bool { return p.View().Index >= want.Index })
	diff(p.t, "view of "+p.name, want, p.View())
}

// newLeader returns the leader of a cluster with one node.
func newLeader(t testing.TB) *peer {
	t.Helper()
	a := newPeer(t, "a", true)
	a.lead()
	a.propose(initCommand("a"))
	return a
}

// threeVoters returns a cluster of three voters, led by the first.
func threeVoters(t testing.TB) (a, b, c *peer) {
	t.Helper()
	a = newLeader(t)
	return a, a.newVoter("b"), a.newVoter("c")
}

// newVoter starts a peer and adds it as a voter to the cluster that p leads.
func (p *peer) newVoter(name string) *peer {
	p.t.Helper()
	voter := newPeer(p.t, name, false)
	p.asLeader(func() error { return p.AddLearner(name, voter.address) })
	p.asLeader(func() error { return p.AddVoter(name, voter.address) })
	voter.others = append(slices.Clone(p.others), p)
	for _, other := range voter.others {
		other.others = append(other.others, voter)
	}
	p.propose(joinCommand(name))
	voter.awaitView(p)
	return voter
}

// lastEntry returns the term and index of the last entry in p's log.
func (p *peer) lastEntry() (term, index uint64) {
	last := p.LastPersisted()
	return last.Term, last.Index
}
