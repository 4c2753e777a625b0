package serving

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"vipd/cluster/core/lease"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/cluster/uptime"
)

// reserveTimeout allows for a reload of systemd on a slow host.
const reserveTimeout = time.Minute

// Permits is [lease.Units].
type Permits interface {
	Permit(unit string) error
	Revoke(unit string) error
	Permitted() map[string]lease.UnitPermit
}

// unitJobs runs the jobs of each [unit] in the background.
type unitJobs struct {
	systemd platform.Systemd
	permits Permits
	clock   platform.Clock
	log     *slog.Logger
	changed func() // is called when a job has ended, or may be due
	timer   *time.Timer
	workers sync.WaitGroup

	mu      sync.Mutex
	units   map[string]*unit
	cancels map[string]context.CancelFunc // of the running jobs
	waiting map[string]Handover           // the result of the last step
}

func newUnitJobs(o Options, changed func()) *unitJobs {
	j := &unitJobs{
		systemd: o.Systemd, permits: o.Permits, clock: o.Clock, log: o.Log, changed: changed,
		units: map[string]*unit{}, cancels: map[string]context.CancelFunc{},
	}
	for _, name := range slices.Concat(o.Systemd.Reserved(), slices.Collect(maps.Keys(o.Permits.Permitted()))) {
		j.units[name] = &unit{}
	}
	return j
}

// step starts the jobs that are due, and returns the groups that are waiting for one. inputOf gets nil for a unit without a group.
func (j *unitJobs) step(view *state.State, inputOf func(*state.Group) unitInput) (handovers map[string]Handover) {
	j.mu.Lock()
	defer j.mu.Unlock()
	defer func() { j.waiting = handovers }()
	j.follow(view)
	if len(j.units) == 0 {
		return nil
	}
	handovers = map[string]Handover{}
	permits, now, wakeAt := j.permits.Permitted(), j.clock.Now(), uptime.Never
	for name, u := range j.units {
		in := inputOf(view.Catalog().ByService[name])
		in.now = now
		if permit, exists := permits[name]; exists {
			in.permit = &permit
		}
		in.mayStart = in.mayStart && !j.isReplacing(name, permits)
		if in.needsNewPermit() && (u.job == noJob || u.job == startUnit) {
			_ = j.permits.Permit(name) // If that fails, the old permit lasts for as long as its grants do.
		}
		if u.job == startUnit && !in.shouldRun {
			j.cancels[name]()
		}
		if job, at := u.next(in); job != noJob {
			j.start(name, job, in)
		} else {
			wakeAt = min(wakeAt, at)
		}
		if handover := u.handover(in); handover != NoHandover && u.group != "" && handovers[u.group] != Starting {
			handovers[u.group] = handover
		}
	}
	if j.timer != nil {
		j.timer.Stop()
	}
	if wakeAt != uptime.Never {
		j.timer = time.AfterFunc(wakeAt.Sub(now), j.changed)
	}
	return handovers
}

// isReplacing reports whether the former unit of a unit's group has yet to stop. The two may need the same port. The caller holds mu.
func (j *unitJobs) isReplacing(name string, permits map[string]lease.UnitPermit) bool {
	for other := range permits {
		if other != name && j.units[other] != nil && j.units[other].group == j.units[name].group {
			return true
		}
	}
	return false
}

// follow adds the units of a specification. The caller holds mu.
func (j *unitJobs) follow(view *state.State) {
	for name, g := range view.Catalog().ByService {
		if j.units[name] == nil {
			j.units[name] = &unit{}
		}
		j.units[name].group = g.Name
	}
}

// start runs a job. The caller holds mu.
func (j *unitJobs) start(name string, job unitJob, in unitInput) {
	ctx, cancel := context.WithCancel(context.Background())
	u := j.units[name]
	u.job, j.cancels[name] = job, cancel
	j.workers.Go(func() {
		defer j.changed()
		defer cancel()
		result := j.run(ctx, name, job, in)
		j.mu.Lock()
		defer j.mu.Unlock()
		u.finish(result, j.clock.Now())
		delete(j.cancels, name)
		if job == freeUnit && result.err == nil {
			delete(j.units, name)
		}
	})
}

