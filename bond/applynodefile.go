package bond

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Build creates or changes the bonds of the node file when the daemon starts, one after another. If a bond exists but
// cannot be changed as configured, Views reports the problem: the host may depend on that bond for its network. If a
// bond does not exist and cannot be created, Build returns the error.
func (l *Monitor) Build(ctx context.Context, configs []Config) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	l.set(configs)
	for _, c := range configs {
		_, _, err := l.apply(ctx, c, func(string) {})
		if err == nil {
			continue
		}
		now, readErr := l.reader.one(c.Name)
		if readErr != nil || now.Kind != "bond" {
			return errors.Join(fmt.Errorf("build the bonds of the node file: %w", err), readErr)
		}
		l.log.Error("a bond differs from the node file and could not be changed", "bond", c.Name, "error", err)
		l.mu.Lock()
		l.problems[c.Name] = err.Error()
		l.mu.Unlock()
	}
	return l.Refresh()
}

// set replaces the configurations of the node file's bonds.
func (l *Monitor) set(configs []Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.configs)
	clear(l.problems)
	for _, c := range configs {
		l.configs[c.Name] = c
	}
}

// PlannedBond is the planned or executed change of one bond.
type PlannedBond struct {
	Bond    string   `json:"bond"`
	Changes []string `json:"changes"`           // in order; empty: the bond is as configured
	Skipped string   `json:"left,omitempty"`    // the reason why the bond is not changed
	Problem string   `json:"problem,omitempty"` // the reason why the bond cannot be as configured
}

// PlanAll returns what Apply would do. It changes nothing.
func PlanAll(configs []Config) []PlannedBond {
	steps := make([]PlannedBond, 0, len(configs))
	for _, c := range configs {
		changes, left, err := Next(c)
		step := PlannedBond{Bond: c.Name, Changes: texts(changes), Skipped: left}
		if err != nil {
			step.Problem = err.Error()
		}
		steps = append(steps, step)
	}
	return steps
}

func texts(changes []Change) []string {
	list := make([]string, len(changes))
	for i, c := range changes {
		list[i] = c.String()
	}
	return list
}

// Apply changes all bonds as configured, or none. It calls keep after the changes. If keep returns an error, all
// changes are undone.
func (l *Monitor) Apply(ctx context.Context, configs []Config, say func(string), keep func() error) ([]PlannedBond, error) {
	if !l.changing.TryLock() {
		return nil, errors.New("another change of the bonds is under way; wait until it is done, and try again")
	}
	defer l.changing.Unlock()
	var steps []PlannedBond
	var undo []Undo
	for _, c := range configs {
		step, back, err := l.apply(ctx, c, say)
		if err != nil {
			return nil, errors.Join(err, l.undo(undo))
		}
		steps, undo = append(steps, step), append(undo, back)
	}
	if slices.ContainsFunc(steps, func(s PlannedBond) bool { return len(s.Changes) > 0 }) {
		l.refresh()
		if err := keep(); err != nil {
			return nil, errors.Join(err, l.undo(undo))
		}
	}
	l.set(configs)
	return steps, l.Refresh()
}

func (l *Monitor) apply(ctx context.Context, c Config, say func(string)) (PlannedBond, Undo, error) {
	_, left, _ := Next(c) // Apply returns the same error
	changes, undo, err := Apply(ctx, c)
	step := PlannedBond{Bond: c.Name, Changes: texts(changes), Skipped: left}
	for _, text := range step.Changes {
		l.log.Info("bond: "+text, "bond", c.Name)
		say(c.Name + ": " + text)
	}
	return step, undo, err
}

// undo undoes the changes of several bonds, the last one first.
func (l *Monitor) undo(changes []Undo) error {
	var errs []error
	for _, u := range slices.Backward(changes) {
		for _, text := range texts(u.Changes) {
			l.log.Info("bond: undoing a change: " + text)
		}
		errs = append(errs, u.Run())
	}
	l.refresh()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("undo the changes: %w", err)
	}
	return nil
}

func (l *Monitor) refresh() {
	if err := l.Refresh(); err != nil {
		l.log.Warn("cannot read the state of the links", "error", err)
	}
}

// Failover makes a member of a bond the active one.
func (l *Monitor) Failover(name, member string) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	before, err := l.reader.one(name)
	if err != nil {
		return err
	}
	if err := Failover(name, member); err != nil {
		return err
	}
	l.mu.Lock()
	l.record(name, fmt.Sprintf("an operator made %s the active member instead of %s", member, before.Active))
	l.mu.Unlock()
	return l.Refresh()
}
