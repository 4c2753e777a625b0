package trust

import (
	"context"
	"net"
)

// RaftStream dials and accepts Raft's connections.
type RaftStream struct {
	net.Listener // from Mux.Listener(RaftProtocol)
	Credentials  *Credentials
	// MayLead, if set, reports whether this node accepts Raft messages from a witness.
	MayLead func(node string) bool
}

// Dial implements consensus.Stream.
func (s RaftStream) Dial(ctx context.Context, node, address string) (net.Conn, error) {
	conn, err := s.Credentials.Dial(ctx, address, node, RaftProtocol)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// Accept implements net.Listener.
//
// Raft appends entries from any peer that claims to be the leader, so a removed witness has to be stopped here. Hosts
// are not checked: a removed host could issue itself a certificate with a member's name, and a node that lags behind
// must accept a leader that it has not heard of yet.
func (s RaftStream) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if peer, ok := conn.(*Conn); ok && peer.peer.witness {
		return witnessConn{Conn: peer, mayLead: s.MayLead}, nil
	}
	return conn, nil
}

// witnessConn is an incoming Raft connection from a witness. It is checked after every read, because the witness may
// have connected before it was removed.
type witnessConn struct {
	*Conn
	mayLead func(node string) bool
}

func (c witnessConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n == 0 {
		return 0, err
	}
	removed := c.mayLead != nil && !c.mayLead(c.Peer())
	if removed || c.revoked() {
		return 0, ErrRevoked
	}
	return n, err
}
