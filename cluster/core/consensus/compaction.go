package consensus

import (
	"errors"

	"github.com/hashicorp/raft"
)

// compactLargeLog compacts the log whenever it exceeds its size limit, until Raft stops. Raft itself only counts
// entries.
func (n *Node) compactLargeLog() {
	for {
		select {
		case <-n.transport.ctx.Done():
			return
		case <-n.log.large:
			if err := n.compact(); err != nil && n.transport.ctx.Err() == nil {
				n.options.Logger.Warn("cannot compact the Raft log", "error", err)
			}
		}
	}
}

// compact takes a snapshot and keeps only a few entries behind it.
func (n *Node) compact() error {
	if err := n.setTrailingLogs(keptLargeEntries); err != nil {
		return err
	}
	err := await(n.transport.ctx, n.raft().Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		err = nil
	}
	return errors.Join(err, n.setTrailingLogs(keptEntries))
}

func (n *Node) setTrailingLogs(entries uint64) error {
	c := n.raft().ReloadableConfig()
	c.TrailingLogs = entries
	return n.raft().ReloadConfig(c)
}
