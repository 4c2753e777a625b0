package consensus

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A node that was told that it is no longer a member requests no votes, until it turns out to be one.
func TestMutedNodeAsksForNoVotes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := founder(t)
		b := newPeer(t, "b", false)
		target := raft.ServerAddress(a.address)
		asks := map[string]func() error{
			"pre-vote": func() error {
				return b.transport.RequestPreVote("a", target, &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}}, &raft.RequestPreVoteResponse{})
			},
			"vote": func() error {
				return b.transport.RequestVote("a", target, &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3}}, &raft.RequestVoteResponse{})
			},
		}
		for name, ask := range asks {
			b.DisableCampaign(true)
			if err := ask(); !errors.Is(err, errMute) {
				t.Errorf("%s of a muted node: %v", name, err)
			}
			b.DisableCampaign(false)
			if err := ask(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// sendsSlowly has a peer send the first part of a snapshot of its state. finish sends the rest, and returns the answer.
func (p *peer) sendsSlowly(to *peer) (finish func() error) {
	var data bytes.Buffer
	check(p.t, p.View().Encode(&data))
	data.Write(bytes.Repeat([]byte{' '}, 1<<20)) // more than the sender's buffer
	args := &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3}, SnapshotVersion: 1, Term: p.Term(), Size: int64(data.Len()),
		LastLogIndex: p.View().Index, LastLogTerm: p.Term(), Configuration: raft.EncodeConfiguration(p.configuration()), ConfigurationIndex: p.NewestConfig(),
	}
	rest, sender := io.Pipe()
	answer := make(chan error, 1)
	go func() {
		body := io.MultiReader(bytes.NewReader(data.Bytes()[:data.Len()-1]), rest)
		answer <- p.transport.InstallSnapshot(raft.ServerID(to.name), raft.ServerAddress(to.address), args, &raft.InstallSnapshotResponse{}, body)
	}()
	synctest.Wait()
	p.t.Cleanup(func() { sender.Close() })
	return func() error {
		_, err := sender.Write([]byte{' '})
		return errors.Join(err, sender.Close(), <-answer)
	}
}

// A leader dies while it sends a snapshot, and nothing ends the connection. The others still elect one of them.
func TestSnapshotThatBreaksOff(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := three(t)
		stranger := founder(t) // its connection stays open when a stops
		stranger.sendsSlowly(b)
		a.stop()
		eventually(t, "there is a leader", func() bool { return b.Leads() || c.Leads() })
	})
}

func TestOvertakenSnapshotSetsNobodyBack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := founder(t), newPeer(t, "b", false)
		older := a.sendsSlowly(b)
		a.propose(joining("later"))
		check(t, a.sendsSlowly(b)())
		if err := older(); err == nil {
			t.Error("the older snapshot was installed after the newer one")
		}
		b.follows(a)
	})
}
