package bond

import (
	"context"
	"errors"
	"fmt"
)

// maxRounds limits how many times Apply replans. Setting one option can make the driver change others.
const maxRounds = 3

// Undo reverts the changes of Apply, for example if they disconnected the host. It exists only in memory, so the
// process must keep running until then.
type Undo struct {
	Changes []Change // the steps that Run executes, in order

	bond string
	// active is the member that was active before the changes. The driver might otherwise choose one that has a carrier
	// but no connectivity.
	active string
	// options are the bond's options before the changes.
	options map[string]string
}

// Run reverts the changes. After an error it continues, in order to restore as much as possible, and returns all
// errors.
func (u Undo) Run() error {
	var errs []error
	for _, c := range u.Changes {
		if err := c.apply(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c, err))
		}
	}
	if len(u.Changes) > 0 {
		errs = append(errs, u.restoreOptions())
		if u.active != "" {
			u.reactivate()
		}
	}
	return errors.Join(errs...)
}

// restoreOptions restores the options that the driver reset as a side effect of other changes, such as the mode.
func (u Undo) restoreOptions() error {
	now, err := observe(u.bond)
	for _, o := range options {
		was := u.options[o.key]
		is := now.Options[o.key]
		if is != was {
			err = errors.Join(err, setOption(u.bond, o.key, is, was).apply())
		}
	}
	return err
}

// reactivate makes the previous active member active again, as soon as the driver has detected its link. It is best
// effort, because a member without a link cannot be active.
func (u Undo) reactivate() {
	_ = await(func() (bool, error) {
		s, err := readStatus(u.bond)
		if s.Active == u.active {
			return true, err
		}
		return s.Active != "" && Failover(u.bond, u.active) == nil, err
	})
}

// execute applies the changes in order and records how to undo them. It stops at the first error. It checks ctx only
// between changes, because a change must not be interrupted.
func (u *Undo) execute(ctx context.Context, changes []Change) error {
	for _, c := range changes {
		err := ctx.Err()
		if err == nil {
			err = c.apply()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		if c.undo.apply != nil {
			u.Changes = append([]Change{c.inverse()}, u.Changes...)
		}
	}
	return nil
}

// Apply makes a bond match its configuration, which must be valid. It repeats observing, planning and executing until
// the plan is empty, and returns the changes that it made and an Undo for them. On error, it rolls all changes back.
func Apply(ctx context.Context, cfg Config) ([]Change, Undo, error) {
	return applyWith(ctx, cfg, inheritance{})
}

// applyWith is Apply for a bond that is about to get an inheritance back.
func applyWith(ctx context.Context, cfg Config, former inheritance) ([]Change, Undo, error) {
	before, err := readStatus(cfg.Name)
	if err != nil {
		return nil, Undo{}, err
	}
	actual, err := observe(cfg.Name)
	var done []Change
	undo := Undo{bond: cfg.Name, active: before.Active, options: actual.Options}
	for round := 1; err == nil; round++ {
		var changes []Change
		changes, _, err = nextWith(cfg, former)
		switch {
		case err != nil:
		case len(changes) == 0:
			return done, undo, nil
		case round > maxRounds:
			err = fmt.Errorf("a change did not take effect: %s", changes[0])
		default:
			err = undo.execute(ctx, changes)
			done = append(done, changes...)
		}
	}
	return nil, Undo{}, errors.Join(fmt.Errorf("bond %s: %w", cfg.Name, err), undo.Run())
}

// Next observes a bond and returns the changes that it needs. If vipd only monitors the bond, skipped says why. If the
// state of the host conflicts with the configuration, the error lists the conflicts.
func Next(cfg Config) (changes []Change, skipped string, err error) {
	return nextWith(cfg, inheritance{})
}

func nextWith(cfg Config, former inheritance) (changes []Change, skipped string, err error) {
	actual, err := observe(cfg.Name, cfg.MemberNames()...)
	if err != nil {
		return nil, "", err
	}
	actual.former = former
	return next(cfg, actual)
}

func next(cfg Config, actual Actual) (changes []Change, skipped string, err error) {
	if reason := skipReason(cfg, actual); reason != "" {
		return nil, reason, nil
	}
	for _, p := range check(cfg, actual) {
		err = errors.Join(err, p)
	}
	if err != nil {
		return nil, "", err
	}
	return plan(cfg, actual), "", nil
}
