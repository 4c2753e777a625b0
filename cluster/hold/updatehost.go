package hold

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"vipd/cluster/state"
	"vipd/vip"
)

// Clear takes all addresses off this host.
func (r *Reconciler) Clear() {
	c, _ := r.updateHost(nil)
	r.finishChange(c)
	r.updateActive(c)
}

// change is the result of an update of the host's addresses.
type change struct {
	held    []state.Holding
	leaving []vip.Address
	out     vip.Outcome
	err     error
}

// updateHost gives the host the addresses of held and no others: the part of a change that other nodes wait for. ok is false if the fence
// refused. Then no address is added, but unwanted ones are still removed.
func (r *Reconciler) updateHost(held []state.Holding) (c change, ok bool) {
	want := addressesOf(held)
	fresh, ok := r.Host.Gate.Pass(IPs(want))
	if !ok {
		want = without(want, without(want, r.permitted))
	}
	r.permitted = want
	c = change{held: held, leaving: without(r.onHost, want)}
	r.Announcer.Stop(IPs(c.leaving))
	c.out, c.err = r.setAddresses(want)
	r.announce(toAnnounce(among(want, slices.Concat(fresh, IPs(c.leaving))), c.out)) // a link-local address may stay on another link
	onHost := append(slices.Clone(want), present(c.leaving, c.out, c.err)...)
	r.Keeper.ConfirmRemoved(IPs(onHost))
	r.mu.Lock()
	r.onHost = onHost
	r.mu.Unlock()
	if len(fresh) > 0 {
		r.noteUsed(fresh, c.out)
	}
	return c, ok
}

// noteUsed tells the keeper which addresses this host answers for that nobody had before. Some groups take such addresses
// without asking the network, and then later holders need not ask either.
func (r *Reconciler) noteUsed(fresh []netip.Addr, out vip.Outcome) {
	promised := r.Host.Gate.Granted()
	if used := slices.DeleteFunc(fresh, func(ip netip.Addr) bool { return !promised[ip] || !out.Has(ip) }); len(used) > 0 {
		r.Keeper.MarkUsed(used)
	}
}

// setAddresses gives the host the wanted addresses. If they are the same as the last time, it reads the host only if
// something may have changed there.
func (r *Reconciler) setAddresses(want []vip.Address) (vip.Outcome, error) {
	if !r.recheck && slices.Equal(want, r.wanted) {
		return vip.Outcome{Present: r.present}, nil
	}
	out, err := r.Host.Set(want)
	if len(out.Added) > 0 && slices.Equal(want, r.wanted) {
		r.restoredAt = time.Now()
	}
	r.recheck = err != nil || len(out.Failed) > 0
	r.wanted, r.present = want, out.Present
	return out, err
}

// finishChange logs and records a change. No other node waits for it.
func (r *Reconciler) finishChange(c change) bool {
	if c.err != nil {
		r.Log.Error("cannot change this host's addresses", "error", c.err)
	}
	r.changed = len(c.out.Added) + len(c.out.Removed)
	if c.out.Changed() {
		r.Log.Info("addresses changed", "added", c.out.Added, "removed", c.out.Removed)
	}
	r.recordProblems(c.held, c.out)
	done := r.checkRemoved(present(c.leaving, c.out, c.err))
	if done && len(c.out.Failed) > 0 {
		done = false
		r.refusals++
	} else {
		r.refusals = 0
	}
	return done
}

// updateActive notes which groups have at least one address here. If the host could not be read, a group stays as it
// was.
func (r *Reconciler) updateActive(c change) {
	now := ActiveGroups{Groups: map[string]uint64{}, WithoutLease: r.withoutLease}
	for _, h := range c.held {
		_, before := r.active.Groups[h.Group]
		if c.err != nil && before || slices.ContainsFunc(h.Addresses, func(a state.Address) bool { return c.out.Has(a.Prefix.Addr()) }) {
			now.Groups[h.Group] = h.Generation
		}
	}
	r.mu.Lock()
	before := r.active
	r.active = now
	r.mu.Unlock()
	same := before.Groups != nil && maps.Equal(now.Groups, before.Groups) && now.WithoutLease == before.WithoutLease
	if !same {
		r.logGroups(before.Groups, now.Groups)
		r.Routes.SetActive(now)
		r.Changed.Notify()
		r.Reports.Outdated.NotifyLater()
	}
}

// logGroups names the groups that came or went, by which people search the log.
func (r *Reconciler) logGroups(before, now map[string]uint64) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if before[name] == 0 {
			r.Log.Info("this host has a group now", "group", name, "serial", now[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if now[name] == 0 {
			r.Log.Info("this host has released a group", "group", name)
		}
	}
}

// checkRemoved reports whether the kernel has removed everything that it should. If it keeps an address for too long,
// this node gives up its lease, so that others can take over.
func (r *Reconciler) checkRemoved(kept []vip.Address) bool {
	switch {
	case len(kept) == 0:
		r.stuckSince = time.Time{}
		return true
	case r.stuckSince.IsZero():
		r.stuckSince = time.Now()
	case time.Since(r.stuckSince) > removalTimeout:
		r.Fatal.Report(errors.New("the kernel keeps addresses that were removed"))
	}
	return false
}

// applyAllocation takes and releases addresses by an allocation, as far as the virtual routers permit.
func (r *Reconciler) applyAllocation(view *state.State, allocation state.Allocation, withoutLease FallbackPriorities) bool {
	held := r.Routers.Sync(view, allocation, withoutLease)
	c, ok := r.updateHost(held)
	done := r.finishChange(c) && ok // also if the fence refused: the parts that follow have to learn what this host lost
	if done && withoutLease == nil {
		if fresh := r.noteTakeovers(view, allocation, held); len(fresh) > 0 {
			r.History.RecordTakeovers(fresh)
		}
	}
	r.updateActive(c) // after noteTakeovers: the parts that it wakes may ask for these
	r.Routers.SendGoodbyes(view)
	if again := r.Routers.Reannounce(); len(again) > 0 {
		held = slices.DeleteFunc(held, func(h state.Holding) bool { return !slices.Contains(again, h.Group) })
		r.announce(addressesOf(held))
	}
	return done
}
