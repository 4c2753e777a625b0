package world

import (
	"context"
	"fmt"
	"strings"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
)

// SameState waits until all hosts have the same log index and identical states, and until no host has an uncommitted Raft
// configuration. The scenario fails if that does not happen.
func (w *World) SameState() {
	w.Within(settleTimeout, "all hosts have the newest state", func() bool {
		first, text := w.hosts[0].state()
		for _, h := range w.hosts[1:] {
			index, other := h.state()
			if index != first || index == 0 {
				return false
			}
			if other != text {
				w.Fail("%s and %s have different states of index %d:\n%s\n%s", w.hosts[0].Name, h.Name, index, text, other)
			}
		}
		return true
	})
	// A voter with an uncommitted configuration grants no leases, which goes unnoticed while the others form a quorum.
	for _, h := range w.hosts {
		w.Within(settleTimeout, h.Name+" has no uncommitted configuration", func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			status := h.memberStatus()
			return status.view != nil && status.newestConfig == status.view.Voters.Index
		})
	}
}

// state returns a host's log index, and its groups and history as text. The index is 0 if it changed during the call.
func (h *Host) state() (index uint64, text string) {
	node := h.Node()
	if node == nil {
		return 0, ""
	}
	ctx, end := context.WithTimeout(context.Background(), time.Second)
	defer end()
	before, _ := api.Call(ctx, node, api.StatusRequest{})
	var b strings.Builder
	for _, g := range before.Groups {
		fmt.Fprintln(&b, g.Name, g.Assigned, g.Generation, g.Reason)
	}
	_, _ = api.Call(ctx, node, api.EventsRequest{Each: func(e *state.Event, _ bool) error {
		fmt.Fprintln(&b, *e)
		return nil
	}})
	if after, _ := api.Call(ctx, node, api.StatusRequest{}); before.Index != after.Index {
		return 0, ""
	}
	return before.Index, b.String()
}
