package bond

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// UseStore makes the Monitor remember which configurations worked and which were rolled back. Call it before Build,
// Restore and Apply.
func (m *Monitor) UseStore(store Store) { m.store = store }

// Build creates or changes the bonds of the node file when the daemon starts. If Apply has rolled back exactly this
// configuration, Build uses the last working one instead.
//
// If a bond exists but cannot be changed as configured, Links reports the problem: the host may depend on that bond for
// its network. If a bond does not exist and cannot be created, Build returns the error.
func (m *Monitor) Build(ctx context.Context, configs []Config) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.set(configs)
	stored, err := m.store.load()
	if err != nil {
		m.log.Warn("cannot read the last working bond configuration", "error", err)
	}
	worked := true
	if stored.isRejected(configs) {
		const problem = "this configuration was rolled back, so the last working one is in use; " +
			"correct the node file or the network, then run `vipctl bond apply`"
		for _, c := range configs {
			m.setProblem(c.Name, problem)
		}
		configs = stored.Working
		worked = false
	}
	m.awaitForeign(ctx, configs)
	joining := aboutToJoin(configs)
	for _, c := range configs {
		_, _, err := m.apply(ctx, c, func(string) {})
		if err == nil {
			continue
		}
		status, readErr := m.reader.status(c.Name)
		if readErr != nil || status.Kind != "bond" {
			return errors.Join(fmt.Errorf("build the bonds of the node file: %w", err), readErr)
		}
		m.setProblem(c.Name, err.Error())
		worked = false
	}
	m.warnUnsaved(m.store.setInherited(configs, joining))
	if worked {
		m.warnUnsaved(m.store.setWorking(configs))
		m.warnUnlisted(configs)
	}
	return m.Refresh()
}

// foreignTimeout is how long Build waits for other programs to create their bonds. Network managers report that they have started
// before they have done that.
const foreignTimeout = 20 * time.Second

// awaitForeign waits for the bonds that other programs created last time. If one does not appear, its program has probably been told to
// leave it to vipd, and the host needs it all the same.
func (m *Monitor) awaitForeign(ctx context.Context, configs []Config) {
	ctx, cancel := context.WithTimeout(ctx, foreignTimeout)
	defer cancel()
	inherited, _ := m.store.inherited() // apply reports the same error.
	for _, c := range configs {
		for inherited[c.Name].Foreign && len(c.Members) > 0 && ctx.Err() == nil {
			// With `manage: true`, vipd would otherwise add the members that the program is still activating.
			if status, err := m.reader.status(c.Name); err != nil || (status.Exists && (!c.Manage || len(aboutToJoin([]Config{c})) == 0)) {
				break
			}
			time.Sleep(10 * awaitInterval)
		}
	}
}

// Restore creates the missing bonds of the last working configuration. It needs no node file. Existing bonds are left
// alone, so Restore is harmless while a daemon is running. So are the bonds of other programs, which start later at boot.
func (m *Monitor) Restore(ctx context.Context) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	stored, err := m.store.load()
	errs := []error{err}
	inherited, _ := m.store.inherited() // apply reports the same error.
	for _, c := range stored.Working {
		status, err := m.reader.status(c.Name)
		if err == nil && !status.Exists && !inherited[c.Name].Foreign {
			_, _, err = m.apply(ctx, c, func(string) {})
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("restore the last working bonds: %w", err)
	}
	return nil
}

func (m *Monitor) setProblem(bond, problem string) {
	m.log.Error("a bond differs from the node file", "bond", bond, "error", problem)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.problems[bond] = problem
}

// warnUnsaved logs an error of the store. A failing disk is no reason to refuse a change of the network.
func (m *Monitor) warnUnsaved(err error) {
	if err != nil {
		m.log.Warn("cannot save the bond configuration for the next boot", "error", err)
	}
}

// set replaces the configurations of the node file's bonds.
func (m *Monitor) set(configs []Config) {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.configs)
	clear(m.problems)
	for _, c := range configs {
		m.configs[c.Name] = c
	}
}

// PlannedBond is the planned or executed change of one bond.
type PlannedBond struct {
	Bond    string   `json:"bond"`
	Changes []string `json:"changes"`           // in order; empty if the bond matches its configuration
	Skipped string   `json:"skipped,omitempty"` // why vipd leaves the bond alone
	Problem string   `json:"problem,omitempty"` // why the configuration cannot be applied
}

// PlanAll returns what Apply would do. It changes nothing.
func PlanAll(configs []Config) []PlannedBond {
	steps := make([]PlannedBond, 0, len(configs))
	for _, c := range configs {
		changes, skipped, err := Next(c)
		step := PlannedBond{Bond: c.Name, Changes: texts(changes), Skipped: skipped}
		if err != nil {
			step.Problem = err.Error()
		}
		steps = append(steps, step)
	}
	return append(steps, HostLinks.unlisted(configs)...)
}

// lostAtBoot describes a bond that vipd has created, and that the node file no longer lists with its members.
const lostAtBoot = "vipd created this bond, but will not create it at the next boot; " +
	"add it to the node file again, or make sure that another program configures the network"

