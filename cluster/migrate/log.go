package migrate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
	"vipd/storage"
)

// hasSerials reports whether stores of format 2 are those of dd323a0d.
func hasSerials(c storage.RaftContents) bool {
	if c.Snapshot != nil {
		var s oldSnapshot
		return json.Unmarshal(c.State, &s) == nil && s.LastSerial != nil
	}
	i := slices.IndexFunc(c.Entries, func(entry *raft.Log) bool { return entry.Type == raft.LogCommand })
	var first oldCommand
	return i >= 0 && json.Unmarshal(c.Entries[i].Data, &first) == nil && first.Init != nil && first.Init.Node.Instance != ""
}

// translate returns the state at the end of a log of 8ae3155 or dd323a0d, and stores in today's layout that lead to it.
//
// No node knows which of its last entries are committed, so Raft has to decide that as it would have without the upgrade. The
// log therefore keeps its indexes and configurations, and its other entries become empty. One more entry imports the state.
// All terms are doubled, and that entry gets the odd term after the last one. The newest log thus still wins an election, and
// the leader's import replaces that of every node whose log ended elsewhere.
func translate(old storage.RaftContents, hasEpochs bool) (*state.State, storage.RaftContents, error) {
	next := storage.RaftContents{Term: 2*old.Term + 2, MaxLease: old.MaxLease}
	replay := newReplay(hasEpochs)
	var last raft.Log
	if old.Snapshot != nil {
		if err := replay.restore(old.State); err != nil {
			return nil, next, fmt.Errorf("snapshot %s: %w", old.Snapshot.ID, err)
		}
		meta := *old.Snapshot
		meta.Term *= 2
		empty := state.New().WithVoters(replay.Voters.Index, replay.Voters.Names)
		next.Snapshot = &meta
		next.State = encode(empty)
		last = raft.Log{Index: meta.Index, Term: meta.Term}
	}
	for _, entry := range old.Entries {
		kept := raft.Log{Index: entry.Index, Term: 2 * entry.Term, Type: raft.LogNoop}
		if entry.Type == raft.LogConfiguration {
			kept.Type, kept.Data = entry.Type, entry.Data
		}
		next.Entries = append(next.Entries, &kept)
		if entry.Index > last.Index {
			if err := replay.applyEntry(entry); err != nil {
				return nil, next, fmt.Errorf("entry %d: %w", entry.Index, err)
			}
			last = kept
		}
	}
	final := replay.result(last.Index)
	if final.Cluster == "" {
		return final, storage.RaftContents{}, nil // The node was about to join, and can start again.
	}
	data, err := state.Command{Import: &state.Import{Snapshot: encode(final)}}.Encode()
	if err != nil {
		return nil, next, err
	}
	if n := len(next.Entries); n > 0 && next.Entries[n-1].Index < last.Index {
		next.Entries = nil // A snapshot from the leader has overtaken the log.
	}
	next.Entries = append(next.Entries, &raft.Log{Index: last.Index + 1, Term: last.Term + 1, Type: raft.LogCommand, Data: data})
	return final, next, nil
}

func encode(s *state.State) []byte {
	var text bytes.Buffer
	if err := s.Encode(&text); err != nil {
		panic(err) // Every value in the state was decoded from JSON, and writing to a buffer does not fail.
	}
	return text.Bytes()
}
