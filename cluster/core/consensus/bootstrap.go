package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// Bootstrap makes this node the only voter: of a new cluster if the log is empty, and otherwise of a cluster that has
// lost its quorum. It appends a configuration and the commands in a new term, which commits all earlier entries.
// Raft must not be running on the stores.
//
// raft.RecoverCluster would write the configuration to a snapshot instead, but leases depend on the newest
// configuration in the log.
func Bootstrap(o Options, commands ...state.Command) error {
	last, err := ReadLastPosition(o)
	if err != nil {
		return err
	}
	term := max(last.CurrentTerm, last.Term) + 1
	self := raft.Server{ID: raft.ServerID(o.Name), Address: raft.ServerAddress(o.Address), Suffrage: raft.Voter}
	entries := []*raft.Log{{
		Index: last.Index + 1,
		Term:  term,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}}),
	}}
	for _, cmd := range commands {
		data, err := cmd.Encode()
		if err != nil {
			return fmt.Errorf("encode %s: %w", cmd.Name(), err)
		}
		index := last.Index + 1 + uint64(len(entries))
		entries = append(entries, &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data})
	}
	if err := o.Stable.SetUint64(keyTerm, term); err != nil {
		return fmt.Errorf("write raft's term: %w", err)
	}
	if err := o.Logs.StoreLogs(entries); err != nil {
		return fmt.Errorf("write the new configuration: %w", err)
	}
	return nil
}

// InstallState replaces the log by a snapshot of s at position, in preparation for Bootstrap. position must be at
// least as new as the log. Raft must not be running on the stores.
//
// The snapshot is durable before the entries that it covers are deleted, so the call can be repeated after a crash.
func InstallState(o Options, s *state.State, position LogPosition) error {
	own, err := ReadLastPosition(o)
	if err != nil {
		return err
	}
	if err := o.Stable.SetUint64(keyTerm, max(own.CurrentTerm, position.CurrentTerm, position.Term)); err != nil {
		return fmt.Errorf("write raft's term: %w", err)
	}
	// Entries beyond position are from an older term, so they were never committed.
	if err := truncateLog(o.Logs, position.Index+1); err != nil {
		return err
	}
	sink, err := o.Snapshots.Create(
		raft.SnapshotVersionMax, position.Index, position.Term, configurationOf(s), s.Voters.Index, nil)
	if err != nil {
		return fmt.Errorf("create a snapshot: %w", err)
	}
	if err := (snapshot{s}).Persist(sink); err != nil {
		return err
	}
	return truncateLog(o.Logs, 1)
}

// configurationOf returns a configuration with the voters of a state.
func configurationOf(s *state.State) raft.Configuration {
	var c raft.Configuration
	for _, name := range s.Voters.Names {
		if node := s.Nodes[name]; node != nil {
			c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(node.Address)})
		}
	}
	return c
}

// truncateLog deletes all entries from an index on.
func truncateLog(logs raft.LogStore, from uint64) error {
	first, last, err := logRange(logs)
	if err != nil || last < from {
		return err
	}
	if err := logs.DeleteRange(max(first, from), last); err != nil {
		return fmt.Errorf("truncate the raft log: %w", err)
	}
	return nil
}
