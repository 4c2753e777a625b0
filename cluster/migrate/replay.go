package migrate

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/core/state"
)

// replay applies the commands of 8ae3155 or dd323a0d exactly as those releases did. Nodes begin at different snapshots, and
// must still arrive at the same bytes. Today's state machine does the work wherever it has the same effect.
//
// A replay owns its maps and what they point to, and changes them in place.
type replay struct {
	state.State
	epochs *epochs // nil unless the log is that of 8ae3155

	// The command that is being applied.
	index  uint64
	at     time.Time
	by     string
	events []*state.Event
	faults map[string]bool // the groups that their holders lose through a fault
}

func newReplay(hasEpochs bool) *replay {
	r := &replay{State: *state.New()}
	// The history records the first profile only if it differs from the release's default.
	r.Profile = state.Profile{Name: "lan", Renew: 100 * time.Millisecond, Lease: 260 * time.Millisecond, Margin: 10 * time.Millisecond}
	if hasEpochs {
		r.Profile.Lease = 280 * time.Millisecond
		r.epochs = newEpochs()
	}
	return r
}

// restore continues from a snapshot.
func (r *replay) restore(data []byte) error {
	old := oldSnapshot{State: r.State, LastSerial: new(uint64)}
	if err := json.Unmarshal(data, &old); err != nil {
		return err
	}
	r.State = old.State
	r.Cataloged = nil
	r.LastGeneration = *old.LastSerial
	for name, n := range old.Nodes {
		r.Nodes[name] = new(n.current())
	}
	for group, a := range old.Assignments {
		r.Assignments[group] = a.current()
	}
	for _, e := range old.History {
		r.History = append(r.History, e.current())
	}
	if r.epochs != nil {
		r.epochs.restore(old)
	}
	return nil
}

// result returns the state after the entry with the given index.
func (r *replay) result(index uint64) *state.State {
	s := r.State
	s.Index = index
	s.Trust.Tokens = nil // Their keys have another format.
	s.MaxLease = s.Profile.Lease
	s.ProfileIndex = 0
	s.SignedAt = 0
	for _, n := range s.Nodes {
		n.ExtendedAt = 0
	}
	for _, a := range s.Assignments {
		a.Losses = nil
	}
	for _, check := range s.Checks {
		addDefaults(check)
	}
	return &s
}

func (r *replay) applyEntry(entry *raft.Log) error {
	switch entry.Type {
	case raft.LogConfiguration:
		var voters []string
		for _, server := range raft.DecodeConfiguration(entry.Data).Servers {
			if server.Suffrage == raft.Voter {
				voters = append(voters, string(server.ID))
			}
		}
		r.State = *r.WithVoters(entry.Index, voters)
	case raft.LogCommand:
		var cmd oldCommand
		if err := json.Unmarshal(entry.Data, &cmd); err != nil {
			return err
		}
		r.index, r.at, r.by = entry.Index, cmd.At, cmd.By
		r.events, r.faults = nil, map[string]bool{}
		before := r.holders()
		r.apply(cmd)
		r.finishHistory(before)
	}
	return nil
}

// apply applies a command. One that its release rejected changes nothing.
func (r *replay) apply(cmd oldCommand) {
	switch {
	case cmd.Init != nil:
		cmd.Init.Init.Node = cmd.Init.Node.current()
		r.delegate(state.Command{Init: &cmd.Init.Init})
	case cmd.Join != nil:
		r.delegate(state.Command{Join: &state.Join{Node: cmd.Join.Node.current()}})
	case cmd.Leave != nil:
		r.delegate(state.Command{Leave: &state.Leave{Node: cmd.Leave.Node, DataDirID: cmd.Leave.Instance}})
	case cmd.RecordEvents != nil:
		r.recordEvents(*cmd.RecordEvents)
	case cmd.SetToken != nil && cmd.SetToken.Create != nil && r.hasTooManyTokens():
	case r.epochs != nil:
		r.applyWithEpochs(cmd)
	default:
		r.applyWithRuns(cmd)
	}
}

func (r *replay) hasTooManyTokens() bool {
	isForgotten := func(t state.Token) bool { return r.at.Sub(t.Expires) > 24*time.Hour }
	return len(slices.DeleteFunc(slices.Clone(r.Trust.Tokens), isForgotten)) >= 100
}

// delegate applies a command by today's rules, and reports whether they accept it. It takes back what those rules add to the
// old ones, and leaves the history to finishHistory.
func (r *replay) delegate(cmd state.Command) bool {
	cmd.At, cmd.By = r.at, r.by
	before := r.State
	before.History = nil
	next, result := before.Apply(r.index, cmd)
	if result.Err != nil {
		return false
	}
	for _, e := range next.History {
		if e.Kind == state.EventHolder {
			r.faults[e.Group] = e.Fault
			continue
		}
		e.Reason = formerWording(e)
		r.events = append(r.events, e)
	}
	next.History, next.Forgotten = r.History, r.Forgotten
	next.Replaced = nil
	for _, n := range next.Nodes {
		n.RevokeOnRemoval = false
	}
	r.State = *next
	return true
}

