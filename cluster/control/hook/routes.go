package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"vipd/cluster/condition"
	"vipd/cluster/core/consensus"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
	"vipd/vip"
	"vipd/vip/iproute"
)

const (
	// routeCheckInterval is how often installed routes are verified. The kernel removes the routes of a link that goes
	// down, and sends no notification for IPv4.
	routeCheckInterval = 20 * time.Second
	routeRetryInterval = 2 * time.Second
)

// RoutesOptions configure [Routes].
type RoutesOptions struct {
	Node    string // the name of this node
	Log     *slog.Logger
	Replica consensus.Replica
	Holder  Holder
	// SetRoutes replaces all of vipd's routes and rules on the host, like [vip.SetRoutes].
	SetRoutes func([]iproute.Route, []iproute.Rule) (vip.RouteOutcome, error)
	// KeptForRestart reports whether the addresses stay on the host when the daemon exits.
	KeptForRestart func() bool
	// HostChanged is notified when the host's interfaces or addresses change, or when one of vipd's routes or rules is
	// removed.
	HostChanged *loop.Topic
	// StatusChanged is notified when the result of [Routes.Status] changes.
	StatusChanged *loop.Topic
}

// Routes installs the routes and rules of the groups that this node serves, and removes all others of vipd.
type Routes struct {
	opts        RoutesOptions
	wake        chan struct{}
	hostChanged chan struct{}

	mu       sync.Mutex
	problems map[string]string // by group
}

// NewRoutes returns a Routes that changes nothing before Run.
func NewRoutes(opts RoutesOptions) *Routes {
	// hostChanged subscribes first, so that it has received by the time that wake does.
	r := &Routes{opts: opts, hostChanged: loop.Subscribe(opts.HostChanged)}
	// `ip route flush` repeats until no route is left, so a removed route is restored a moment later.
	r.wake = loop.Subscribe(opts.HostChanged.Later(), opts.Holder.ActiveChanged(), opts.Replica.Commits().Later())
	return r
}

// Run maintains the routes until ctx ends. It then removes them, unless they are kept for a restart.
func (r *Routes) Run(ctx context.Context) error {
	var applied routeSet
	var nextCheck time.Time
	loop.Run(ctx, r.wake, func() time.Duration {
		active := r.opts.Holder.Active()
		if active.Groups == nil {
			return time.Hour // the routes of a previous process stay until the fate of its addresses is decided
		}
		wanted := routesOf(r.opts.Replica.View(), active.Groups)
		if loop.Woken(r.hostChanged) || !time.Now().Before(nextCheck) || !reflect.DeepEqual(applied, wanted) {
			applied = wanted
			nextCheck = time.Now().Add(r.apply(wanted))
		}
		return time.Until(nextCheck)
	})
	if !r.opts.KeptForRestart() {
		r.apply(routeSet{})
	}
	return nil
}

// Status returns a condition for each group that lacks some of its routes or rules.
func (r *Routes) Status() []condition.Condition {
	r.mu.Lock()
	defer r.mu.Unlock()
	return conditionsOf(condition.RoutesMissing, r.opts.Node, r.problems)
}

// apply installs a set of routes and rules, and returns the time until it should be applied again.
func (r *Routes) apply(set routeSet) time.Duration {
	outcome, err := r.opts.SetRoutes(set.routes, set.rules)
	err = errors.Join(err, outcome.Stuck)
	if err != nil {
		r.opts.Log.Error("cannot update routes and rules", "error", err)
	}
	if outcome.Added+outcome.Removed > 0 {
		r.opts.Log.Info("routes and rules changed", "added", outcome.Added, "removed", outcome.Removed)
	}
	problems := map[string]string{}
	for i, err := range outcome.Routes {
		problems[set.routeGroups[i]] = fmt.Sprintf("route %v: %v", set.routes[i], err)
	}
	for i, err := range outcome.Rules {
		problems[set.ruleGroups[i]] = fmt.Sprintf("rule %v: %v", set.rules[i], err)
	}
	r.setProblems(problems)

	switch {
	case err != nil || len(problems) > 0:
		return routeRetryInterval
	case len(set.routes)+len(set.rules) > 0:
		return routeCheckInterval
	}
	return time.Hour
}

func (r *Routes) setProblems(problems map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if maps.Equal(r.problems, problems) {
		return
	}
	r.problems = problems
	for _, group := range slices.Sorted(maps.Keys(problems)) {
		r.opts.Log.Warn("serving a group without all of its routes", "group", group, "problem", problems[group])
	}
	r.opts.StatusChanged.Notify()
}

// routeSet is a list of routes and rules, with the name of the group that each belongs to.
type routeSet struct {
	routes      []iproute.Route
	routeGroups []string
	rules       []iproute.Rule
	ruleGroups  []string
}

func routesOf(view *state.State, groups map[string]uint64) routeSet {
	var set routeSet
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := view.Groups[name]
		if g == nil {
			continue
		}
		for _, route := range g.Routes {
			set.routes = append(set.routes, route)
			set.routeGroups = append(set.routeGroups, name)
		}
		for _, rule := range g.Rules {
			set.rules = append(set.rules, rule)
			set.ruleGroups = append(set.ruleGroups, name)
		}
	}
	return set
}
