package world

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/api"
	"vipd/cluster/core/membership"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/storage"
)

// thief has copied the keys of a node, and uses them from that node's host without the daemon's restraint.
type thief struct {
	id          storage.Identity
	credentials *trust.Credentials
	dial        trust.DialFunc
}

func (w *World) stealKeys(h *Host) thief {
	id, _, err := h.running().dir.Identity()
	if err != nil {
		w.Fail("read the identity of %s: %v", h.Name, err)
	}
	dial := func(ctx context.Context, to string) (net.Conn, error) { return h.running().Dial(ctx, h.ip, to) }
	keyring, err := trust.NewKeyring(trust.KeyringOptions{
		Node:     id.Node,
		Identity: id,
		Dial:     dial,
		Log:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		w.Fail("load the keys of %s: %v", h.Name, err)
	}
	return thief{id: id, credentials: keyring.Credentials, dial: dial}
}

// reachesRaft reports whether a host's Raft responds to the thief's AppendEntries. The request has no effect, because
// its term is outdated.
func (t thief) reachesRaft(to *Host) bool {
	stream := &thiefStream{credentials: t.credentials, closed: make(chan struct{})}
	transport := raft.NewNetworkTransport(stream, 1, time.Second, io.Discard)
	defer transport.Close()
	defer transport.CloseStreams()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.id.Node)}
	request := &raft.AppendEntriesRequest{RPCHeader: header, PrevLogEntry: 1}
	address := raft.ServerAddress(to.ip.String() + ":7957")
	return transport.AppendEntries("", address, request, &raft.AppendEntriesResponse{}) == nil
}

// join asks a host to admit a node with the given name.
func (t thief) join(at *Host, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	calls := trust.NewCallClient(t.credentials, "")
	defer calls.Close()
	request := map[string]any{
		"node":                state.Node{Name: name, DataDirID: "stolen"},
		"max_command_version": state.CommandVersion,
	}
	return calls.Call(ctx, at.ip.String()+":7957", "join", request, nil)
}

// thiefStream is a raft.StreamLayer that only dials.
type thiefStream struct {
	credentials *trust.Credentials
	closed      chan struct{}
}

func (s *thiefStream) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.credentials.Dial(context.Background(), string(address), "", trust.RaftProtocol)
}

func (s *thiefStream) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *thiefStream) Close() error {
	close(s.closed)
	return nil
}

func (s *thiefStream) Addr() net.Addr { return &net.TCPAddr{} }

func (w *World) expectNoLease(h *Host) {
	w.Within(settleTimeout, h.Name+" has no lease", func() bool {
		status, err := call(h, api.StatusRequest{})
		return err == nil && !status.Quorum
	})
}

// The keys of a removed witness stay invalid, even after a new witness has joined under the same name.
func TestRemovedWitnessStaysOut(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		thief := w.stealKeys(witness)
		if !thief.reachesRaft(holder) {
			w.Fail("a witness that is a member does not reach Raft, so this test proves nothing")
		}
		mustCall(holder, api.RemoveRequest{Node: witness.Name, Force: true})
		w.expectNoLease(witness)
		expectLockedOut := func() {
			for _, h := range []*Host{holder, other} {
				if thief.reachesRaft(h) {
					w.Fail("the removed witness reaches Raft on %s", h.Name)
				}
				if err := thief.join(h, witness.Name); !errors.Is(err, state.ErrUnknownNode) {
					w.Fail("the removed witness asks %s to admit it: %v", h.Name, err)
				}
			}
		}
		expectLockedOut()

		// After a restart without a leader, a host does not know which entries of its log are committed.
		other.PowerOff()
		crashAndRestart(holder)
		w.Sleep(time.Second)
		if thief.reachesRaft(holder) {
			w.Fail("the removed witness reaches Raft on a host that has just restarted")
		}
		other.Start()
		w.Rejoined()

		w.joinWith(witness, w.token(holder))
		expectLockedOut()
		other.PowerOff()
		w.stays("g1", holder, 5*time.Second)
	})
}

func TestEvictedHostStaysOut(t *testing.T) {
	farWitness(t, func(w *World, holder, other, _ *Host) {
		thief := w.stealKeys(other)
		unusedToken := w.token(other)
		mustCall(holder, api.EvictRequest{Node: other.Name})
		w.expectNoLease(other)
		if thief.reachesRaft(holder) {
			w.Fail("the evicted host reaches Raft")
		}
		if thief.join(holder, "alias") == nil {
			w.Fail("the evicted host joined under another name")
		}
		if _, err := callWithin(time.Minute, other, api.JoinRequest{Token: unusedToken}); err == nil {
			w.Fail("the evicted host joined with a token that it had made before")
		}
		w.stays("g1", holder, time.Second)

		w.joinWith(other, w.token(holder)) // The operator can readmit it.
	})
}

// A node may repeat a request whose response it has lost. That must not turn a used token into another one.
func TestRetryDoesNotReuseToken(t *testing.T) {
	farWitness(t, func(w *World, holder, _, witness *Host) {
		token, err := trust.ParseToken(w.token(holder))
		if err != nil {
			w.Fail("parse the token: %v", err)
		}
		dial := func(ctx context.Context, to string) (net.Conn, error) {
			return witness.running().Dial(ctx, witness.ip, to)
		}
		redeem := func(node string, asWitness bool) error {
			request := membership.TokenRequest{
				Attempt: "same", Node: node, Witness: asWitness, MaxCommandVersion: state.CommandVersion,
			}
			_, err := membership.RedeemToken(context.Background(), dial, token, request, func(string) {})
			return err
		}
		expectUsed := func(what string, err error) {
			if err == nil || err.Error() != state.ErrTokenUsed.Error() {
				w.Fail("%s: got error %v, want %v", what, err, state.ErrTokenUsed)
			}
		}
		if err := errors.Join(redeem("z", true), redeem("z", true)); err != nil {
			w.Fail("redeem the token and retry: %v", err)
		}
		expectUsed("retry under another name", redeem("y", true))
		expectUsed("retry for the secret instead of a witness's keys", redeem("z", false))
		first := token
		token, _ = trust.ParseToken(w.token(holder))
		if err := errors.Join(redeem("z", false), redeem("z", false)); err != nil {
			w.Fail("redeem a token for the secret and retry: %v", err)
		}
		token = first
		mustCall(holder, api.RemoveRequest{Node: witness.Name, Force: true})
		expectUsed("retry after the removal of a witness", redeem("z", true))
	})
}

// Cluster IDs are public. A token that only claims a later generation, or another secret, must not cost a node its data.
func TestMadeUpTokenDeletesNothing(t *testing.T) {
	farWitness(t, func(w *World, holder, other, witness *Host) {
		id := w.stealKeys(witness).id
		for _, clusterID := range []string{id.ClusterID + "-g9-00", id.ClusterID} {
			peers := []storage.Peer{{Address: holder.ip.String() + ":7957"}}
			token := trust.Token{Cluster: clusterID, Secret: trust.NewSecret(), Peers: peers}
			_, err := callWithin(time.Minute, witness, api.JoinRequest{Token: token.String()})
			if !errors.Is(err, trust.ErrWrongSecret) {
				w.Fail("join with a made-up token for %s: %v", clusterID, err)
			}
		}
		other.PowerOff()
		w.stays("g1", holder, 5*time.Second) // This needs the witness's vote.
	})
}
