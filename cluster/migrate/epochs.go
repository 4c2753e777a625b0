package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"vipd/cluster/core/state"
)

// epochs is the part of the state that only 8ae3155 had. None of it is imported, but it decides which commands are accepted,
// and how many generations each one uses up.
type epochs struct {
	last    uint64
	running map[string]uint64 // by node, if it is live
	// incarnations has the process of each node that may declare another one failed. Before the first, that is the data directory.
	incarnations map[string]string
	unprobed     map[uint64]netip.Addr // the addresses that wait for a conflict probe, by the generation that this has used
}

func newEpochs() *epochs {
	return &epochs{running: map[string]uint64{}, incarnations: map[string]string{}, unprobed: map[uint64]netip.Addr{}}
}

func (e *epochs) restore(old oldSnapshot) {
	e.last = old.LastEpoch
	for name, n := range old.Nodes {
		e.running[name] = n.Epoch
		e.incarnations[name] = n.Incarnation
	}
	for serial, pending := range old.PendingReleases {
		if pending.Node == "" && len(pending.Addresses) > 0 {
			e.unprobed[serial] = pending.Addresses[0]
		}
	}
}

func (e *epochs) isRunning(n nodeEpoch) bool { return n.Epoch != 0 && e.running[n.Node] == n.Epoch }

// applyWithEpochs applies a command of 8ae3155.
func (r *replay) applyWithEpochs(cmd oldCommand) {
	switch {
	case cmd.Register != nil:
		r.register(*cmd.Register)
	case cmd.Retire != nil:
		r.retire(*cmd.Retire)
	case cmd.Expire != nil:
		r.expire(*cmd.Expire)
	case cmd.Assign != nil:
		r.move(cmd.Assign.Moves)
	case cmd.SetIncarnation != nil:
		r.setIncarnations(*cmd.SetIncarnation)
	case cmd.Released != nil:
		if cmd.Released.nodeEpoch == (nodeEpoch{}) {
			for _, serial := range cmd.Released.Serials {
				delete(r.epochs.unprobed, serial)
			}
		}
	case cmd.ExtendLease != nil:
		if r.epochs.isRunning(cmd.ExtendLease.nodeEpoch) {
			r.applyWithRuns(cmd)
		}
	case cmd.SetGroups != nil:
		r.setGroups(cmd.Command, 0)
	case cmd.Restore != nil:
		if r.setGroups(state.Command{Restore: &cmd.Restore.Restore}, cmd.Restore.LastSerial) {
			r.epochs.last = max(r.epochs.last, cmd.Restore.LastEpoch)
		}
	default:
		r.delegate(cmd.Command)
		maps.DeleteFunc(r.epochs.incarnations, func(node, _ string) bool { return r.Nodes[node] == nil })
	}
}

func (r *replay) register(cmd register) {
	n := r.Member(cmd.Node, cmd.Instance)
	if n == nil || n.Live() {
		return
	}
	r.epochs.last++
	r.epochs.running[cmd.Node] = r.epochs.last
	n.Incarnation = cmd.Start
	r.record(state.Event{Kind: state.EventStarted, Node: cmd.Node, Reason: fmt.Sprintf("epoch %d", r.epochs.last)})
}

func (r *replay) retire(cmd retire) {
	if !r.epochs.isRunning(cmd.nodeEpoch) {
		return
	}
	r.record(state.Event{Kind: state.EventStopped, Node: cmd.Node, Reason: fmt.Sprintf("epoch %d", cmd.Epoch)})
	r.endEpoch(cmd.Node, "stopped", false)
	r.move(cmd.Moves)
}

func (r *replay) expire(cmd expire) {
	if !r.setIncarnations(cmd.By...) {
		return
	}
	for _, dead := range cmd.Dead {
		if r.epochs.isRunning(dead) {
			reason := fmt.Sprintf("a majority withdrew the lease of epoch %d", dead.Epoch)
			r.record(state.Event{Kind: state.EventLost, Node: dead.Node, Reason: reason})
			r.endEpoch(dead.Node, "lease ended", true)
		}
	}
	r.move(cmd.Moves)
}

