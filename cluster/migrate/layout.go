package migrate

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"time"

	"vipd/cluster/core/state"
)

// The types in this file decode the log entries and snapshots of both 8ae3155 and dd323a0d. Each embeds today's type if there
// is one, and adds the fields that had another name or meaning.

type oldSnapshot struct {
	state.State
	Nodes       map[string]oldNode       `json:"nodes"`
	Assignments map[string]oldAssignment `json:"assignments"`
	History     []oldEvent               `json:"history"`
	LastSerial  *uint64                  `json:"last_serial"`

	// Only in 8ae3155.
	LastEpoch       uint64                    `json:"last_epoch"`
	PendingReleases map[uint64]pendingRelease `json:"pending_releases"`
}

type oldNode struct {
	state.Node
	Instance string `json:"instance"`
	Run      string `json:"run"` // only in dd323a0d

	// Only in 8ae3155, in which Node.Incarnation stays set when the daemon has ended.
	Epoch uint64 `json:"epoch"`
	Start string `json:"start"`
}

func (n oldNode) current() state.Node {
	n.DataDirID = n.Instance
	n.Incarnation = n.Run
	if n.Epoch != 0 {
		n.Incarnation = n.Start
	}
	return n.Node
}

type oldAssignment struct {
	state.Assignment
	Serial uint64    `json:"serial"`
	Reason oldReason `json:"reason"`
}

func (a oldAssignment) current() *state.Assignment {
	a.Generation = a.Serial
	a.Assignment.Reason = state.Reason(a.Reason)
	return &a.Assignment
}

type oldEvent struct {
	state.Event
	Serial uint64    `json:"serial"`
	Why    oldReason `json:"why"`
}

var renamedKinds = map[state.Kind]state.Kind{
	"founded": state.EventCreated, "leads": state.EventElected, "rescued": state.EventRecovery, "done": state.EventCommand,
}

func (e oldEvent) current() *state.Event {
	e.Kind = cmp.Or(renamedKinds[e.Kind], e.Kind)
	e.Generation = e.Serial
	e.Event.Why = state.Reason(e.Why)
	return &e.Event
}

// oldReason is an object in dd323a0d, and plain text in 8ae3155.
type oldReason state.Reason

var renamedCauses = map[state.Cause]state.Cause{
	"silent": state.NodeFailed, "unable": state.NodeUnhealthy, "late": state.DaemonStalled, "cut_off": state.NodePartitioned,
	"no_majority": state.QuorumLost, "back": state.NodeReturned,
}

func (r *oldReason) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		err := json.Unmarshal(data, &r.Detail)
		if r.Detail == "new group" {
			*r = oldReason{Cause: state.NewGroup}
		}
		return err
	}
	var old struct {
		state.Reason
		Than   int  `json:"than"`
		Nobody bool `json:"nobody"`
	}
	err := json.Unmarshal(data, &old)
	*r = oldReason(old.Reason)
	r.Cause = cmp.Or(renamedCauses[r.Cause], r.Cause)
	r.OldPriority = old.Than
	r.NoCandidate = old.Nobody
	return err
}

// pendingRelease has addresses that no node may take yet. One without a node waits for a conflict probe.
type pendingRelease struct {
	Node      string       `json:"node"`
	Addresses []netip.Addr `json:"addresses"`
}

type oldCommand struct {
	state.Command
	Init *struct {
		state.Init
		Node oldNode `json:"node"`
	} `json:"init"`
	Join *struct {
		Node oldNode `json:"node"`
	} `json:"join"`
	Leave *struct {
		Node     string `json:"node"`
		Instance string `json:"instance"`
	} `json:"leave"`
	Assign *struct {
		Moves []oldMove `json:"moves"`
	} `json:"assign"`
	ExtendLease *struct {
		nodeEpoch
		Lease time.Duration `json:"lease"`
	} `json:"extend_lease"`
	Restore *struct {
		state.Restore
		LastSerial uint64 `json:"last_serial"`
		LastEpoch  uint64 `json:"last_epoch"`
	} `json:"restore"`
	RecordEvents *oldRecordEvents `json:"record_events"`

	// Only in dd323a0d.
	Started *oldStarted `json:"started"`
	Ended   *oldEnded   `json:"ended"`
	Explain *struct {
		Why oldReason `json:"why"`
	} `json:"explain"`
	SetLines *state.SetSuccessors `json:"set_lines"`

	// Only in 8ae3155.
	Register *register `json:"register"`
	Retire   *retire   `json:"retire"`
	Expire   *expire   `json:"expire"`
	Released *struct {
		nodeEpoch
		Serials []uint64 `json:"serials"`
	} `json:"released"`
	SetIncarnation *incarnation `json:"set_incarnation"`
}

type oldMove struct {
	state.Move
	Reason oldReason `json:"reason"`

	// Only in 8ae3155.
	Epoch  uint64 `json:"epoch"`
	Outage bool   `json:"outage"`
}

type oldRecordEvents struct {
	state.RecordEvents
	Active []oldActive `json:"active"`
}

type oldActive struct {
	state.GroupActive
	Serial uint64    `json:"serial"`
	Why    oldReason `json:"why"`
}

type nodeRun struct {
	Node string `json:"node"`
	Run  string `json:"run"`
}

type oldStarted struct {
	nodeRun
	Instance string    `json:"instance"`
	Former   string    `json:"former"`
	Why      oldReason `json:"why"`
}

type oldEnded struct {
	Runs   []nodeRun `json:"runs"`
	Silent bool      `json:"silent"`
}

type nodeEpoch struct {
	Node  string `json:"node"`
	Epoch uint64 `json:"epoch"`
}

type register struct {
	Node     string `json:"node"`
	Instance string `json:"instance"`
	Start    string `json:"start"`
}

type retire struct {
	nodeEpoch
	Moves []oldMove `json:"moves"`
}

type expire struct {
	Dead  []nodeEpoch   `json:"dead"`
	By    []incarnation `json:"by"`
	Moves []oldMove     `json:"moves"`
}

type incarnation struct {
	Node  string `json:"node"`
	ID    string `json:"id"`
	After string `json:"after"`
}
