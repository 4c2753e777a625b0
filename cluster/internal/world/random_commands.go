package world

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
)

// operator sends random commands, one after another, and remembers which ones were acknowledged.
type operator struct {
	world  *World
	checks bool // the groups have health checks, and probe the service network

	// The versions of the specification are encoded as the priority of all groups.
	version      int
	ackedVersion int
	ackedAt      time.Time

	removed         map[*Host]bool                 // hosts that may no longer be members
	hasRemovedANode atomic.Bool                    // in the current schedule
	undo            map[string]func(at *Host) bool // reverts commands; the key describes the result
}

func newOperator(w *World, checks bool) *operator {
	return &operator{
		world:        w,
		checks:       checks,
		version:      formedPriority,
		ackedVersion: formedPriority,
		removed:      map[*Host]bool{},
		undo:         map[string]func(*Host) bool{},
	}
}

// fullNodes returns all hosts except the witness, which neither holds groups nor accepts commands.
func (w *World) fullNodes() []*Host {
	if w.setup.Witness {
		return w.hosts[:len(w.hosts)-1]
	}
	return w.hosts
}

// command sends one random command.
func (o *operator) command(random *rand.Rand) {
	w := o.world
	nodes := w.fullNodes()
	at := nodes[random.IntN(len(nodes))]
	target := w.hosts[random.IntN(len(w.hosts))]
	mayRemove := at != target && !o.removed[at] // a host that may have been removed cannot admit another
	switch random.IntN(11) {
	case 0, 1, 2:
		o.apply(at)
	case 3:
		try(at, api.MoveRequest{Group: fmt.Sprintf("g%d", 1+random.IntN(w.setup.Groups)), Node: target.Name})
	case 4:
		o.drain(at, target, random.IntN(2) == 0)
	case 5:
		o.setProfile(at, []state.Profile{state.LAN, state.WAN, state.Fast}[random.IntN(3)])
	case 6:
		o.setRole(at, target, []string{"voter", "learner", "auto"}[random.IntN(3)])
	case 7:
		if mayRemove {
			o.removeAndRejoin(at, target)
		}
	case 8:
		if mayRemove {
			o.leaveAndRejoin(at, target)
		}
	case 9:
		o.limitVoters(at, []int{3, 5}[random.IntN(2)])
	case 10:
		o.pause(at, random.IntN(3) == 0)
	}
}

func (o *operator) drain(at, target *Host, on bool) bool {
	if on {
		o.undo[target.Name+" is not drained"] = func(at *Host) bool { return o.drain(at, target, false) }
	}
	return try(at, api.DrainRequest{Node: target.Name, On: on})
}

func (o *operator) pause(at *Host, on bool) bool {
	if on {
		o.undo["failover is not paused"] = func(at *Host) bool { return o.pause(at, false) }
	}
	return try(at, api.PauseRequest{On: on})
}

func (o *operator) limitVoters(at *Host, limit int) bool {
	if limit != 0 {
		o.undo["the number of voters is automatic"] = func(at *Host) bool { return o.limitVoters(at, 0) }
	}
	return try(at, api.VotersRequest{Limit: &limit})
}

func (o *operator) setRole(at, target *Host, role string) bool {
	if role != "auto" {
		o.undo["the role of "+target.Name+" is automatic"] = func(at *Host) bool { return o.setRole(at, target, "auto") }
	}
	return try(at, api.RoleRequest{Node: target.Name, Role: role})
}

func (o *operator) setProfile(at *Host, profile state.Profile) bool {
	o.world.allowLease(profile.Lease)
	if profile.Name != state.LAN.Name {
		o.undo["the profile is lan"] = func(at *Host) bool { return o.setProfile(at, state.LAN) }
	}
	return try(at, api.ProfileRequest{Set: &profile})
}

// apply applies the next version of the specification. With checks, g1 requires the service, g2 prefers hosts on which
// it runs, g3 has hooks and a unit, and all groups probe the service network.
func (o *operator) apply(at *Host) bool {
	o.version++
	request := api.ApplyRequest{Groups: groupsOf(o.world.setup)}
	for i := range request.Groups {
		request.Groups[i].Priority = o.version
		request.Groups[i].Probe = o.checks
	}
	if o.checks {
		service := ServiceCheck()
		request.Checks = []state.Check{service}
		request.Groups[0].Checks = []state.CheckUse{{Name: service.Name}}
		request.Groups[1].Checks = []state.CheckUse{{Name: service.Name, Weight: -20}}
		request.Groups[1].Preempt = true
		request.Groups[2].Prepare = &state.Hook{Path: randomHook, Timeout: time.Minute}
		request.Groups[2].Release = request.Groups[2].Prepare
		request.Groups[2].Service = serviceUnit
	}
	if !try(at, request) {
		return false
	}
	o.ackedVersion = o.version
	o.ackedAt = time.Now()
	return true
}

// removeAndRejoin removes a host from the cluster, and joins it again with the same name and an empty disk.
func (o *operator) removeAndRejoin(at, target *Host) {
	o.removed[target] = true
	o.hasRemovedANode.Store(true)
	if !try(at, api.RemoveRequest{Node: target.Name, Force: true}) {
		return
	}
	target.Wipe()
	target.Start()
	o.removed[target] = !o.join(at, target)
}

// leaveAndRejoin makes a host leave the cluster and join it again.
func (o *operator) leaveAndRejoin(at, target *Host) {
	o.removed[target] = true
	o.hasRemovedANode.Store(true)
	if try(target, api.LeaveRequest{}) {
		o.removed[target] = !o.join(at, target)
	}
}

