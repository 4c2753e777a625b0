package migrate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/membership"
	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/storage"
)

// DataDir translates the data directory of a member, if an earlier release has written it. That may change the identity. Raft's
// stores must be closed. After an error, DataDir can be called again.
//
// A directory of 76ef2cd0 is left alone, so that a node can return to that release until all nodes have been upgraded.
func DataDir(dir *storage.Dir, log *slog.Logger) error {
	format, err := dir.Format()
	if err != nil || format > 2 || hasAcceptedSpecification(dir) {
		return err
	}
	id, _, err := dir.Identity()
	if err != nil {
		return err
	}
	old, err := read(dir, format == 1)
	if err != nil || old.isCurrent {
		return err
	}
	id.Peers = withNewPorts(id.Peers, id.Node)
	if old.translated != nil && id.NextSince != 0 {
		// The states before the import do not show the rotation, and the node would discard the next secret.
		id.NextSince = old.state.Index + 1
	}
	err = dir.Upgrade(func(staged *storage.Dir) error {
		if old.translated != nil {
			if err := staged.WriteRaft(*old.translated); err != nil {
				return err
			}
		}
		if mayAdopt(dir, format, id) {
			if err := signing.Accept(staged, membership.OriginalID(id.ClusterID), old.state.Specification()); err != nil {
				return err
			}
		}
		return staged.SaveIdentity(id)
	})
	if err != nil {
		return err
	}
	log.Info("translated the data directory of an earlier release", "groups", len(old.state.Groups))
	return nil
}

// hasAcceptedSpecification reports whether the directory has the file that came with signatures, even a damaged one.
func hasAcceptedSpecification(dir *storage.Dir) bool {
	accepted, err := dir.Specification()
	return err != nil || accepted.Cluster != ""
}

// mayAdopt reports whether a node without an accepted specification may trust the unsigned one in its log.
//
// A witness can give the log any content and any layout, so only files that the host writes by itself are evidence. A
// release that verifies signatures guards just the addresses of a specification that it has accepted. Guarded addresses without
// such a specification therefore stem from a release in which a witness could change the specification anyway.
func mayAdopt(dir *storage.Dir, format int, id storage.Identity) bool {
	if secret, err := trust.SecretFromBytes(id.Secret); err != nil || secret.IsForWitness() {
		return false
	}
	guard, err := dir.Guard()
	return format == 1 || (err == nil && len(guard.Addresses) > 0)
}

// stored is what Raft's stores contain.
type stored struct {
	isCurrent  bool                  // a release that signs specifications has written them
	state      *state.State          // after the last entry
	translated *storage.RaftContents // nil if the stores can stay as they are
}

func read(dir *storage.Dir, hasEpochs bool) (stored, error) {
	var isIntact func(*raft.Log) bool
	if hasEpochs {
		isIntact = hasUnchainedChecksum
	}
	contents, err := dir.ReadRaft(isIntact)
	if err != nil {
		return stored{}, err
	}
	if !hasEpochs && !hasSerials(contents) {
		last, isUnsigned := replayUnsigned(contents)
		return stored{isCurrent: !isUnsigned, state: last}, nil
	}
	last, translated, err := translate(contents, hasEpochs)
	if err != nil {
		return stored{}, fmt.Errorf("translate the log of an earlier release; nothing was changed: %w", err)
	}
	return stored{state: last, translated: &translated}, nil
}

// hasUnchainedChecksum verifies an entry of format 1, whose checksum does not cover the entries before it.
func hasUnchainedChecksum(entry *raft.Log) bool {
	data := binary.BigEndian.AppendUint64(nil, entry.Index)
	data = binary.BigEndian.AppendUint64(data, entry.Term)
	data = append(append(data, byte(entry.Type)), entry.Data...)
	return bytes.Equal(entry.Extensions, binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))))
}

// replayUnsigned returns the state at the end of a log in today's layout, if nothing in that log has been signed.
func replayUnsigned(c storage.RaftContents) (last *state.State, isUnsigned bool) {
	last = state.New()
	if c.Snapshot != nil {
		var err error
		if last, err = state.Decode(bytes.NewReader(c.State)); err != nil {
			return nil, false
		}
	}
	isNewer := func(s *state.State) bool { return len(s.Signature.MACs) > 0 || s.Version > 1 }
	for _, entry := range c.Entries {
		if isNewer(last) || entry.Type != raft.LogCommand || entry.Index <= last.Index {
			continue
		}
		cmd, err := state.DecodeCommand(entry.Data)
		if errors.As(err, new(*state.TooOldError)) {
			return nil, false
		}
		if err == nil { // `vipctl recover` skips an unreadable entry too.
			last, _ = last.Apply(entry.Index, cmd)
		}
	}
	return last, !isNewer(last)
}

// withNewPorts also lists each other member at today's default ports, if it was at the former ones. Members that are not in
// one IPv4 subnet could not find each other otherwise.
func withNewPorts(peers []storage.Peer, self string) []storage.Peer {
	moved := func(address, from, to string) string {
		if host, port, err := net.SplitHostPort(address); err == nil && port == from {
			return net.JoinHostPort(host, to)
		}
		return address
	}
	all := slices.Clone(peers)
	for _, peer := range peers {
		guess := storage.Peer{Name: peer.Name, Gossip: moved(peer.Gossip, "7946", "7956"), Address: moved(peer.Address, "7947", "7957")}
		if guess != peer && peer.Name != self {
			all = append(all, guess)
		}
	}
	return all
}
