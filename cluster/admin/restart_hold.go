package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/loop"
	"vipd/cluster/promise"
	"vipd/cluster/state"
	hostclock "vipd/vip/clock"
)

// Bounds of a restart-hold.
const (
	minHold  = time.Second
	holdLook = 10 * time.Millisecond
	// holdSlack is how much earlier the promises may end: they are asked for in steps.
	holdSlack = 200 * time.Millisecond
)

// RestartHold returns when a majority has promised this node's addresses until the end of the restart-hold.
func (m handler) RestartHold(ctx context.Context, r api.RestartHoldRequest, progress api.Progress) (api.RestartHoldResult, error) {
	request := holdRequest{
		length: r.Duration, profile: m.View().Profile, fenced: m.Options.Fence, inTouch: m.HasLease(), pending: m.Keeper.AdoptionPending(),
	}
	for group := range m.Routers.Status() {
		request.vrrp = group
	}
	if err := request.refuse(); err != nil {
		return api.RestartHoldResult{}, err
	}
	until := m.Clock.Now().Add(r.Duration)
	m.Keeper.ExtendUntil(until)
	progress(fmt.Sprintf("asking the voters for promises of %v", r.Duration))
	if err := m.awaitExtendedLease(ctx, r.Duration, until); err != nil {
		m.Keeper.ExtendUntil(0)
		return api.RestartHoldResult{}, err
	}
	return api.RestartHoldResult{Left: hostclock.TimeoutWithin(until.Sub(m.Clock.Now())), Groups: m.View().AssignedTo(m.Self.Node)}, nil
}

// holdRequest has everything that decides about a restart-hold.
type holdRequest struct {
	length  time.Duration
	profile state.Profile
	vrrp    string // a group that this node shares by VRRP; "": none
	fenced  bool
	inTouch bool
	pending bool // this node's state is older than what the previous process acted on
}

func (r holdRequest) refuse() error {
	switch {
	case r.vrrp != "":
		return fmt.Errorf("%s is shared by VRRP, and routers outside would take it over while this daemon is away; move it to another node first", r.vrrp)
	case r.length < minHold || r.length > state.MaxLease:
		return fmt.Errorf("a restart-hold lasts %v to %v, not %v", minHold, state.MaxLease, r.length)
	case r.length <= r.profile.Lease:
		return fmt.Errorf("the profile's lease of %v is not shorter than %v: ask for longer", r.profile.Lease, r.length)
	case !r.fenced:
		return errors.New("this node runs with `fence: none`: nothing would keep its addresses from answering after the restart-hold, should the daemon not come back")
	case !r.inTouch:
		return errors.New("no majority of the voters answers this node; `vipctl status` says why")
	case r.pending:
		return errors.New("this node has just restarted and does not know the cluster's state yet; try again in a moment")
	}
	return nil
}

// awaitExtendedLease records the extended lease in the state, so that the cluster waits for its end before it changes the
// voters, and then waits until a majority has promised the addresses for that long.
func (m handler) awaitExtendedLease(ctx context.Context, d time.Duration, until promise.Instant) error {
	longest := d
	if me := m.Self.EntryIn(m.View()); me != nil {
		longest = max(d, me.ExtendedLease) // what was promised for an earlier hold lasts
	}
	if err := m.Proposer.Commit(ctx, state.Command{ExtendLease: &state.ExtendLease{Node: m.Self.Node, Lease: longest}}); err != nil {
		return fmt.Errorf("announce the long lease: %w", err)
	}
	for m.Keeper.Status().Expiry.Before(until.Add(-holdSlack)) {
		if !m.HasLease() {
			return errors.New("this node lost the majority meanwhile")
		}
		if !loop.Sleep(ctx, holdLook) {
			return fmt.Errorf("wait until a majority of the voters promises the addresses for %v: %w", d, context.Cause(ctx))
		}
	}
	return nil
}
