package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// ReplayStores returns the state after all readable entries in the stores, committed or not, and the indexes of the
// unreadable entries that it skipped. Raft must not be running on the stores.
func ReplayStores(o Options) (s *state.State, skipped []uint64, err error) {
	snapshots, err := o.Snapshots.List()
	if err != nil {
		return nil, nil, fmt.Errorf("list snapshots: %w", err)
	}
	s = state.New()
	if len(snapshots) > 0 {
		_, content, err := o.Snapshots.Open(snapshots[0].ID)
		if err != nil {
			return nil, nil, fmt.Errorf("open snapshot: %w", err)
		}
		if s, err = decodeSnapshot(content); err != nil {
			return nil, nil, err
		}
	}
	last, err := ReadLastPosition(o)
	if err != nil {
		return nil, nil, err
	}
	return replay(s, o.Logs, last.Index, true)
}

// replay applies the log's entries up to an index on top of base. An unreadable entry is an error unless
// skipUnreadable is set.
func replay(
	base *state.State, logs raft.LogStore, upTo uint64, skipUnreadable bool,
) (s *state.State, skipped []uint64, err error) {
	first, last, err := logRange(logs)
	if err != nil {
		return nil, nil, err
	}
	s = base
	for index := max(base.Index+1, first); index <= min(upTo, last); index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return nil, nil, fmt.Errorf("read raft log entry %d: %w", index, err)
		}
		switch entry.Type {
		case raft.LogConfiguration:
			s = s.WithVoters(index, voterNames(raft.DecodeConfiguration(entry.Data)))
		case raft.LogCommand:
			cmd, err := decodeEntry(&entry)
			switch {
			case err == nil:
				s, _ = s.Apply(index, cmd)
			case skipUnreadable:
				skipped = append(skipped, index)
			default:
				return nil, nil, err
			}
		}
	}
	return s, skipped, nil
}

// logRange returns the indexes of the first and last entries. Both are zero if the log is empty.
func logRange(logs raft.LogStore) (first, last uint64, err error) {
	if first, err = logs.FirstIndex(); err != nil {
		return 0, 0, fmt.Errorf("read the first index of the raft log: %w", err)
	}
	if last, err = logs.LastIndex(); err != nil {
		return 0, 0, fmt.Errorf("read the last index of the raft log: %w", err)
	}
	return first, last, nil
}
