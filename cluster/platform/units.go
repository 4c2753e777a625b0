package platform

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// Systemd controls the host's units. No call can make a reserved unit run without a [Permit].
type Systemd interface {
	// State returns the state of any unit.
	State(ctx context.Context, unit string) (UnitState, error)
	// Watch calls changed when the result of State may have changed. It returns when ctx ends, or with an error.
	Watch(ctx context.Context, unit string, changed func()) error
	// MayControl returns an error unless the node file lets the daemon control a unit.
	MayControl(unit string) error
	// Check returns an error unless a unit could be reserved. It changes nothing.
	Check(ctx context.Context, unit string) error
	// Reserve makes systemd refuse to start a unit without a permit, also after a reboot. It reports whether the unit is running.
	Reserve(ctx context.Context, unit string) (isRunning bool, err error)
	// Free undoes Reserve.
	Free(ctx context.Context, unit string) error
	// Reserved lists the units for which Reserve is in effect.
	Reserved() []string
	// Start and Stop return when systemd has finished the job. If ctx ends first, the job goes on.
	Start(ctx context.Context, unit string) error
	Stop(ctx context.Context, unit string) error
}

// UnitState is what a health check needs to know about a unit.
type UnitState struct {
	IsActive bool
	// IsRestarting is set while systemd has a job that will make the unit active, unless a crash has caused that.
	IsRestarting bool
	Text         string // such as "failed (exit-code)"
}

// Permits are the permissions of units to run on this host. They outlast the daemon.
type Permits interface {
	// Open returns a unit's permit. A new one permits nothing until its alarm is set.
	Open(unit string) (Permit, error)
	// Existing lists the units whose permits have not been revoked.
	Existing() []string
}

// Permit lets a unit run until an alarm rings. The unit is then killed, even if the daemon hangs or is dead. Setting the alarm
// afterwards has no effect.
type Permit interface {
	Alarm
	// Remaining returns the time until the alarm rings.
	Remaining() time.Duration
	// SetAddresses records the addresses on whose grants the unit relies, and Addresses returns them to the next process.
	SetAddresses([]netip.Addr) error
	Addresses() []netip.Addr
	// Revoke makes the alarm ring, and returns when the unit has been killed.
	Revoke() error
	// Close leaves the permit as it is.
	Close() error
}

// NoUnits is the Systemd and the Permits of a node that has neither.
type NoUnits struct{}

// ErrNoSystemd is why a daemon that was started in another way cannot use units.
var ErrNoSystemd = errors.New("the daemon does not run under systemd")

// State implements Systemd.
func (NoUnits) State(context.Context, string) (UnitState, error) { return UnitState{}, ErrNoSystemd }

// Watch implements Systemd.
func (NoUnits) Watch(ctx context.Context, _ string, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

// MayControl implements Systemd.
func (NoUnits) MayControl(string) error { return ErrNoSystemd }

// Check implements Systemd.
func (NoUnits) Check(context.Context, string) error { return ErrNoSystemd }

// Reserve implements Systemd.
func (NoUnits) Reserve(context.Context, string) (bool, error) { return false, ErrNoSystemd }

// Free implements Systemd.
func (NoUnits) Free(context.Context, string) error { return nil }

// Reserved implements Systemd.
func (NoUnits) Reserved() []string { return nil }

// Start implements Systemd.
func (NoUnits) Start(context.Context, string) error { return ErrNoSystemd }

// Stop implements Systemd.
func (NoUnits) Stop(context.Context, string) error { return nil }

// Open implements Permits.
func (NoUnits) Open(string) (Permit, error) { return nil, ErrNoSystemd }

// Existing implements Permits.
func (NoUnits) Existing() []string { return nil }
