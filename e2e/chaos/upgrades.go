package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// upgradeWay is how a daemon is replaced. The new binary is always installed first, as with a package upgrade.
type upgradeWay int

const (
	byRestart       upgradeWay = 1 + iota
	byRestartOnHold            // The VIPs stay on the node.
	byKill                     // The old daemon is killed with SIGKILL.
	killedMidway               // The new daemon is killed during its startup, and started again.
	upgradeWays     = killedMidway
)

// downgradeWay is how the newer daemon ends before the older one is started.
type downgradeWay int

const (
	afterStop downgradeWay = 1 + iota
	afterKill
	downgradeWays = afterKill
)

// tooOldMessage is the last message of an older vipd that cannot run with the cluster's data.
const tooOldMessage = "this vipd is too old for its cluster"

// releases tracks which version of vipd the nodes run.
type releases struct {
	// upgrade is true if the run upgrades the nodes to the simulated future release.
	upgrade bool

	mu       sync.Mutex
	raised   time.Duration // when the cluster began to use the new command version, or 0
	attempts []attempt
}

// attempt is the result of starting the older vipd on the data of the newer one.
type attempt struct {
	Node    string        `json:"node"`
	At      time.Duration `json:"at_ns"`
	Outcome string        `json:"outcome"`
	Wrong   bool          `json:"wrong,omitempty"` // whether the result is a violation
}

// upgrade replaces a node's vipd with the next release.
func upgrade(ctx context.Context, a *arena, f Fault) error {
	n := a.Node(f.Target)
	if err := n.Upgrade(ctx); err != nil {
		return err
	}
	switch upgradeWay(f.Value) {
	case byRestartOnHold:
		return a.terminateUnderHold(ctx, n)
	case byKill:
		return a.kill(ctx, n)
	case killedMidway:
		// Derive the moment from the schedule, so that it falls anywhere between process start and the first lease.
		return errors.Join(a.terminate(ctx, n), a.killStarting(ctx, n, f.At%(400*ms)))
	default:
		return a.terminate(ctx, n)
	}
}

// killStarting starts a daemon and kills it after a delay.
func (a *arena) killStarting(ctx context.Context, n *harness.Node, delay time.Duration) error {
	if err := a.revive(ctx, n); err != nil {
		return err
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	return a.kill(ctx, n)
}

// upgraded makes a node run the newer vipd, whichever version it runs now.
func upgraded(ctx context.Context, a *arena, f Fault) error {
	n := a.Node(f.Target)
	if err := n.Upgrade(ctx); err != nil {
		return err
	}
	if s, err := n.Status(ctx); err == nil && s.Version != harness.NextVersion {
		if err := a.terminate(ctx, n); err != nil {
			return err
		}
	}
	return a.revive(ctx, n)
}

// downgrade starts the older vipd on the data of the newer one. The daemon must work as long as it can read the log.
// Otherwise it must say so and exit.
func downgrade(ctx context.Context, a *arena, f Fault) error {
	n := a.Node(f.Target)
	result := attempt{Node: n.Name, At: a.since()}
	raised := a.releases.isRaised()
	stop := a.terminate
	if downgradeWay(f.Value) == afterKill {
		stop = a.kill
	}
	if err := errors.Join(stop(ctx, n), n.Downgrade(ctx)); err != nil {
		return err
	}
	result.Outcome, result.Wrong = outcome(a.startEarlier(ctx, n), !n.Running(), raised, n.Log(4<<10))
	a.releases.add(result)
	a.printf("the older vipd on %s: %s", n, result.Outcome)
	return nil
}

// startEarlier starts a node's daemon and waits for its lease. The error says why it got none.
func (a *arena) startEarlier(ctx context.Context, n *harness.Node) error {
	if err := n.Start(ctx); err != nil {
		return err
	}
	ended := false
	err := harness.Await(ctx, n.Name+" has a lease or exits", func(ctx context.Context) error {
		ended = !n.Running()
		if ended {
			return nil
		}
		s, err := n.Status(ctx)
		if err == nil && !s.Quorum {
			err = errors.New("no lease")
		}
		return err
	})
	if ended {
		return errors.New("the daemon exited")
	}
	return err
}

// outcome describes the result of starting the older vipd, and reports whether that result is a violation.
func outcome(err error, ended, raised bool, log string) (text string, wrong bool) {
	message := lastLine(log)
	switch {
	case ended:
		if strings.Contains(message, tooOldMessage) {
			return "refused: too old for its cluster", false
		}
		return "exited: " + message, true
	case err != nil:
		return fmt.Sprintf("undecided when the fault ended: %.200s", err), false
	case raised:
		return "served, although it cannot read the cluster's commands", true
	default:
		return "served", false
	}
}

func (r *releases) add(result attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempts = append(r.attempts, result)
}

func (r *releases) isRaised() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.raised > 0
}