func (o *operator) join(at, joining *Host) bool {
	token, err := call(at, api.TokenRequest{})
	if err == nil {
		_, err = callWithin(joinTimeout, joining, api.JoinRequest{Token: token.Token})
	}
	return err == nil
}

// finish repairs and starts all hosts, and reverts the effects of the commands.
func (o *operator) finish() {
	w := o.world
	for _, h := range w.hosts {
		h.SetClockRates(1, 1)
		h.SlowDisk(0)
		h.Start()
	}
	o.recoverFromLostEntries()
	o.repairLostVoterChange()
	var member *Host
	for _, h := range w.fullNodes() {
		if !o.removed[h] {
			member = h
		}
	}
	for _, h := range w.hosts {
		if !o.removed[h] {
			continue
		}
		w.Within(2*joinTimeout, h.Name+" is a member again", func() bool {
			o.removeAndRejoin(member, h)
			return !o.removed[h]
		})
	}
	for result, undo := range o.undo {
		w.Within(settleTimeout, result, func() bool { return undo(member) })
	}
	clear(o.undo)
	if o.hasRemovedANode.Swap(false) {
		for _, h := range w.hosts {
			h.backup = Snapshot{} // It may belong to a former membership.
		}
	}
	w.outlastLeases()
}

// recoverFromLostEntries runs `vipctl recover` in the cases in which a single rollback needs it: one of at most two voters has
// lost entries or a term that no other voter has, or the entry that added the other voter. See storage/README.md.
func (o *operator) recoverFromLostEntries() {
	w := o.world
	for _, h := range w.hosts {
		if !w.isIndispensableAndRolledBack(h) {
			continue
		}
		var newest *Host
		w.Within(settleTimeout, "there is a leader, or "+h.Name+" can vote for no candidate", func() bool {
			if w.Leader() != nil {
				return true
			}
			if warns(h, condition.NoQuorum, "rolled back") {
				newest = w.newestLogIfNoElection(h)
			}
			return newest != nil
		})
		if newest == nil {
			continue
		}
		// There may be an election after all, because a disk remembers only roughly how far its log has reached.
		w.Within(settleTimeout, "there is a leader, or "+newest.Name+" notices that only a quorum is missing", func() bool {
			hasWorkingDisk := !warns(newest, condition.DiskFailed, "The disk of "+newest.Name)
			return w.Leader() != nil || (hasWorkingDisk && warns(newest, condition.NoQuorum, ""))
		})
		// A host may still name the former leader for a moment.
		isRecovered := false
		w.Within(settleTimeout, "there is a leader, or "+newest.Name+" recovers the cluster", func() bool {
			isRecovered = w.Leader() == nil && try(newest, api.RecoverRequest{Yes: true, DownFor: time.Minute})
			return isRecovered || w.Leader() != nil
		})
		if !isRecovered {
			continue
		}
		o.hasRemovedANode.Store(true)
		o.removed[newest] = false // An earlier removal of it may have been refused.
		for _, dropped := range w.Hosts(newest) {
			o.removed[dropped] = true
		}
	}
}

// repairLostVoterChange applies the remedy of storage/README.md if a rollback has lost a change of the voters.
func (o *operator) repairLostVoterChange() {
	w := o.world
	w.mu.Lock()
	mayBeLost := w.mayHaveMissedARollback(w.log.votersChangedAt)
	w.mu.Unlock()
	if mayBeLost {
		w.Within(settleTimeout, "a leader is elected", func() bool { return w.Leader() != nil })
		w.Sleep(2 * statusInterval) // until followLog has seen that leader
	}
	if w.isVoterChangeLost() {
		w.restartWithoutSavedGrants()
	}
}

// restartWithoutSavedGrants stops all daemons, deletes their files in /run, and starts them again. A daemon that kept running,
// or that found those files, would tell the others of voters that the log no longer names.
func (w *World) restartWithoutSavedGrants() {
	for _, h := range w.hosts {
		h.Stop()
	}
	w.note("the saved grants of all hosts are deleted")
	w.mu.Lock()
	for _, h := range w.hosts {
		h.runtimeStore = nil
	}
	w.mu.Unlock()
	for _, h := range w.hosts {
		h.Start()
	}
}

// check fails the scenario if an acknowledged specification is not in effect. It returns false if that is excused.
func (o *operator) check() bool {
	w := o.world
	for _, h := range w.hosts {
		var version int
		w.Within(settleTimeout, h.Name+" returns the current specification", func() bool {
			spec, err := call(h, api.SpecRequest{Consistent: true})
			if err == nil {
				version = spec.Groups[0].Priority
			}
			return err == nil
		})
		if version < o.ackedVersion && o.mayHaveLostAVersion() {
			w.note("version %d was lost in a rollback that no node could notice", o.ackedVersion)
			return false
		}
		if version < o.ackedVersion || version > o.version {
			w.Fail("%s has version %d of the specification; %d was acknowledged, and %d was sent last",
				h.Name, version, o.ackedVersion, o.version)
		}
	}
	return true
}

// mayHaveLostAVersion reports whether a rollback that no node could notice may have lost the last acknowledged version.
func (o *operator) mayHaveLostAVersion() bool {
	o.world.mu.Lock()
	defer o.world.mu.Unlock()
	return o.world.mayHaveMissedARollback(o.ackedAt)
}
