// Package progress tells every member how far this node has come, and remembers what the others have said.
//
// Safety depends on two of these facts. A voter that restarts with a shorter log than its peers remember has a disk that
// was rolled back, and must not vote. A new virtual IP must not be served before the fences of all members guard it.
// They travel in a message of their own, so that the core never reads a health report.
package progress

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/uptime"
)

// maxBody limits what is decoded. A real message has a few hundred bytes.
const maxBody = 2 << 10

// Progress is what one process says about itself.
type Progress struct {
	// Disk is the end of the node's log.
	Disk Disk `json:"disk"`
	// Guarded is the index of the specification whose addresses the node's fence guards.
	Guarded uint64 `json:"guarded"`
	// CommandVersion is the newest version of commands that the node can apply.
	CommandVersion int `json:"command_version"`
	// Secret is the state of the node's keyring. It is zero unless the secret is being rotated.
	Secret trust.KeyringReport `json:"secret,omitzero"`
}

// Options configure a [Tracker].
type Options struct {
	Self    state.Identity
	Clock   platform.Clock
	Replica consensus.Replica
	// Broadcast sends a datagram to all other members. The datagram may get lost.
	Broadcast func(wire.Message)
	// Own returns this node's Guarded and Secret. The Tracker adds the rest.
	Own func() Progress
}

// Tracker sends this node's progress to all members on every tick, and stores theirs. It is safe for concurrent use.
type Tracker struct {
	// Changed is notified when a member has restarted, or has advanced in anything but its log.
	Changed loop.Topic

	options Options
	wake    chan struct{}

	// mu is also taken by the goroutine that receives lease renewals, so nothing slow may run under it.
	mu      sync.Mutex
	newest  map[string]received      // by node
	former  map[string]received      // by node: the last message of its previous process
	logEnds map[string]logEndHistory // by node
}

type received struct {
	Progress
	incarnation string
	seq         uint64
	at          uptime.Instant
}

// NewTracker returns a Tracker that sends nothing before Run.
func NewTracker(o Options) *Tracker {
	return &Tracker{
		options: o,
		wake:    make(chan struct{}, 1),
		newest:  map[string]received{},
		former:  map[string]received{},
		logEnds: map[string]logEndHistory{},
	}
}

// Run sends this node's progress until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	var seq uint64
	loop.Run(ctx, t.wake, func() time.Duration {
		seq++
		t.send(seq)
		return loop.UntilTick()
	})
	return nil
}

// SendNow makes Run send without waiting for the next tick, because other members may be waiting for a change.
func (t *Tracker) SendNow() { loop.Wake(t.wake) }

func (t *Tracker) send(seq uint64) {
	self := t.options.Self
	own := t.options.Own()
	own.Disk = Disk{DataDirID: self.DataDirID, End: t.options.Replica.LastPersisted()}
	own.CommandVersion = state.CommandVersion
	body, _ := json.Marshal(own) // strings and numbers always encode
	message := wire.Progress{Node: self.Node, Incarnation: self.Incarnation, Seq: seq, Body: body}
	t.Receive(message)
	t.options.Broadcast(message)
}

// Receive stores a member's message, unless a newer one is known.
func (t *Tracker) Receive(m wire.Progress) {
	next := received{incarnation: m.Incarnation, seq: m.Seq, at: t.options.Clock.Now()}
	if len(m.Body) > maxBody || json.Unmarshal(m.Body, &next.Progress) != nil {
		return
	}
	if t.store(m.Node, next) {
		t.Changed.Notify()
	}
}

// store reports whether Changed has to be notified.
func (t *Tracker) store(node string, next received) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logEnds[node] = t.logEnds[node].add(next.incarnation, next.Disk)
	if former := t.former[node]; former.incarnation == next.incarnation {
		// Either the message was delayed, or two processes run under one name.
		former.at = next.at
		t.former[node] = former
		return false
	}
	previous := t.newest[node]
	restarted := previous.incarnation != next.incarnation
	if !restarted && next.seq <= previous.seq {
		return false
	}
	if restarted {
		t.former[node] = previous
	}
	t.newest[node] = next
	previous.Disk = next.Disk
	return restarted || previous.Progress != next.Progress
}

// Of returns the newest progress of a node, however old it is. It is zero if the node has sent none.
func (t *Tracker) Of(node string) Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest[node].Progress
}

// DiskBefore returns the most that a node's disk held before the given process started.
func (t *Tracker) DiskBefore(node, incarnation string) Disk {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.logEnds[node].before(incarnation)
}

// GuardedByAll reports whether the fences of all other live members guard the addresses of the specification that was
// committed at index spec.
func (t *Tracker) GuardedByAll(view *state.State, spec uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range view.Running() {
		if name != t.options.Self.Node && t.newest[name].Guarded < spec {
			return false
		}
	}
	return true
}

// OtherProcessSeen reports whether a process other than incarnation has sent a message as node within d, from the given
// data directory.
func (t *Tracker) OtherProcessSeen(node, dataDirID, incarnation string, d time.Duration) bool {
	now := t.options.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc([]received{t.newest[node], t.former[node]}, func(last received) bool {
		isRecent := last.at != 0 && now.Sub(last.at) < d
		return isRecent && last.Disk.DataDirID == dataDirID && last.incarnation != incarnation
	})
}
