package trust

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
)

func TestRemovedWitnessCannotSendRaftMessages(t *testing.T) {
	for _, removal := range []string{"revoked", "not in the configuration"} {
		t.Run(removal, func(t *testing.T) {
			secret := NewSecret()
			host := credentials(t, "c1", "a", secret)
			m := startMux(t, host)
			stream := RaftStream{Listener: m.Listener(RaftProtocol), Credentials: host}
			var removed atomic.Bool
			if removal == "revoked" {
				host.SetRevocationCheck(func(string, uint64) bool { return removed.Load() })
			} else {
				stream.MayLead = func(string) bool { return !removed.Load() }
			}

			witness := witnessCredentials(t, "c1", "w", secret, 1)
			conn, err := witness.Dial(deadline(t), m.inner.Addr().String(), "a", RaftProtocol)
			check(t, err)
			defer conn.Close()
			accepted, err := stream.Accept()
			check(t, err)
			defer accepted.Close()
			transfer := func() error {
				io.WriteString(conn, "x")
				_, err := accepted.Read(make([]byte, 1))
				return err
			}

			check(t, transfer())
			removed.Store(true)
			if err := transfer(); !errors.Is(err, ErrRevoked) {
				t.Errorf("read on an established connection after the removal: got %v, want %v", err, ErrRevoked)
			}
		})
	}
}

func TestRemovedWitnessIsNotDialled(t *testing.T) {
	secret := NewSecret()
	witness := startMux(t, witnessCredentials(t, "c1", "w", secret, 1))
	witness.Listener(RaftProtocol)
	host := credentials(t, "c1", "a", secret)
	host.SetRevocationCheck(func(string, uint64) bool { return true })
	if _, err := host.Dial(deadline(t), witness.inner.Addr().String(), "w", RaftProtocol); !errors.Is(err, ErrRevoked) {
		t.Errorf("got %v, want %v", err, ErrRevoked)
	}
}
