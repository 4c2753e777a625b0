package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"

	"vipd/e2e/poll"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

func TestDisableCampaign(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a := newLeader(t)
		b := newPeer(t, "b", false)
		target := raft.ServerAddress(a.address)
		header := raft.RPCHeader{ProtocolVersion: 3}
		requests := map[string]func() error{
			"pre-vote": func() error {
				request := &raft.RequestPreVoteRequest{RPCHeader: header}
				return b.transport.RequestPreVote("a", target, request, &raft.RequestPreVoteResponse{})
			},
			"vote": func() error {
				request := &raft.RequestVoteRequest{RPCHeader: header}
				return b.transport.RequestVote("a", target, request, &raft.RequestVoteResponse{})
			},
		}
		for name, send := range requests {
			b.DisableCampaign(true)
			if err := send(); !errors.Is(err, errMayNotCampaign) {
				t.Errorf("%s with campaigning disabled: %v", name, err)
			}
			b.DisableCampaign(false)
			if err := send(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// startSnapshot sends all but the last byte of a snapshot of p's state. finish sends that byte and returns the result.
func (p *peer) startSnapshot(to *peer) (finish func() error) {
	var data bytes.Buffer
	check(p.t, p.View().Encode(&data))
	data.Write(bytes.Repeat([]byte{' '}, 1<<20)) // more than the sender's buffer
	args := &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3}, SnapshotVersion: 1, Term: p.Term(), Size: int64(data.Len()),
		LastLogIndex: p.View().Index, LastLogTerm: p.Term(), Configuration: raft.EncodeConfiguration(p.configuration()),
		ConfigurationIndex: p.NewestConfig(),
	}
	rest, sender := io.Pipe()
	result := make(chan error, 1)
	go func() {
		body := io.MultiReader(bytes.NewReader(data.Bytes()[:data.Len()-1]), rest)
		result <- p.transport.InstallSnapshot(raft.ServerID(to.name), raft.ServerAddress(to.address), args,
			&raft.InstallSnapshotResponse{}, body)
	}()
	synctest.Wait()
	p.t.Cleanup(func() { sender.Close() })
	return func() error {
		_, err := sender.Write([]byte{' '})
		return errors.Join(err, sender.Close(), <-result)
	}
}

// A leader dies while sending a snapshot, and the connection stays open.
func TestStalledSnapshotDoesNotBlockElection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		sender := newLeader(t) // its connection stays open when a stops
		sender.startSnapshot(b)
		a.stop()
		poll.Until(t, "there is a leader", func() bool { return b.Leads() || c.Leads() })
	})
}

func TestOlderSnapshotIsNotInstalledAfterNewer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := newLeader(t), newPeer(t, "b", false)
		older := a.startSnapshot(b)
		a.propose(joinCommand("later"))
		check(t, a.startSnapshot(b)())
		if err := older(); err == nil {
			t.Error("the older snapshot was installed after the newer one")
		}
		b.awaitView(a)
	})
}

// Raft's replication may outlive its term. What it sends then must not reach a follower that is still in that term.
func TestFormerLeaderSendsNoEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		oldTerm := a.Term()
		b.lead(a, c)
		request := &raft.AppendEntriesRequest{Term: oldTerm, PrevLogEntry: 1, PrevLogTerm: 1}
		err := a.transport.AppendEntries("c", raft.ServerAddress(c.address), request, &raft.AppendEntriesResponse{})
		if !errors.Is(err, errDeposed) {
			t.Errorf("AppendEntries() = %v, want %v", err, errDeposed)
		}
	})
}

func TestRetryStale(t *testing.T) {
	refused := errors.New("connection refused")
	closed := fmt.Errorf("read: %w", unix.ECONNRESET)
	for name, c := range map[string]struct {
		results []error
		calls   int
		want    error
	}{
		"live connection":                  {[]error{nil}, 1, nil},
		"all pooled connections are stale": {[]error{io.EOF, closed, io.EOF, nil}, 4, nil},
		"peer is down":                     {[]error{io.EOF, refused}, 2, refused},
		"peer closes every connection":     {[]error{io.EOF, io.EOF, io.EOF, io.EOF, nil}, 4, io.EOF},
	} {
		calls := 0
		err := retryStale(func() error {
			calls++
			return c.results[calls-1]
		})
		if !errors.Is(err, c.want) || calls != c.calls {
			t.Errorf("%s: %v after %d calls; want %v after %d", name, err, calls, c.want, c.calls)
		}
	}
}
