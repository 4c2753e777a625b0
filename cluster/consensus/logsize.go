package consensus

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Limits of the log. Raft counts entries, but some are large: for example, a specification of a thousand groups is one
// entry.
//
// Two snapshots are kept. Unless entries are large, the log also contains all entries after the older one, so that a
// damaged snapshot causes no loss.
const (
	snapshotInterval = 1024                 // entries between snapshots
	keptEntries      = 4 * snapshotInterval // entries to keep before a snapshot
	maxLogBytes      = 16 << 20             // size of new entries that triggers a snapshot
	keptLargeEntries = 16                   // entries to keep before that snapshot
)

// limitLog makes a snapshot when the log has become large, and then keeps fewer entries before it, until the node closes.
func (n *Node) limitLog() {
	for {
		select {
		case <-n.transport.closing.Done():
			return
		case <-n.log.large:
			if err := n.shrink(); err != nil && n.transport.closing.Err() == nil {
				n.options.Logger.Warn("cannot reduce the size of Raft's log", "error", err)
			}
		}
	}
}

func (n *Node) shrink() error {
	if err := n.keepBehind(keptLargeEntries); err != nil {
		return err
	}
	err := n.raft().Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		err = nil
	}
	return errors.Join(err, n.keepBehind(keptEntries))
}

func (n *Node) keepBehind(entries uint64) error {
	return n.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = entries })
}
