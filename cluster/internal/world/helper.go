package world

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// Script stands in for an executable that a daemon runs on a host. It must return soon after ctx ends.
type Script func(ctx context.Context, h *Host) error

type commandKey struct{}

// variable returns a variable in the environment of the Script that has ctx.
func variable(ctx context.Context, name string) string {
	return ctx.Value(commandKey{}).(script.Command).Variable(name)
}

// Install makes a script available on all hosts.
func (w *World) Install(path string, s Script) { w.scripts.Store(path, s) }

// ignoresSIGTERMFor is how long a prepare or release script survives its cancellation: until the helper sends SIGKILL.
const ignoresSIGTERMFor = 2 * time.Second

// helper is a daemon's helper process. It runs the installed scripts, and acts when the daemon's alarms ring, even if the
// daemon is stopped or dead. The world's mu guards it.
type helper struct {
	daemon                    *process
	scriptAlarm, addressAlarm *alarm
	will                      []platform.Datagram
}

func newHelper(daemon *process) *helper {
	h := &helper{daemon: daemon}
	h.scriptAlarm = &alarm{daemon: daemon, ring: h.killLeased}
	h.addressAlarm = &alarm{daemon: daemon, ring: h.removeAddresses}
	return h
}

// hookRun is a prepare or release script that is running.
type hookRun struct {
	addresses []netip.Addr
	kill      context.CancelFunc
	leased    bool // the helper kills it when the lease ends
}

func (h *helper) removeAddresses() {
	host := h.daemon.host
	before := len(host.addresses)
	host.world.change(host, func() {
		host.addresses = slices.DeleteFunc(host.addresses, func(a hostAddress) bool { return a.owner == h.daemon })
	})
	if len(host.addresses) < before {
		host.notifyWatchers()
	}
}

func (h *helper) killLeased() {
	if h.daemon.host.newest != h.daemon {
		return // The scripts belong to a later daemon.
	}
	h.daemon.host.hooks = slices.DeleteFunc(h.daemon.host.hooks, func(run *hookRun) bool {
		if run.leased {
			run.kill()
		}
		return run.leased
	})
}

// MayRun implements script.Executor.
func (h *helper) MayRun(path string) error {
	_, err := h.find(path)
	return err
}

// Exec implements script.Executor.
func (h *helper) Exec(ctx context.Context, c script.Command) (string, error) {
	run, err := h.find(c.Path)
	if err != nil {
		return "", err
	}
	alive, kill := context.WithCancel(context.Background())
	defer kill()
	hook := &hookRun{addresses: addressesIn(c.Env), kill: kill}
	if err := h.daemon.call(func() error { return h.start(c, hook) }); err != nil {
		return "", err
	}
	defer h.forget(hook)

	scriptCtx, cancel := context.WithCancel(context.WithValue(ctx, commandKey{}, c))
	defer cancel()
	context.AfterFunc(alive, cancel)
	err = run(scriptCtx, h.daemon.host)
	if c.Leased && ctx.Err() != nil {
		select {
		case <-alive.Done():
		case <-time.After(ignoresSIGTERMFor):
		}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil && alive.Err() != nil:
		return "", script.ErrLeaseEnded
	}
	return "", err
}

// start records the start of a script, unless it needs a lease that has ended.
func (h *helper) start(c script.Command, hook *hookRun) error {
	host := h.daemon.host
	hook.leased = c.Leased
	if c.Leased && h.scriptAlarm.at <= host.kernelTime.now() {
		return script.ErrLeaseEnded
	}
	if c.Variable("VIPD_HOOK") != "" && c.Variable("VIPD_LATE") != "1" {
		host.hooks = append(host.hooks, hook)
	}
	host.world.note("%s runs %s", host.Name, c.Path)
	return nil
}

func (h *helper) forget(hook *hookRun) {
	host := h.daemon.host
	host.world.mu.Lock()
	defer host.world.mu.Unlock()
	host.hooks = slices.DeleteFunc(host.hooks, func(other *hookRun) bool { return other == hook })
}

func (h *helper) find(path string) (Script, error) {
	value, _ := h.daemon.host.world.scripts.Load(path)
	s, ok := value.(Script)
	if !ok {
		return nil, fmt.Errorf("%s is not installed", path)
	}
	return s, nil
}

// addressesIn returns the group's addresses from the environment of a script.
func addressesIn(env []string) (addresses []netip.Addr) {
	for _, variable := range env {
		if prefixes, found := strings.CutPrefix(variable, "VIPD_ADDRESSES="); found {
			for prefix := range strings.FieldsSeq(prefixes) {
				addresses = append(addresses, netip.MustParsePrefix(prefix).Addr())
			}
		}
	}
	return addresses
}
