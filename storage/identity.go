package storage

import (
	"fmt"
	"log/slog"
	"net/netip"
)

// Identity identifies this node and the cluster that it joined.
type Identity struct {
	Node      string `json:"node"`
	ClusterID string `json:"cluster"`
	Secret    []byte `json:"secret"`
	// Accepted are previous secrets that other nodes may still use during a rotation.
	Accepted [][]byte `json:"accepted,omitempty"`
	// Next is the secret that a rotation is switching to. NextSince is the index of the state that offered it.
	Next      []byte `json:"next,omitempty"`
	NextSince uint64 `json:"next_since,omitempty"`
	// Superseded is the ID of a later generation of the cluster that does not include this node, if one is known.
	Superseded string `json:"superseded,omitempty"`
	// Replaces is the ID of this node's previous data directory if that lost data. The cluster removes it before it
	// admits this one.
	Replaces string `json:"replaces,omitempty"`
	// Role is the requested role until the node is admitted. If it is empty, the cluster chooses.
	Role string `json:"role,omitempty"`
	// RequestedBy is who ordered the join, until the node is admitted.
	RequestedBy string `json:"requested_by,omitempty"`
	// Recovers is who ordered a recovery from this node. It is cleared once the log records the recovery.
	Recovers string `json:"recovers,omitempty"`
	// Listen is the address that this node listened on last.
	Listen string `json:"listen,omitempty"`
	// Peers are the nodes to look for at the next start.
	Peers []Peer `json:"peers,omitempty"`
	// Links has all addresses at which this node reaches a peer that has several, by the peer's Gossip address.
	Links map[netip.AddrPort][]netip.AddrPort `json:"links,omitempty"`
}

// Peer is where another node was last seen.
type Peer struct {
	Name    string `json:"name"`
	Gossip  string `json:"gossip"`  // host:port of memberlist
	Address string `json:"address"` // host:port of Raft and node-to-node calls
}

// String omits the secrets.
func (i Identity) String() string { return fmt.Sprintf("node %s of cluster %s", i.Node, i.ClusterID) }

// GoString omits the secrets.
func (i Identity) GoString() string { return i.String() }

// LogValue omits the secrets.
func (i Identity) LogValue() slog.Value { return slog.StringValue(i.String()) }

// HasJoinRequest reports whether any of Replaces, Role and RequestedBy is set, which a node needs only until it is admitted.
func (i Identity) HasJoinRequest() bool {
	return i.Replaces != "" || i.Role != "" || i.RequestedBy != ""
}

// Identity returns the saved identity, and whether this node has joined a cluster. It fails with ErrDamaged if the
// file is corrupt.
func (d *Dir) Identity() (Identity, bool, error) { return load[Identity](d, "identity") }

// SaveIdentity durably replaces the identity.
func (d *Dir) SaveIdentity(id Identity) error { return d.save("identity", id) }

// ChangeIdentity reads, changes and saves the identity. Concurrent calls are serialized.
func (d *Dir) ChangeIdentity(change func(*Identity)) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	id, _, err := d.Identity()
	if err != nil {
		return err
	}
	change(&id)
	return d.SaveIdentity(id)
}
