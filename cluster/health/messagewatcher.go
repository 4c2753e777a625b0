package health

import (
	"maps"
	"slices"
	"sync"
	"time"

	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
)

// A node reports another one as unheard after MissedRenewals renewals in a row, and after minSilence at least: with a short
// lease a busy host would be reported at once.
const (
	MissedRenewals = 3
	minSilence     = 250 * time.Millisecond
)

// UnreachableAfter returns how long a peer may send nothing before it is reported as unreachable.
func UnreachableAfter(view *state.State) time.Duration { return silenceLimit(view) }

// silenceLimit returns how long a node may be silent before it is reported as unheard.
func silenceLimit(view *state.State) time.Duration {
	return max(MissedRenewals*view.Profile.Renew, minSilence)
}

// MessageWatcher finds out whose datagrams reach this node. Every member expects datagrams from the voters, which answer its
// questions. A voter expects them from all members, which ask. Dead members are ignored.
type MessageWatcher struct {
	Base

	mu            sync.Mutex
	lastMessage   map[string]promise.Instant // by sender
	expectedSince map[string]promise.Instant // by each node that datagrams are expected from
	checkedAt     promise.Instant
	unheard       []string // sorted
}

// NewMessageWatcher returns a MessageWatcher that expects nothing yet.
func NewMessageWatcher(b Base) *MessageWatcher {
	return &MessageWatcher{Base: b, lastMessage: map[string]promise.Instant{}, expectedSince: map[string]promise.Instant{}}
}

// Receive notes who sent these messages. silentFor says for how long a member should have asked this voter, and did not: idle ones ask
// rarely.
func (r *MessageWatcher) Receive(messages []promise.Message, silentFor func(member string) time.Duration) {
	if r.note(r.Raft.View(), r.Clock.Now(), messages, silentFor) {
		r.Reports.Outdated.Notify()
	}
}

// AddTo adds the result to a report.
func (r *MessageWatcher) AddTo(report *Report) { report.UDPUnreachable = r.Unheard() }

// note notes who sent these messages. It reports whether the result of Unheard has changed.
func (r *MessageWatcher) note(view *state.State, now promise.Instant, messages []promise.Message, silentFor func(string) time.Duration) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range messages {
		r.lastMessage[r.sender(view, m)] = now
	}
	limit := silenceLimit(view)
	gap := now.Sub(r.checkedAt)
	if gap < limit/(2*MissedRenewals) { // often enough, however short the renewals' interval
		return false
	}
	r.checkedAt = now
	if gap > max(limit, 2*loop.Tick) { // this node itself was held up: else it would have received reports at least
		clear(r.expectedSince)
	}
	votes := view.Votes(r.Self.Node)
	expects := func(name string) bool { return isLiveOther(view, r.Self.Node, name) && (votes || view.Votes(name)) }
	maps.DeleteFunc(r.expectedSince, func(name string, _ promise.Instant) bool { return !expects(name) })
	var unheard []string
	senders := slices.Values(view.Voters.Names)
	if votes {
		senders = maps.Keys(view.Nodes)
	}
	for name := range senders {
		if !expects(name) {
			continue
		}
		if _, known := r.expectedSince[name]; !known {
			r.expectedSince[name] = now
		}
		if now.Sub(max(r.expectedSince[name], r.lastMessage[name])) > limit && silentFor(name) > limit {
			unheard = append(unheard, name)
		}
	}
	slices.Sort(unheard)
	changed = !slices.Equal(unheard, r.unheard)
	r.unheard = unheard
	return changed
}

// liveOthers returns the live nodes except self, sorted.
func liveOthers(view *state.State, self string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(view.Nodes)), func(name string) bool { return !isLiveOther(view, self, name) })
}

// isLiveOther reports whether a node lives and is not self. It leaves out nodes with a restart-hold, which may be starting just now.
func isLiveOther(view *state.State, self, name string) bool {
	n := view.Nodes[name]
	return name != self && n.Live() && n.ExtendedLease == 0
}

// Unheard returns the live nodes whose datagrams do not reach this one, sorted.
func (r *MessageWatcher) Unheard() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unheard
}

// sender returns which member sent a message; "" if the message does not prove that. A copy of a member's data, at an address
// that the cluster has not admitted, also reports and answers under the member's name, but it asks for nothing.
func (r *MessageWatcher) sender(view *state.State, m promise.Message) string {
	switch m := m.(type) {
	case promise.RenewMessage:
		return m.Node
	case promise.RenewResponse:
		if !slices.Contains(view.Voters.Names, r.Self.Node) { // which nobody asks
			return m.Voter
		}
	case promise.ReportMessage:
		if n := view.Nodes[m.Node]; n != nil && n.Incarnation == m.Incarnation {
			return m.Node
		}
	}
	return ""
}