// followRaise waits until the cluster's history shows that all members support the new command version.
func (a *arena) followRaise(ctx context.Context) {
	tick := time.NewTicker(500 * ms)
	defer tick.Stop()
	for !a.releases.isRaised() {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// Errors are retried on the next tick.
		_ = a.lookForRaise(ctx)
	}
}

func (a *arena) lookForRaise(ctx context.Context) error {
	callCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c, err := a.anyMember(callCtx)
	if err != nil {
		return err
	}
	version := fmt.Sprintf("version %d,", harness.NextCommands)
	onEvent := func(e *state.Event, _ bool) error {
		if e.Kind == state.EventVersion && strings.Contains(e.Reason, version) && !a.releases.isRaised() {
			a.releases.mu.Lock()
			a.releases.raised = a.since()
			a.releases.mu.Unlock()
			a.printf("the cluster uses %s", e.Reason)
		}
		return nil
	}
	_, err = api.Call(callCtx, c, api.EventsRequest{Since: time.Now().Add(-time.Minute), Each: onEvent})
	return err
}

// allUpgraded returns nil if every node runs the newer vipd and the cluster uses its command version.
func (a *arena) allUpgraded(ctx context.Context) error {
	for _, n := range a.Nodes {
		s, err := n.Status(ctx)
		switch {
		case err != nil:
			return err
		case s.Version != harness.NextVersion:
			return fmt.Errorf("%s runs the older vipd", n)
		case s.Commands == nil || s.Commands.Version != harness.NextCommands || len(s.Commands.Behind) > 0:
			return fmt.Errorf("command versions on %s = %+v", n, s.Commands)
		}
	}
	if !a.releases.isRaised() {
		return errors.Join(errors.New("the history has no event for the new command version"), a.lookForRaise(ctx))
	}
	return nil
}

// upgradeRest upgrades the nodes that the schedule did not reach, for example because the run was interrupted.
func (a *arena) upgradeRest(ctx context.Context) error {
	if !a.releases.upgrade {
		return nil
	}
	var errs []error
	for _, n := range a.Nodes {
		errs = append(errs, upgraded(ctx, a, Fault{Target: n.Name}))
	}
	return errors.Join(errs...)
}

// verdict checks the upgrades and downgrades. err is the final result of allUpgraded.
func (r *releases) verdict(err error, now time.Duration) Verdict {
	v := Verdict{Guarantee: "a rolling upgrade succeeds, and downgrades work only until it is complete"}
	count := map[string]int{}
	for _, result := range r.attempts {
		if result.Wrong {
			text := fmt.Sprintf("the older vipd on %s at %.1f s: %s", result.Node, result.At.Seconds(), result.Outcome)
			v.Findings = append(v.Findings, Finding{result.At, text})
			continue
		}
		kind, _, _ := strings.Cut(result.Outcome, " when")
		count[kind]++
	}
	if err != nil {
		v.Findings = append(v.Findings, Finding{now, err.Error()})
	}
	text := fmt.Sprintf("new commands allowed since %.1f s", r.raised.Seconds())
	for _, kind := range slices.Sorted(maps.Keys(count)) {
		text += fmt.Sprintf("; downgrades: %d %s", count[kind], kind)
	}
	return v.withSummary("%s", text)
}
