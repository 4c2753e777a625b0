package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/core/state"
	"vipd/cluster/uptime"
	"vipd/storage"
	"vipd/vip"
)

// SetStopping keeps this process from registering itself again after [Core.AnnounceStop], or ends that.
func (c *Core) SetStopping(stopping bool) { c.registration.SetStopping(stopping) }

// AnnounceStop commits that this daemon is stopping.
func (c *Core) AnnounceStop(ctx context.Context) error {
	ended := &state.Ended{Processes: []state.Process{{Node: c.Self.Node, Incarnation: c.Self.Incarnation}}}
	result, err := c.Proposer.Propose(ctx, state.Command{At: time.Now(), By: c.Self.Node, Ended: ended})
	switch {
	case errors.Is(err, state.ErrUnknownNode):
		return nil // This node has left the cluster.
	case errors.Is(result.Err, state.ErrNotRunning):
		result.Err = nil // the leader has already declared this process ended
	}
	if err := errors.Join(err, result.Err); err != nil {
		return fmt.Errorf("tell the cluster that this daemon is stopping: %w", err)
	}
	return nil
}

// KeptUntil returns until when this host would keep its lease and its addresses if the daemon stopped now.
//
// The lease alone does not tell. Any quorum of the voters extends the lease, but an address lasts only as long as the
// voters that grant that very address have extended theirs, and a voter may lag behind the log or grant it to another node.
func (c *Core) KeptUntil() uptime.Instant {
	until := c.Lease.Status().Expiry
	if len(c.server.OnHost()) > 0 {
		until = min(until, c.Gate.Fence.Status().ArmedUntil)
	}
	return until
}

// AddressesMayStay reports whether a restart-hold lets the addresses stay on the host when this process ends. It returns
// false if the hold is nearly over, because a handover then costs less than a restart that comes too late.
func (c *Core) AddressesMayStay() bool {
	outlastsLease := c.KeptUntil().Sub(c.Clock.Now()) > c.View().Profile.Lease
	return c.Clock.Now().Before(c.RestartHold.Until()) && c.Gate.Fence.Status().IsOpen && outlastsLease
}

// LeaveAddresses passes the lease and the addresses to the next process. Call it after Run has returned, if they are
// kept for a restart. It removes the addresses instead if that fails, or if failed is not nil, and returns the error.
func (c *Core) LeaveAddresses(failed error) error {
	err := failed
	if err == nil {
		err = c.saveRestartHold()
	}
	if err != nil {
		c.RestartHold.Keep(false)
		c.Gate.Shut()
		c.server.Clear()
	}
	return err
}

func (c *Core) saveRestartHold() error {
	suspended := c.Clock.Suspended()
	if c.manager.WasSuspended() {
		return errors.New("keep the addresses for a restart: the machine was suspended")
	}
	if _, err := c.will.Suspend(); err != nil {
		return fmt.Errorf("keep the addresses for a restart: %w", err)
	}
	leaseState, err := json.Marshal(c.Lease.State())
	if err != nil {
		return fmt.Errorf("keep the addresses for a restart: %w", err)
	}
	return c.host.SaveHold(storage.RestartHold{
		LeaseState: leaseState,
		Index:      c.View().Index,
		Suspended:  suspended,
		Addresses:  vip.IPs(c.server.OnHost()),
	})
}

// Kept reports whether the fence and the addresses stay in place when the daemon exits.
func (c *Core) Kept() bool { return c.RestartHold.Kept() }

// AdoptionPending reports whether this process has adopted addresses under a restart-hold and has not caught up with
// the previous process's view yet.
func (c *Core) AdoptionPending() bool { return c.RestartHold.AdoptionPending(c.View(), c.Clock.Now()) }
