package serving

import (
	"vipd/cluster/core/state"
)

// Handover says which script a group is waiting for on this node.
type Handover uint8

// The values of Handover.
const (
	NoHandover Handover = iota
	Preparing           // the prepare script is running
	Releasing           // the release script is running
)

// Script returns the key of the script in the specification, or "" for NoHandover.
func (h Handover) Script() string {
	switch h {
	case Preparing:
		return "prepare"
	case Releasing:
		return "release"
	default:
		return ""
	}
}

// phase is the state of a group on this node. A group that the node does not own has no phase.
//
//	owned ──> preparing ──> serving ──> releasing ──> released
//	              │                         ^
//	              └──> aborting ──> aborted ┘
//
// The phases of scripts that a group does not have are skipped.
type phase uint8

const (
	preparing phase = iota + 1
	serving
	aborting // the prepare script is being killed
	aborted  // the prepare script has been killed
	releasing
	released // the grant can be given back
)

// handoverInput is what the handovers depend on.
type handoverInput struct {
	view *state.State
	node string
	// owned has the groups that the node may serve as far as the lease and VRRP are concerned.
	owned []state.Holding
	// leaving has the groups that the node should hand over.
	leaving map[string]bool
}

// handoverActions are the effects of a step, in the order in which they must be executed.
type handoverActions struct {
	abort   []string        // groups whose prepare script must be killed
	serve   []state.Holding // everything that the host should serve from now on
	prepare []*state.Group
	release []*state.Group
}

// handovers is a pure state machine that orders the steps by which this node takes and releases groups. It never runs
// two scripts of a group at once.
//
// A planned release waits for the release script. A group that the node no longer owns, for example because the lease
// has expired, stops being served at once.
type handovers struct {
	phases map[string]phase
}

func newHandovers() *handovers { return &handovers{phases: map[string]phase{}} }

// resume marks a group as served by the previous process, so that it is not prepared again.
func (h *handovers) resume(group string) { h.phases[group] = serving }

// scriptExited records the end of a group's prepare or release script.
func (h *handovers) scriptExited(group string, succeeded bool) {
	switch h.phases[group] {
	case preparing:
		if succeeded {
			h.phases[group] = serving
		} else {
			delete(h.phases, group)
		}
	case aborting:
		h.phases[group] = aborted
	case releasing:
		h.phases[group] = released // a failed release script must not block the move
	default:
	}
}

func (h *handovers) step(in handoverInput) handoverActions {
	var actions handoverActions
	owned := make(map[string]bool, len(in.owned))
	for _, holding := range in.owned {
		owned[holding.Group] = true
		h.advance(in, holding, &actions)
		if h.phases[holding.Group] == serving {
			actions.serve = append(actions.serve, holding)
		}
	}
	for group, p := range h.phases {
		switch {
		case owned[group], p == aborting, p == releasing:
		case p == preparing:
			h.abort(group, &actions)
		default:
			delete(h.phases, group)
		}
	}
	return actions
}

// advance moves an owned group to its next phase, if that is due.
func (h *handovers) advance(in handoverInput, holding state.Holding, actions *handoverActions) {
	g := in.view.Groups[holding.Group]
	leaving := in.leaving[g.Name]
	complete := len(holding.Addresses) == len(g.Addresses)

	// A large group is given back in several batches, and must not be taken up again between them.
	moveCalledOff := !leaving && (complete || in.view.Assignments[g.Name].Holder == in.node)
	if h.phases[g.Name] == released && moveCalledOff {
		delete(h.phases, g.Name)
	}

	p, known := h.phases[g.Name]
	switch {
	case !known && leaving:
		h.phases[g.Name] = released
	case !known && g.Prepare == nil:
		h.phases[g.Name] = serving
	case !known && complete: // two nodes that each have a part of the group must not both prepare it
		h.phases[g.Name] = preparing
		actions.prepare = append(actions.prepare, g)
	case p == preparing && leaving:
		h.abort(g.Name, actions)
	case p == serving && leaving:
		h.release(g, actions)
	case p == aborted:
		h.release(g, actions) // undoes whatever the prepare script had done
	}
}

func (h *handovers) abort(group string, actions *handoverActions) {
	h.phases[group] = aborting
	actions.abort = append(actions.abort, group)
}

func (h *handovers) release(g *state.Group, actions *handoverActions) {
	if g.Release == nil {
		h.phases[g.Name] = released
		return
	}
	h.phases[g.Name] = releasing
	actions.release = append(actions.release, g)
}

// retains reports whether the node has to keep a group's grants because its handover has not finished.
func (h *handovers) retains(g *state.Group) bool {
	switch h.phases[g.Name] {
	case serving:
		return g.Release != nil
	case preparing, aborting, aborted, releasing:
		return true
	default:
		return false
	}
}

// groupsIn returns the groups that are in a phase.
func (h *handovers) groupsIn(wanted phase) []string {
	var groups []string
	for group, p := range h.phases {
		if p == wanted {
			groups = append(groups, group)
		}
	}
	return groups
}

// inProgress returns the groups that are waiting for a script.
func (h *handovers) inProgress() map[string]Handover {
	groups := map[string]Handover{}
	for group, p := range h.phases {
		switch p {
		case preparing, aborting:
			groups[group] = Preparing
		case releasing:
			groups[group] = Releasing
		default:
		}
	}
	return groups
}
