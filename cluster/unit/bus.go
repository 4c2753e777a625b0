package unit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sync/singleflight"

	"vipd/cluster/loop"
	"vipd/cluster/platform"
)

// StateQuery is the name under which the root helper offers [Bus.Query].
const StateQuery = "unit-state"

// See org.freedesktop.systemd1(5). The private socket needs no D-Bus daemon, and gets all of systemd's signals unasked.
const (
	privateSocket    = "unix:path=/run/systemd/private"
	systemdName      = "org.freedesktop.systemd1"
	managerPath      = "/org/freedesktop/systemd1"
	unitInterface    = systemdName + ".Unit"
	serviceInterface = systemdName + ".Service"
	propertiesPrefix = "org.freedesktop.DBus.Properties."
)

// Bus reads the state of units from systemd, which takes a thirtieth of the time of systemctl. Only root can use it. Its zero value
// connects when it is first used, and again after `systemctl daemon-reexec`.
type Bus struct {
	connecting singleflight.Group
	current    *connection // Only a call within connecting uses it.
}

// connection is one connection to systemd. It implements [dbus.SignalHandler].
type connection struct {
	*dbus.Conn
	changed sync.Map // a *loop.Topic for the dbus.ObjectPath of each unit that has been queried
}

// Query returns the [platform.UnitState] of the unit args[0] as JSON. If there is a second argument, it first waits until the
// result differs from that.
func (b *Bus) Query(ctx context.Context, args []string) (text string, err error) {
	c, err := b.connection(ctx)
	if err != nil {
		return "", fmt.Errorf("connect to systemd: %w", err)
	}
	var path dbus.ObjectPath // The signals of an alias come from its unit.
	if err := c.Object(systemdName, managerPath).CallWithContext(ctx, systemdName+".Manager.LoadUnit", 0, args[0]).Store(&path); err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.Context(), func() { cancel(dbus.ErrClosed) })()
	changed, _ := c.changed.LoadOrStore(path, new(loop.Topic))
	err = loop.Await(ctx, func() (bool, error) {
		state, err := c.state(ctx, path)
		data, _ := json.Marshal(state)
		text = string(data)
		return !slices.Contains(args[1:], text), err
	}, changed.(*loop.Topic))
	return text, err
}

// connection returns when ctx ends, although systemd accepts no connection while it reloads.
func (b *Bus) connection(ctx context.Context) (*connection, error) {
	select {
	case result := <-b.connecting.DoChan("", func() (any, error) { return b.connect() }):
		return result.Val.(*connection), result.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (b *Bus) connect() (*connection, error) {
	if b.current != nil && b.current.Connected() {
		return b.current, nil
	}
	c := &connection{}
	var err error
	if c.Conn, err = dbus.Dial(privateSocket, dbus.WithSignalHandler(c)); err != nil {
		return nil, err
	}
	if err := c.Auth([]dbus.Auth{dbus.AuthExternal("0")}); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	b.current = c
	return c, nil
}

// DeliverSignal ignores UnitNew and UnitRemoved, which each query of an inactive unit causes.
func (c *connection) DeliverSignal(_, _ string, signal *dbus.Signal) {
	if changed, isWatched := c.changed.Load(signal.Path); isWatched && signal.Name == propertiesPrefix+"PropertiesChanged" {
		changed.(*loop.Topic).Notify()
	}
}

// state counts a unit as active if `systemctl is-active` would.
func (c *connection) state(ctx context.Context, path dbus.ObjectPath) (platform.UnitState, error) {
	text, err := property[string](ctx, c, path, unitInterface, "ActiveState")
	if err != nil || isActive(text) {
		return platform.UnitState{IsActive: err == nil, Text: text}, err
	}
	// One call returns the state together with its job, which may end at any moment.
	var all map[string]dbus.Variant
	if err := c.Object(systemdName, path).CallWithContext(ctx, propertiesPrefix+"GetAll", 0, unitInterface).Store(&all); err != nil {
		return platform.UnitState{}, err
	}
	var loadState string
	var job struct {
		ID   uint32
		Path dbus.ObjectPath
	}
	if err := errors.Join(all["ActiveState"].Store(&text), all["LoadState"].Store(&loadState), all["Job"].Store(&job)); err != nil {
		return platform.UnitState{}, err
	}
	state := platform.UnitState{IsActive: isActive(text), Text: text}
	switch {
	case state.IsActive:
	case loadState != "loaded":
		state.Text = loadState
	case job.ID != 0:
		// A restart job turns into a start job when the unit has stopped. A job that has vanished has done one or the other.
		kind, err := property[string](ctx, c, job.Path, systemdName+".Job", "JobType")
		if errors.As(err, new(dbus.Error)) {
			return c.state(ctx, path)
		}
		state.IsRestarting = (kind == "restart" || kind == "start") && !c.hasCrashed(ctx, path, text)
		return state, cmp.Or(err, ctx.Err())
	default:
		if result, _ := property[string](ctx, c, path, serviceInterface, "Result"); result != "" && result != "success" {
			state.Text += " (" + result + ")"
		}
	}
	return state, ctx.Err()
}

// hasCrashed reports whether a service is starting because of Restart=. A start that somebody has asked for resets the counter.
func (c *connection) hasCrashed(ctx context.Context, path dbus.ObjectPath, activeState string) bool {
	restarts, _ := property[uint32](ctx, c, path, serviceInterface, "NRestarts") // Other kinds of unit have none.
	return activeState == "activating" && restarts > 0
}

func isActive(state string) bool {
	return slices.Contains([]string{"active", "reloading", "refreshing"}, state)
}

func property[T any](ctx context.Context, c *connection, path dbus.ObjectPath, iface, name string) (value T, err error) {
	err = c.Object(systemdName, path).CallWithContext(ctx, propertiesPrefix+"Get", 0, iface, name).Store(&value)
	return value, err
}