// unlisted returns a step for each bond that vipd has created and no configuration builds. Such a bond keeps working until the next
// boot, so nothing else would tell the operator.
func (r LinkReader) unlisted(configs []Config) (steps []PlannedBond) {
	all, _ := r.All() // Refresh reports the same error.
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name].Ours && !slices.ContainsFunc(configs, func(c Config) bool { return c.Name == name && len(c.Members) > 0 }) {
			steps = append(steps, PlannedBond{Bond: name, Changes: []string{}, Skipped: name + ": " + lostAtBoot})
		}
	}
	return steps
}

// warnUnlisted logs the result of unlisted, and returns it.
func (m *Monitor) warnUnlisted(configs []Config) []PlannedBond {
	steps := m.reader.unlisted(configs)
	for _, step := range steps {
		m.log.Warn("a bond is missing from the node file", "bond", step.Bond, "error", lostAtBoot)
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

// Apply changes all bonds as configured, or none, and reports each change to progress. It then calls confirm. If that
// returns an error, all changes are rolled back, and Build does not apply this configuration either.
func (m *Monitor) Apply(
	ctx context.Context, configs []Config, progress func(string), confirm func() error,
) ([]PlannedBond, error) {
	if !m.changing.TryLock() {
		return nil, errors.New("another bond change is in progress; try again when it has finished")
	}
	defer m.changing.Unlock()
	var steps []PlannedBond
	var undo []Undo
	joining := aboutToJoin(configs)
	for _, c := range configs {
		step, rollback, err := m.apply(ctx, c, progress)
		if err != nil {
			return nil, errors.Join(err, m.undo(undo))
		}
		steps = append(steps, step)
		undo = append(undo, rollback)
	}
	if slices.ContainsFunc(steps, func(s PlannedBond) bool { return len(s.Changes) > 0 }) {
		m.refreshOrWarn()
		// Save the rejection first, in case the operator resets the host while it is unreachable.
		m.warnUnsaved(m.store.setRejected(configs))
		if err := confirm(); err != nil {
			return nil, errors.Join(err, m.undo(undo))
		}
	}
	m.set(configs)
	m.warnUnsaved(m.store.setInherited(configs, joining))
	return append(steps, m.warnUnlisted(configs)...), errors.Join(m.keep(configs), m.Refresh())
}

// keep records that a configuration works. It fails only if the next start would undo that configuration.
func (m *Monitor) keep(configs []Config) error {
	err := m.store.setWorking(configs)
	if err == nil {
		return nil
	}
	if stored, _ := m.store.load(); stored.isRejected(configs) { // A store that cannot be read rejects nothing.
		return fmt.Errorf("the bonds have been changed, but the next start of vipd would undo that; "+
			"run `vipctl bond apply` again when the disk works: %w", err)
	}
	m.warnUnsaved(err)
	return nil
}

func (m *Monitor) apply(ctx context.Context, c Config, progress func(string)) (PlannedBond, Undo, error) {
	_, skipped, _ := Next(c) // Apply returns the same error
	before, _ := m.reader.status(c.Name)
	var former inheritance
	if !before.Exists {
		inherited, err := m.store.inherited()
		m.warnUnrestored(c.Name, err)
		former = inherited[c.Name]
	}
	changes, undo, err := applyWith(ctx, c, former)
	if err == nil && len(changes) > 0 {
		m.warnUnrestored(c.Name, former.restore(c))
	}
	step := PlannedBond{Bond: c.Name, Changes: texts(changes), Skipped: skipped}
	for _, text := range step.Changes {
		m.log.Info("bond changed", "bond", c.Name, "change", text)
		progress(c.Name + ": " + text)
	}
	return step, undo, err
}

// aboutToJoin returns the members of some configurations that are in no bond yet.
func aboutToJoin(configs []Config) (links []Link) {
	for _, c := range configs {
		actual, _ := observe(c.Name, c.MemberNames()...) // Apply returns the same error.
		for _, name := range c.MemberNames() {
			if l := actual.Links[name]; l.exists() && l.Master == "" {
				links = append(links, l)
			}
		}
	}
	return links
}

// warnUnrestored logs why a new bond lacks some of what it had inherited before the host was booted.
func (m *Monitor) warnUnrestored(bond string, err error) {
	if err != nil {
		m.log.Warn("cannot restore everything that a bond took over from its members", "bond", bond, "error", err)
	}
}

// undo rolls back the changes to several bonds, in reverse order.
func (m *Monitor) undo(changes []Undo) error {
	var errs []error
	for _, u := range slices.Backward(changes) {
		for _, text := range texts(u.Changes) {
			m.log.Info("rolling back bond change", "bond", u.bond, "change", text)
		}
		errs = append(errs, u.Run())
	}
	m.refreshOrWarn()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("undo the changes: %w", err)
	}
	return nil
}

// refreshOrWarn is Refresh for callers that cannot return an error.
func (m *Monitor) refreshOrWarn() {
	if err := m.Refresh(); err != nil {
		m.log.Warn("cannot read the state of the links", "error", err)
	}
}

// Failover makes a member of a bond the active one.
func (m *Monitor) Failover(name, member string) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	before, err := m.reader.status(name)
	if err != nil {
		return err
	}
	if err := Failover(name, member); err != nil {
		return err
	}
	m.mu.Lock()
	m.record(name, fmt.Sprintf("manual failover from %s to %s", orNone(before.Active), member))
	m.mu.Unlock()
	return m.Refresh()
}
