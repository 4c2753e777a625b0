package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"vipd/cluster/core/state"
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

// AddressesMayStay reports whether a restart-hold lets the addresses stay on the host when this process ends.
func (c *Core) AddressesMayStay() bool { return c.Lease.ExtendedUntil() != 0 && c.Gate.IsOpen() }

// LeaveAddresses passes the lease and the addresses to the next process. Call it after Run has returned, if the gate is
// kept for a restart. It removes the addresses instead if that fails, or if failed is not nil, and returns the error.
func (c *Core) LeaveAddresses(failed error) error {
	err := failed
	if err == nil {
		err = c.saveRestartHold()
	}
	if err != nil {
		c.Gate.CancelKeep()
		c.server.Clear()
	}
	return err
}

func (c *Core) saveRestartHold() error {
	suspended := c.Clock.Suspended()
	if c.Lease.WasSuspended() {
		return errors.New("keep the addresses for a restart: the machine was suspended")
	}
	leaseState, err := json.Marshal(c.Lease.ClientState())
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
