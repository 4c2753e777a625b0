package serving

import (
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/control/health"
	"vipd/cluster/core/state"
)

// Handover says what a group is waiting for on this node.
type Handover string

// The values of Handover. Reports have them too, except for CleaningUp, which no other node waits for.
const (
	NoHandover  Handover = ""
	AwaitingLog Handover = health.AwaitingLog
	Preparing   Handover = health.Preparing
	Checking    Handover = health.CheckingUnit
	Starting    Handover = health.StartingUnit
	Stopping    Handover = health.StoppingUnit
	Releasing   Handover = "release"
	CleaningUp  Handover = "late release"
)

// phase is the state of a group on this node. A group that the node has nothing to do with has no phase.
//
//	owned ──> waiting ──> preparing ──> serving ──> ended ──> releasing ──> released
//	                          │                      ^ │
//	                          └────> aborting ───────┘ └────> cleaningUp ──> hurried
//
// The phases of scripts that a group does not have are skipped. Its unit runs within serving; see unit.go.
type phase uint8

const (
	waiting phase = iota + 1 // for the log to admit the node
	preparing
	serving
	aborting   // the prepare script is being killed
	ended      // the group is not served, and its release script is due
	releasing  // that script runs under the lease
	cleaningUp // it runs late, because the lease is gone
	hurried    // the same, but the node has the group again
	released   // the grant can be given back
)

// handoverInput is what the handovers depend on.
type handoverInput struct {
	view *state.State
	node string
	// owned has the groups that the node may serve as far as the lease and VRRP are concerned.
	owned []state.Holding
	// leaving has the groups that the node should hand over.
	leaving map[string]bool
	// wasInterrupted is set if the lease has ended and begun again since the last step, so another node may have had the groups.
	wasInterrupted bool
	// isGranted reports whether a script of the group could run under the lease.
	isGranted func(*state.Group) bool
	// hasUnit has the groups whose unit has not stopped.
	hasUnit map[string]bool
}

// handoverActions are the effects of a step, in the order in which they must be executed.
type handoverActions struct {
	abort   []string        // groups whose prepare script must be killed
	serve   []state.Holding // everything that the host should serve from now on
	prepare []*state.Group
	release []*state.Group
	hurry   []string       // groups whose late release script is now keeping clients waiting
	cleanUp []*state.Group // groups whose release script must run without the lease
}

// handovers is a pure state machine that orders the steps by which this node takes and releases groups. It never runs
// two scripts of a group at once, and follows each arrival of a group with its release script.
//
// A planned release waits for the unit and the release script. A group that the node no longer owns, for example because the lease
// has expired, stops being served at once.
type handovers struct {
	phases map[string]phase
	// unreleased has the groups whose release script has yet to run, as they were last specified.
	unreleased map[string]*state.Group
	// takings has the ID of the [state.Taking] that each group with manual failback still needs.
	takings    map[string]uint64
	lastTaking uint64
}

// newHandovers continues with the groups that the previous process has not released. The IDs of takings follow lastTaking, which
// must be random.
func newHandovers(unreleased []*state.Group, lastTaking uint64) *handovers {
	h := &handovers{
		phases: map[string]phase{}, unreleased: map[string]*state.Group{}, takings: map[string]uint64{}, lastTaking: lastTaking,
	}
	for _, g := range unreleased {
		h.phases[g.Name] = ended
		h.unreleased[g.Name] = g
	}
	return h
}

// resume marks a group as served by the previous process, so that it is not prepared again.
func (h *handovers) resume(group string) { h.phases[group] = serving }

// exit is how a script has ended.
type exit uint8

const (
	succeeded exit = iota
	failed
	killed // by this node, which has lost the group or its lease
)

// scriptExited records the end of a group's prepare or release script.
func (h *handovers) scriptExited(group string, how exit) {
	switch p := h.phases[group]; {
	case p == preparing && how == succeeded:
		h.phases[group] = serving
	case p == preparing, p == aborting, p == releasing && how == killed:
		h.phases[group] = ended
	case p == releasing, p == cleaningUp, p == hurried:
		h.phases[group] = released // A failed release script must not block the move.
		delete(h.unreleased, group)
	}
}

func (h *handovers) step(in handoverInput) handoverActions {
	var actions handoverActions
	owned := make(map[string]bool, len(in.owned))
	for _, holding := range in.owned {
		owned[holding.Group] = true
	}
	h.followSpecification(in.view)
	for group := range h.phases {
		g := in.view.Groups[group]
		if !owned[group] || (in.wasInterrupted && remembersArrival(g)) {
			h.lose(group, &actions)
		}
		if h.phases[group] == serving && in.leaving[group] && !in.hasUnit[group] {
			h.phases[group] = ended
		}
		if h.phases[group] == ended && !in.hasUnit[group] {
			h.release(in, group, &actions)
		}
		if h.phases[group] == released && !owned[group] {
			delete(h.phases, group)
		}
	}
	for _, holding := range in.owned {
		h.advance(in, holding, &actions)
		if h.phases[holding.Group] == serving {
			actions.serve = append(actions.serve, holding)
		}
	}
	h.followSpecification(in.view)
	maps.DeleteFunc(h.takings, func(group string, _ uint64) bool {
		isUnrecorded := h.phases[group] == serving && in.view.Assignments[group].Use.Node != in.node
		return h.phases[group] != waiting && !isUnrecorded
	})
	return actions
}

