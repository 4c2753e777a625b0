package cluster

import (
	"context"
	"errors"
	"syscall"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
)

// noteFullDisk reports whether err means that the disk is too full to start the member, and records that for the
// status. The caller holds mu.
func (n *Node) noteFullDisk(err error) bool {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		n.blocked.Store(nil)
		return false
	}
	w := &api.Waiting{For: "room on the disk: " + err.Error(), Since: time.Now()}
	if before := n.blocked.Load(); before != nil {
		w.Since = before.Since
	} else {
		n.options.Logger.Error("waiting for room on the disk; the node continues as soon as there is some", "error", err)
	}
	n.blocked.Store(w)
	return true
}

// retryBlocked polls until a blocked member can start, because no event reports that a disk has free space again. It
// runs until ctx ends.
func (n *Node) retryBlocked(ctx context.Context) {
	for loop.Sleep(ctx, loop.UntilTick()) {
		if n.blocked.Load() == nil {
			continue
		}
		n.mu.Lock()
		err := n.resumeMember()
		n.mu.Unlock()
		if err != nil {
			n.fail(err)
		}
	}
}
