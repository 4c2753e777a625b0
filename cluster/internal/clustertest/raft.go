package clustertest

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/e2e/poll"
)

// tcpStream is a consensus.Stream over TCP without TLS.
type tcpStream struct{ net.Listener }

// Dial implements consensus.Stream.
func (tcpStream) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// AddressOf implements consensus.Stream.
func (tcpStream) AddressOf(string, *state.Node) string { return "" }

// GoodDisk is a consensus.Disk that never fails or hangs.
type GoodDisk struct{}

// Failed implements consensus.Disk.
func (GoodDisk) Failed() <-chan struct{} { return nil }

// Err implements consensus.Disk.
func (GoodDisk) Err() error { return nil }

// Hanging implements consensus.Disk.
func (GoodDisk) Hanging() time.Duration { return 0 }

// MarkDiverged implements consensus.Disk.
func (GoodDisk) MarkDiverged(err error) error { return err }

// RaftNode starts a Raft node without peers, in memory, for the duration of the test.
func RaftNode(
	t testing.TB, name string, bootstrap bool, options ...func(*consensus.Options),
) (n *consensus.Node, address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	Check(t, err)
	store := raft.NewInmemStore()
	o := consensus.Options{
		Name: name, DataDirID: "i-" + name, Address: l.Addr().String(), Logs: store, Stable: store,
		Snapshots: raft.NewInmemSnapshotStore(),
		Disk:      GoodDisk{}, Stream: tcpStream{l}, Logger: Quiet(), Fatal: loop.NewFatal(),
	}
	for _, set := range options {
		set(&o)
	}
	if bootstrap {
		Check(t, consensus.Bootstrap(o))
	}
	n, err = consensus.New(o)
	Check(t, err)
	n.SetVerified(true)
	Check(t, n.Start())
	t.Cleanup(func() {
		Check(t, n.Close())
		select {
		case err := <-o.Fatal:
			t.Error(err)
		default:
		}
	})
	return n, o.Address
}

// RaftOfOne returns the leader of a cluster with one registered node, a.
func RaftOfOne(t testing.TB, options ...func(*consensus.Options)) *consensus.Node {
	t.Helper()
	a, _ := RaftNode(t, "a", true, options...)
	poll.Until(t, "a leads", a.Leads)
	Commit(t, a, InitCommand("a"), StartedCommand("a"))
	return a
}

// Commit commits commands on a leader, and fails the test if one is rejected.
func Commit(t testing.TB, leader *consensus.Node, commands ...state.Command) {
	t.Helper()
	for _, cmd := range commands {
		result, err := leader.Propose(t.Context(), cmd)
		Check(t, err)
		Check(t, result.Err)
	}
}

// RaftOfTwo returns the leader a and the follower b of a cluster of two voters.
func RaftOfTwo(t testing.TB) (a, b *consensus.Node) {
	t.Helper()
	a = RaftOfOne(t)
	b, address := RaftNode(t, "b", false)
	Check(t, a.AddVoter("b", address))
	poll.Until(t, "b follows a", func() bool {
		leader, _ := b.Leader()
		return leader == "a" && b.View().Index == a.View().Index
	})
	return a, b
}

// IdleRaft returns a Raft node that has not been started. Its state is empty, and it knows no leader.
func IdleRaft(t testing.TB) *consensus.Node {
	t.Helper()
	store := raft.NewInmemStore()
	n, err := consensus.New(consensus.Options{
		Name: "a", Logs: store, Stable: store, Snapshots: raft.NewInmemSnapshotStore(), Disk: GoodDisk{}, Logger: Quiet(),
	})
	Check(t, err)
	return n
}