func (r *replay) endEpoch(node, why string, isFault bool) {
	delete(r.epochs.running, node)
	for _, group := range r.AssignedTo(node) {
		r.Assignments[group].Pinned = false
	}
	r.unregister(node, state.Reason{Detail: node + ": " + why}, isFault)
}

// setIncarnations records all of the processes, or none if one of them has been replaced.
func (r *replay) setIncarnations(processes ...incarnation) bool {
	next := maps.Clone(r.epochs.incarnations)
	for _, p := range processes {
		n := r.Nodes[p.Node]
		if n == nil || p.ID == "" {
			return false
		}
		if current := cmp.Or(next[p.Node], n.DataDirID); current != p.After && current != p.ID {
			return false
		}
		next[p.Node] = p.ID
	}
	r.epochs.incarnations = next
	return true
}

func (r *replay) move(moves []oldMove) {
	for _, m := range moves {
		if m.To != "" && !r.epochs.isRunning(nodeEpoch{m.To, m.Epoch}) {
			continue
		}
		for _, expected := range m.Groups {
			old := r.Assignments[expected.Group]
			if old == nil || old.Generation != expected.Generation || old.Holder == m.To {
				continue
			}
			next := &state.Assignment{
				Group: old.Group, Holder: m.To, Generation: r.nextGeneration(), Since: r.at, Reason: state.Reason(m.Reason),
				Pinned: m.Pin,
			}
			if m.To == "" {
				next.Last = old.Holder
			}
			if m.Outage && old.Holder == "" {
				r.awaitProbes(r.Groups[old.Group], r.epochs.unprobedAddresses())
			}
			r.Assignments[old.Group] = next
			r.faults[old.Group] = r.faults[old.Group] || m.Fault
		}
	}
}

func (r *replay) nextGeneration() uint64 {
	r.LastGeneration++
	return r.LastGeneration
}

func (e *epochs) unprobedAddresses() map[netip.Addr]bool {
	addresses := make(map[netip.Addr]bool, len(e.unprobed))
	for _, ip := range e.unprobed {
		addresses[ip] = true
	}
	return addresses
}

// awaitProbes makes the addresses of a group wait for a conflict probe, except for the given ones.
func (r *replay) awaitProbes(g *state.Group, except map[netip.Addr]bool) {
	for _, ip := range g.IPs() {
		if g.NeedsConflictProbe() && !except[ip] {
			r.epochs.unprobed[r.nextGeneration()] = ip
		}
	}
}

// setGroups applies a command that replaces the specification, and reports whether it was accepted. Only the generations
// differ from today's. restored is the last one of a backup, or 0.
func (r *replay) setGroups(cmd state.Command, restored uint64) bool {
	before := r.State
	if !r.delegate(cmd) || r.SpecIndex != r.index {
		return false
	}
	r.Assignments = before.Assignments
	r.LastGeneration = max(before.LastGeneration, restored)
	for name, g := range before.Groups {
		isGone := func(ip netip.Addr) bool { return r.GroupOf(ip) == nil || r.GroupOf(ip).Name != name }
		if slices.ContainsFunc(g.IPs(), isGone) {
			r.nextGeneration()
		}
		if r.Groups[name] == nil {
			delete(r.Assignments, name)
		}
	}
	names := r.Catalog().Names // Commands list their groups in this order too.
	for _, name := range names {
		if r.Assignments[name] == nil {
			r.Assignments[name] = &state.Assignment{
				Group: name, Generation: r.nextGeneration(), Since: r.at, Reason: state.Reason{Cause: state.NewGroup},
			}
		}
	}
	probed := before.VirtualAddresses()
	for _, ip := range r.epochs.unprobed {
		delete(probed, ip)
	}
	clear(r.epochs.unprobed)
	for _, name := range names {
		r.awaitProbes(r.Groups[name], probed)
	}
	if restored > before.LastGeneration {
		for _, name := range names {
			if a := r.Assignments[name]; a.Generation <= restored {
				a.Generation = r.nextGeneration()
			}
		}
	}
	return true
}
