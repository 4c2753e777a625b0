package serving

import (
	"maps"
	"reflect"
	"slices"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// ActiveGroups describes what this node is serving.
type ActiveGroups struct {
	// SpecIndex identifies the specification that Groups refers to.
	SpecIndex uint64
	// Groups has the groups with at least one address on this host, and the generations of their assignments. It is
	// nil until the reconciler has decided what happens to the addresses of the previous process.
	Groups map[string]uint64
	// Handovers has the groups that are waiting for something on this node. Only those that wait for their unit are also in Groups.
	Handovers map[string]Handover
	// LastHolders has [Arrival.LastHolder] for the groups with hooks.
	LastHolders map[string]string
	takings     map[string]uint64 // see handovers

	WithoutLease bool // the groups are served in the quorum-loss fallback
	Stopping     bool // the node is releasing all groups
}

// Active returns what this node is serving. The caller must not modify the result.
func (r *Reconciler) Active() ActiveGroups {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.active
}

// ActiveChanged returns the topic that is notified when the result of Active changes.
func (r *Reconciler) ActiveChanged() *loop.Topic { return &r.activeChanged }

// HasReleasedAll reports whether [Reconciler.SetStopping] has had its full effect: the node has withdrawn its claims, the host
// has no virtual IP, and neither a script nor a unit is running.
func (r *Reconciler) HasReleasedAll() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.active.Stopping && r.isIdle
}

// publish makes the result of an update visible to other goroutines. It fills in the groups of after.
func (r *Reconciler) publish(after ActiveGroups, served []state.Holding, update lease.Update) {
	before := r.Active()
	after.Groups = map[string]uint64{}
	isPresent := func(a state.Address) bool { return update.Has(a.Prefix.Addr()) }
	for _, h := range served {
		_, wasActive := before.Groups[h.Group]
		assumedPresent := update.Err != nil && wasActive
		if assumedPresent || slices.ContainsFunc(h.Addresses, isPresent) {
			after.Groups[h.Group] = h.Generation
		}
	}
	isIdle := len(r.opts.Server.OnHost()) == 0 && len(after.Handovers) == 0
	r.mu.Lock()
	r.active = after
	r.isIdle = isIdle
	r.mu.Unlock()
	if reflect.DeepEqual(before, after) {
		return
	}

	r.activeChanged.Notify()
	r.opts.StatusChanged.NotifyLater()
	for _, group := range slices.Sorted(maps.Keys(after.Groups)) {
		if _, ok := before.Groups[group]; !ok {
			r.opts.Log.Info("acquired group", "group", group, "generation", after.Groups[group])
		}
	}
	for _, group := range slices.Sorted(maps.Keys(before.Groups)) {
		if _, ok := after.Groups[group]; !ok {
			r.opts.Log.Info("released group", "group", group)
		}
	}
}