// remembersArrival reports whether it matters to a group that it has been away.
func remembersArrival(g *state.Group) bool {
	return g.Prepare != nil || g.Release != nil || g.Failback == state.FailbackManual
}

// followSpecification records the release script of each group that has arrived.
func (h *handovers) followSpecification(view *state.State) {
	for group, p := range h.phases {
		switch g := view.Groups[group]; {
		case g == nil:
		case g.Release == nil:
			delete(h.unreleased, group)
		case p == preparing, p == serving, h.unreleased[group] != nil:
			h.unreleased[group] = g
		}
	}
}

// lose ends the arrival of a group, or its stay.
func (h *handovers) lose(group string, actions *handoverActions) {
	switch h.phases[group] {
	case waiting:
		delete(h.phases, group)
		delete(h.takings, group)
	case preparing:
		h.phases[group] = aborting
		actions.abort = append(actions.abort, group)
	case serving:
		h.phases[group] = ended
	default:
	}
}

// release runs the release script of a group that has ended: under the lease if possible, and late otherwise.
func (h *handovers) release(in handoverInput, group string, actions *handoverActions) {
	switch g := h.unreleased[group]; {
	case g != nil && in.view.Groups[group] != nil && in.isGranted(g):
		h.phases[group] = releasing
		actions.release = append(actions.release, g)
	case g != nil && !g.SkipLateRelease:
		h.phases[group] = cleaningUp
		actions.cleanUp = append(actions.cleanUp, g)
	default:
		h.phases[group] = released
		delete(h.unreleased, group)
	}
}

// advance brings an owned group closer to being served, unless it is leaving.
func (h *handovers) advance(in handoverInput, holding state.Holding, actions *handoverActions) {
	g := in.view.Groups[holding.Group]
	leaving := in.leaving[g.Name]
	complete := len(holding.Addresses) == len(g.Addresses)

	// A large group is given back in several batches, and must not be taken up again between them.
	moveCalledOff := !leaving && (complete || in.view.Assignments[g.Name].Holder == in.node)
	if h.phases[g.Name] == released && moveCalledOff {
		delete(h.phases, g.Name)
	}

	switch p, known := h.phases[g.Name]; {
	case leaving && (!known || p == waiting):
		h.phases[g.Name] = released
	case leaving && p == preparing:
		h.lose(g.Name, actions)
	case p == cleaningUp && !leaving:
		h.phases[g.Name] = hurried
		actions.hurry = append(actions.hurry, g.Name)
	case p == serving && g.Failback == state.FailbackManual && in.view.Assignments[g.Name].Use.Node != in.node:
		h.beginTaking(g.Name) // The group has got that key while it was on its way here.
	case !known && g.Prepare != nil && h.wasRenamed(in.view, g):
	case !known && g.Prepare == nil && g.Failback != state.FailbackManual:
		h.phases[g.Name] = serving
	case !known && complete, p == waiting: // Two nodes that each have a part of the group must not both prepare it.
		h.arrive(in, g, actions)
	}
}

// arrive prepares a group as soon as the log has what the group asks for.
func (h *handovers) arrive(in handoverInput, g *state.Group, actions *handoverActions) {
	a := in.view.Assignments[g.Name]
	isManual := g.Failback == state.FailbackManual
	if isManual {
		h.beginTaking(g.Name)
	}
	switch {
	case isManual && a.Use.ID != h.takings[g.Name], g.WaitForToken && a.Holder != in.node:
		h.phases[g.Name] = waiting
	case g.Prepare == nil:
		h.phases[g.Name] = serving
	default:
		h.phases[g.Name] = preparing
		actions.prepare = append(actions.prepare, g)
	}
}

func (h *handovers) beginTaking(group string) {
	if h.takings[group] == 0 {
		h.lastTaking++
		h.takings[group] = h.lastTaking
	}
}

// wasRenamed reports whether a deleted group with an address of g has yet to be released. Its script would undo that of g.
func (h *handovers) wasRenamed(view *state.State, g *state.Group) bool {
	for name, former := range h.unreleased {
		if view.Groups[name] == nil && slices.ContainsFunc(former.IPs(), func(ip netip.Addr) bool { return view.GroupOf(ip) == g }) {
			return true
		}
	}
	return false
}

// retains reports whether the node has to keep a group's grants because its handover has not finished.
func (h *handovers) retains(g *state.Group) bool {
	switch h.phases[g.Name] {
	case serving:
		return g.Release != nil || g.Service != ""
	case preparing, aborting, ended, releasing:
		return true
	default:
		return false
	}
}

// groupsIn returns the groups that are in one of some phases.
func (h *handovers) groupsIn(wanted ...phase) []string {
	var groups []string
	for group, p := range h.phases {
		if slices.Contains(wanted, p) {
			groups = append(groups, group)
		}
	}
	return groups
}

var handoverIn = map[phase]Handover{
	waiting: AwaitingLog, preparing: Preparing, aborting: Preparing, ended: Stopping, releasing: Releasing, cleaningUp: CleaningUp,
	hurried: Releasing,
}

// inProgress returns the groups that are not served, and are waiting for something.
func (h *handovers) inProgress() map[string]Handover {
	groups := map[string]Handover{}
	for group, p := range h.phases {
		if p != serving && p != released {
			groups[group] = handoverIn[p]
		}
	}
	return groups
}
