package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/cluster/uptime"
	hostclock "vipd/vip/clock"
)

const (
	minHold = time.Second
	// holdPollInterval is how often RestartHold checks whether the voters have extended the lease.
	holdPollInterval = 10 * time.Millisecond
	// holdSlack is how much earlier than requested the extended lease may end. Leases are requested in steps.
	holdSlack = 200 * time.Millisecond
)

// RestartHold extends this node's lease so that its daemon can restart without a failover. It returns when a quorum
// has granted the extension.
func (h handler) RestartHold(
	ctx context.Context, r api.RestartHoldRequest, progress api.Progress,
) (api.RestartHoldResult, error) {
	in := h.input()
	own := in.Peers[h.Self.Node].Report
	if own == nil {
		return api.RestartHoldResult{}, errors.New("this node has not finished joining the cluster; try again in a moment")
	}
	request := holdRequest{
		duration:   r.Duration,
		profile:    in.State.Profile,
		fenced:     in.Local.Fence.Enforced,
		hasLease:   h.Lease.HasLease(),
		catchingUp: h.Local.AdoptionPending(),
	}
	for group := range own.Routers {
		request.vrrpGroup = group
	}
	for group := range own.AttachFailed {
		if own.IsAttaching(group) { // The next process would take the group for attached.
			return api.RestartHoldResult{}, fmt.Errorf("the network is still moving %s to this host; try again when that has ended", group)
		}
	}
	if err := request.validate(); err != nil {
		return api.RestartHoldResult{}, err
	}
	until := h.Clock.Now().Add(r.Duration)
	h.Hold.ExtendUntil(until)
	progress(fmt.Sprintf("asking the voters for a lease of %v", r.Duration))
	if err := h.awaitExtendedLease(ctx, r.Duration, until); err != nil {
		h.Hold.ExtendUntil(0)
		return api.RestartHoldResult{}, err
	}
	return api.RestartHoldResult{
		Left:   hostclock.TimeoutWithin(until.Sub(h.Clock.Now())),
		Groups: h.Replica.View().AssignedTo(h.Self.Node),
	}, nil
}

// holdRequest has everything that decides whether a restart-hold is allowed.
type holdRequest struct {
	duration   time.Duration
	profile    state.Profile
	vrrpGroup  string // any group for which this node runs a virtual router; empty if there is none
	fenced     bool
	hasLease   bool
	catchingUp bool // this node's state is older than the one on which the previous process acted
}

func (r holdRequest) validate() error {
	switch {
	case r.vrrpGroup != "":
		return fmt.Errorf("%s uses VRRP, so other routers would take it over during the restart; "+
			"restart vipd without a restart-hold, and it hands its groups over before it stops", r.vrrpGroup)
	case r.duration < minHold || r.duration > state.MaxLease:
		return fmt.Errorf("a restart-hold must last between %v and %v, not %v", minHold, state.MaxLease, r.duration)
	case r.duration <= r.profile.Lease:
		return fmt.Errorf("a restart-hold must be longer than the lease, which is %v", r.profile.Lease)
	case !r.fenced:
		return errors.New("this node runs with `fence: none`, so nothing would block its addresses after the " +
			"restart-hold if the daemon did not return")
	case !r.hasLease:
		return errors.New("this node has no quorum; `vipctl status` shows why")
	case r.catchingUp:
		return errors.New("this node has just restarted and has not caught up yet; try again in a moment")
	}
	return nil
}

// awaitExtendedLease records the extension in the replicated state, so that the leader postpones changes of the
// voters, and then waits until a quorum has granted it and the fence has been extended.
func (h handler) awaitExtendedLease(ctx context.Context, duration time.Duration, until uptime.Instant) error {
	extend := &state.ExtendLease{Node: h.Self.Node, Lease: duration}
	if self := h.Self.EntryIn(h.Replica.View()); self != nil {
		// The promises for an earlier, longer hold are still valid.
		extend.Lease = max(duration, self.ExtendedLease)
	}
	if err := h.Proposer.Commit(ctx, state.Command{ExtendLease: extend}); err != nil {
		return fmt.Errorf("record the restart-hold: %w", err)
	}
	for h.Local.KeptUntil().Before(until.Add(-holdSlack)) {
		if !h.Lease.HasLease() {
			return errors.New("this node lost its quorum while extending the lease")
		}
		if !loop.Sleep(ctx, holdPollInterval) {
			return fmt.Errorf("wait for a quorum to grant a lease of %v: %w", duration, context.Cause(ctx))
		}
	}
	return nil
}