func (j *unitJobs) run(ctx context.Context, name string, job unitJob, in unitInput) (result unitResult) {
	switch job {
	case startUnit:
		return j.startUnit(ctx, name)
	case stopUnit:
		return unitResult{err: j.stopUnit(ctx, name, in)}
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if job == freeUnit {
		return unitResult{err: j.systemd.Free(ctx, name)}
	}
	result.isRunning, result.err = j.systemd.Reserve(ctx, name)
	return result
}

// startUnit counts a unit that has failed to start as running. Its check reports the failure like any later one.
func (j *unitJobs) startUnit(ctx context.Context, name string) unitResult {
	began := time.Now()
	err := j.permits.Permit(name)
	if errors.Is(err, script.ErrLeaseEnded) {
		loop.Sleep(ctx, minRetryInterval)
		return unitResult{}
	}
	if err == nil {
		err = j.systemd.Start(ctx, name)
	}
	switch log := j.log.With("unit", name, "took", time.Since(began).Round(time.Millisecond)); {
	case ctx.Err() != nil:
		log.Warn("gave up waiting for the service to start")
		return unitResult{}
	case err != nil:
		// A unit that was running before would otherwise go on without a keeper.
		log.Error("service failed to start", "error", errors.Join(err, j.systemd.Stop(ctx, name)))
	default:
		log.Info("service started")
	}
	return unitResult{isRunning: true}
}

// stopUnit lets systemd stop a unit in its own time, unless clients are waiting. Whatever is left of it then is killed.
func (j *unitJobs) stopUnit(ctx context.Context, name string, in unitInput) error {
	began := time.Now()
	wasKilled := in.permit != nil && in.permit.HasExpired
	if in.permit != nil && (in.isUrgent || wasKilled) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, releaseAfterFailure)
		defer cancel()
	}
	err := errors.Join(j.systemd.Stop(ctx, name), j.permits.Revoke(name))
	switch log := j.log.With("unit", name, "took", time.Since(began).Round(time.Millisecond)); {
	case wasKilled:
		log.Warn("service was killed, because the lease had nearly ended")
	case err != nil:
		log.Warn("service did not stop cleanly", "error", err)
	default:
		log.Info("service stopped")
	}
	return err
}

// interrupted returns the groups whose unit has been killed for lack of a lease, or is being stopped or started. Their checks end once
// the node's report says so, but an event can fail them before that.
func (j *unitJobs) interrupted() map[string]bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.units) == 0 {
		return nil
	}
	groups := map[string]bool{}
	permits := j.permits.Permitted()
	for name, u := range j.units {
		groups[u.group] = groups[u.group] || permits[name].HasExpired || j.waiting[u.group] != NoHandover
	}
	return groups
}

// inUse returns the groups whose unit has a permit or is getting one, and the addresses on which those permits rely.
func (j *unitJobs) inUse() (groups map[string]bool, addresses map[netip.Addr]bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.units) == 0 {
		return nil, nil
	}
	groups, addresses = map[string]bool{}, map[netip.Addr]bool{}
	permits := j.permits.Permitted()
	for name, u := range j.units {
		permit, exists := permits[name]
		groups[u.group] = groups[u.group] || exists || u.job == startUnit
		for _, ip := range permit.Addresses {
			addresses[ip] = true
		}
	}
	return groups, addresses
}

// addTo adds the units that this node cannot run to its status. One that is running already may go on until another node can run it.
func (j *unitJobs) addTo(status *Status, view *state.State, node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for name, g := range view.Catalog().ByService {
		var problem string
		if err := j.systemd.MayControl(name); err != nil {
			problem = err.Error()
		} else if u := j.units[name]; u != nil {
			problem = u.problem
		}
		switch {
		case problem == "" || !g.Allows(view.Nodes[node]):
		case status.Groups[g.Name] != 0:
			status.Refused[g.Name] = "it cannot control the service (" + problem + ")"
		default:
			status.Ineligible[g.Name] = "it cannot run the service (" + problem + ")"
		}
	}
}

// shutdown ends all jobs. It kills the units that are still running, unless they are kept for a restart.
func (j *unitJobs) shutdown(isKept bool) {
	j.mu.Lock()
	for _, cancel := range j.cancels {
		cancel()
	}
	if j.timer != nil {
		j.timer.Stop()
	}
	j.mu.Unlock()
	j.workers.Wait()
	if isKept {
		return
	}
	for name := range j.permits.Permitted() {
		j.log.Warn("killing a service that has not stopped", "unit", name, "error", j.permits.Revoke(name))
	}
}