// rewordings turn the text of an event back into that which the snapshots have.
var rewordings = []struct {
	kind   state.Kind
	today  *regexp.Regexp
	former string
}{
	{state.EventToken, regexp.MustCompile(`^single-use (token .*) created$`), "$1 made, for one node"},
	{state.EventToken, regexp.MustCompile(`^reusable (token .*) created$`), "$1 made, for any number of nodes"},
	{state.EventToken, regexp.MustCompile(`^(token .*) used$`), "asks to join by $1"},
	{state.EventSecret, regexp.MustCompile(`^rotation started$`), "a rotation begins"},
	{state.EventSecret, regexp.MustCompile(`^rotation aborted.*`), "the rotation is given up, and the secret stays"},
	{state.EventSecret, regexp.MustCompile(`^rotation finished.*`), "no node accepts the former one any more"},
	{state.EventRecovery, regexp.MustCompile(`^quorum`), "the majority of the voters"},
}

func formerWording(e *state.Event) string {
	text := e.Reason
	for _, r := range rewordings {
		if r.kind == e.Kind {
			text = r.today.ReplaceAllString(text, r.former)
		}
	}
	return text
}

// record adds an event of the command.
func (r *replay) record(e state.Event) { r.events = append(r.events, r.stamped(e)) }

func (r *replay) stamped(e state.Event) *state.Event {
	if e.At.IsZero() {
		e.At = r.at
	}
	e.By = state.ParseActor(r.by)
	return &e
}

// recordEvents is like [state.RecordEvents], except that a takeover is an event of its own instead of completing the move.
func (r *replay) recordEvents(cmd oldRecordEvents) {
	isNew := cmd.Seq > r.Recorded[cmd.Node].Seq
	if !r.delegate(state.Command{RecordEvents: &cmd.RecordEvents}) || !isNew {
		return
	}
	var takeovers []*state.Event
	for _, active := range cmd.Active {
		if e, isNews := r.takeover(cmd.Node, active); isNews {
			takeovers = append(takeovers, r.stamped(e))
		}
	}
	r.events = slices.Insert(r.events, len(r.events)-len(cmd.Health)-len(cmd.Commands), takeovers...)
}

// takeover returns the event for a node that has begun to serve a group.
func (r *replay) takeover(node string, active oldActive) (e state.Event, isNews bool) {
	i := lastIndex(r.History, func(e *state.Event) bool { return e.Group == active.Group && e.Generation == active.Serial })
	if i < 0 || r.History[i].Node != node {
		return e, false
	}
	e = state.Event{
		Kind: state.EventActive, At: active.At, Node: node, Group: active.Group, Generation: active.Serial,
		Duration: active.Downtime, Why: state.Reason(active.Why),
	}
	last := r.History[i]
	if last.Kind != state.EventHolder {
		return e, r.epochs == nil && active.Downtime > 0 && active.At.After(last.At)
	}
	e.From = last.From
	j := lastIndex(r.History[:i], func(e *state.Event) bool { return e.Kind == state.EventHolder && e.Group == active.Group })
	if r.epochs == nil && e.From != "" && j >= 0 && r.History[j].Node == "" && r.History[j].From != "" {
		e.Duration = max(e.Duration, active.At.Sub(r.History[j].At))
	}
	return e, true
}

func lastIndex(events []*state.Event, match func(*state.Event) bool) int {
	for i, e := range slices.Backward(events) {
		if match(e) {
			return i
		}
	}
	return -1
}

// holder is the part of an assignment that the history needs from before a command.
type holder struct{ now, last string }

func (r *replay) holders() map[string]holder {
	holders := make(map[string]holder, len(r.Assignments))
	for group, a := range r.Assignments {
		holders[group] = holder{a.Holder, a.Last}
	}
	return holders
}

// finishHistory appends the command's events to the history, changes of the holders last, and discards the oldest ones.
func (r *replay) finishHistory(before map[string]holder) {
	var moved []string
	for group, a := range r.Assignments {
		if a.Holder != before[group].now {
			moved = append(moved, group)
		}
	}
	slices.Sort(moved)
	for _, group := range moved {
		a := r.Assignments[group]
		e := state.Event{
			Kind: state.EventHolder, Group: group, Node: a.Holder, From: before[group].now, Generation: a.Generation,
			Fault: r.faults[group],
		}
		if r.epochs != nil {
			e.Reason = a.Reason.Detail
		} else {
			e.From = cmp.Or(e.From, before[group].last)
			e.Why = a.Reason
		}
		r.record(e)
	}
	if len(r.events) == 0 {
		return
	}
	for i, e := range r.events {
		e.Seq = r.index*100_000 + uint64(i)
	}
	r.History = append(r.History, r.events...)
	if excess := len(r.History) - (1000 + 4*len(r.Groups)); excess > 0 {
		r.Forgotten = r.History[excess-1].Seq
		r.History = r.History[excess:]
	}
}
