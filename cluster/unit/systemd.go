package unit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"vipd/cluster/platform"
	"vipd/cluster/script"
)

// Systemd implements [platform.Systemd] with systemctl and a [Bus]. As root, neither needs a D-Bus daemon.
type Systemd struct {
	programs script.Executor
	allowed  atomic.Pointer[[]string]
}

// NewSystemd returns a Systemd that may control the given units.
func NewSystemd(programs script.Executor, allowed []string) *Systemd {
	s := &Systemd{programs: programs}
	s.Allow(allowed)
	return s
}

// Allow replaces the units that may be controlled.
func (s *Systemd) Allow(units []string) { s.allowed.Store(&units) }

// MayControl implements [platform.Systemd].
func (s *Systemd) MayControl(unit string) error {
	if !slices.Contains(*s.allowed.Load(), unit) {
		return fmt.Errorf("%s is not under `services` in its node file", unit)
	}
	return nil
}

// show returns properties of a unit, by name; see org.freedesktop.systemd1(5).
func (s *Systemd) show(ctx context.Context, unit string, names ...string) (map[string]string, error) {
	output, err := s.run(ctx, "systemctl", "show", "--property="+strings.Join(names, ","), "--", unit)
	properties := map[string]string{}
	for line := range strings.SplitSeq(output, "\n") {
		name, value, _ := strings.Cut(line, "=")
		properties[name] = value
	}
	return properties, err
}

// State implements [platform.Systemd].
func (s *Systemd) State(ctx context.Context, unit string) (state platform.UnitState, err error) {
	text, err := s.query(ctx, unit)
	if err == nil {
		err = json.Unmarshal([]byte(text), &state)
	}
	return state, err
}

// Watch implements [platform.Systemd].
func (s *Systemd) Watch(ctx context.Context, unit string, changed func()) error {
	for known := ""; ; changed() {
		var err error
		if known, err = s.query(ctx, unit, known); err != nil {
			return err
		}
	}
}

// query has the root helper call [Bus.Query].
func (s *Systemd) query(ctx context.Context, args ...string) (string, error) {
	return s.programs.Exec(ctx, script.Command{Path: StateQuery, Args: args, System: true})
}

// Reserve implements [platform.Systemd].
func (s *Systemd) Reserve(ctx context.Context, unit string) (isRunning bool, err error) {
	p, err := s.examine(ctx, unit)
	if err != nil {
		return false, err
	}
	if text, _ := os.ReadFile(dropInOf(unit)); string(text) != dropIn || !slices.Contains(strings.Fields(p["Requisite"]), keeperOf(unit)) {
		if err := s.addDropIn(ctx, unit); err != nil {
			return false, fmt.Errorf("cannot write %s: %w", dropInOf(unit), err)
		}
		if p, err = s.examine(ctx, unit); err != nil { // The unit may have started in the meantime.
			return false, err
		}
	}
	if state := p["ActiveState"]; state != "inactive" && state != "failed" {
		return true, nil
	}
	_, err = s.run(ctx, "sh", "-c", resetUnit, "vipd", keeperOf(unit), unit)
	return false, err
}

// resetUnit removes what would spoil the next start of a unit: a keeper that is about to stop it, and the limit on starts.
const resetUnit = `systemctl stop -- "$1" && { systemctl reset-failed -- "$2" 2>/dev/null || :; }`

// Check implements [platform.Systemd].
func (s *Systemd) Check(ctx context.Context, unit string) error {
	_, err := s.examine(ctx, unit)
	return err
}

// examine returns the properties of a unit that a keeper would be able to kill.
func (s *Systemd) examine(ctx context.Context, unit string) (map[string]string, error) {
	if err := s.MayControl(unit); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers")); err != nil {
		return nil, errors.New("the host does not use cgroup v2")
	}
	p, err := s.show(ctx, unit, "Id", "LoadState", "ActiveState", "Type", "Requisite", "ConsistsOf")
	switch parts := strings.Fields(p["ConsistsOf"]); {
	case err != nil:
		return nil, err
	case p["LoadState"] == "not-found":
		return nil, fmt.Errorf("%s is not installed", unit)
	case p["LoadState"] != "loaded":
		return nil, fmt.Errorf("%s is in the state %q", unit, p["LoadState"])
	case p["Id"] != unit:
		return nil, fmt.Errorf("%s is an alias; name %s instead", unit, p["Id"])
	case p["Type"] == "oneshot" && len(parts) > 0:
		return nil, fmt.Errorf("%s only starts other units; name %s instead", unit, parts[0])
	}
	return p, nil
}

// Start implements [platform.Systemd].
func (s *Systemd) Start(ctx context.Context, unit string) error {
	if err := s.MayControl(unit); err != nil {
		return err
	}
	_, err := s.run(ctx, "systemctl", "start", "--", keeperOf(unit), unit)
	return err
}

// stopUnit stops a unit. During a shutdown, its job would wait for those of other units, which wait for the handover.
const stopUnit = `[ "$(systemctl is-system-running)" != stopping ] || mode=--job-mode=ignore-dependencies
exec systemctl stop $mode -- "$1"`

// Stop implements [platform.Systemd]. It also stops a reserved unit that has been taken out of the node file.
func (s *Systemd) Stop(ctx context.Context, unit string) error {
	if err := s.MayControl(unit); err != nil && !slices.Contains(s.Reserved(), unit) {
		return err
	}
	_, err := s.run(ctx, "sh", "-c", stopUnit, "vipd", unit)
	return err
}
