package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"vipd/cluster/state"
)

// Bootstrap makes this node the only voter: of a new cluster if its log is empty, else of one that lost its majority. It
// appends an entry with a new term to the log, and then these commands. All entries before them count as committed from
// then on. No Raft may be running on the stores.
//
// hashicorp/raft's RecoverCluster writes the configuration to a snapshot instead. The lease would not see it there,
// because it depends on the log's newest configuration.
func Bootstrap(o Options, commands ...state.Command) error {
	end, err := ReadLastPosition(o)
	if err != nil {
		return err
	}
	only := raft.Configuration{Servers: []raft.Server{{
		ID: raft.ServerID(o.Name), Address: raft.ServerAddress(o.Address), Suffrage: raft.Voter,
	}}}
	term := max(end.CurrentTerm, end.Term) + 1
	logs := []*raft.Log{{Index: end.Index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(only)}}
	for _, cmd := range commands {
		data, err := cmd.Encode()
		if err != nil {
			return fmt.Errorf("encode %s: %w", cmd.Name(), err)
		}
		logs = append(logs, &raft.Log{Index: end.Index + 1 + uint64(len(logs)), Term: term, Type: raft.LogCommand, Data: data})
	}
	if err := o.Stable.SetUint64(keyTerm, term); err != nil {
		return fmt.Errorf("write raft's term: %w", err)
	}
	if err := o.Logs.StoreLogs(logs); err != nil {
		return fmt.Errorf("write the new configuration: %w", err)
	}
	return nil
}
