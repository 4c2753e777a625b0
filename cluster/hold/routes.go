package hold

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vipd/cluster/health"
	"vipd/cluster/lease"
	"vipd/cluster/loop"
	"vipd/cluster/machine"
	"vipd/vip/iproute"
)

// The kernel removes routes with a link that goes down, so they are checked now and then. What it refused is tried
// again sooner.
const (
	routeInterval = 20 * time.Second
	routeRetry    = 2 * time.Second
)

// RouteReconciler gives this host the routes and rules of the groups that it is active for, and no others. It runs
// after the address reconciler, in a goroutine of its own: no other node waits for routes.
type RouteReconciler struct {
	health.Base
	fence  *lease.Gate
	kernel machine.Kernel
	wake   chan struct{}

	recheck  atomic.Bool // something may have changed on the host
	mu       sync.Mutex
	active   ActiveGroups
	problems map[string]string // by group
}

// NewRouteReconciler returns a RouteReconciler that has changed nothing yet.
func NewRouteReconciler(b health.Base, fence *lease.Gate, kernel machine.Kernel) *RouteReconciler {
	return &RouteReconciler{Base: b, fence: fence, kernel: kernel, wake: loop.Subscribe(b.Raft.Commits().Later())}
}

// SetActive says for which groups this node is active.
func (r *RouteReconciler) SetActive(now ActiveGroups) {
	r.mu.Lock()
	r.active = now
	r.mu.Unlock()
	loop.Wake(r.wake)
}

// wantedRoutes are the routes and rules that should be on this host, and the group of each.
type wantedRoutes struct {
	routes          []iproute.Route
	rules           []iproute.Rule
	routeOf, ruleOf []string
}

// Recheck compares the host with what is wanted, although that is the same as before.
func (r *RouteReconciler) Recheck() {
	r.recheck.Store(true)
	loop.Wake(r.wake)
}

// Run keeps the routes as they should be until ctx ends. Then it removes them, unless they stay for a restart.
func (r *RouteReconciler) Run(ctx context.Context) error {
	var last wantedRoutes
	var next time.Time // when they are set again in any case
	loop.Run(ctx, r.wake, func() time.Duration {
		want, known := r.wanted()
		if !known {
			return time.Hour
		}
		if r.recheck.Swap(false) || !time.Now().Before(next) || !reflect.DeepEqual(last, want) {
			last = want
			switch done := r.set(want); {
			case !done:
				next = time.Now().Add(routeRetry)
			case len(want.routeOf)+len(want.ruleOf) > 0:
				next = time.Now().Add(routeInterval)
			default:
				next = time.Now().Add(time.Hour)
			}
		}
		return time.Until(next)
	})
	if !r.fence.Kept() {
		r.set(wantedRoutes{})
	}
	return nil
}

// wanted returns what should be on this host. known is false before the first step of the address reconciler.
func (r *RouteReconciler) wanted() (w wantedRoutes, known bool) {
	r.mu.Lock()
	view, now := r.Raft.View(), r.active
	r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(now.Groups)) {
		g := view.Groups[name]
		if g == nil {
			continue
		}
		w.routes, w.routeOf = append(w.routes, g.Routes...), append(w.routeOf, slices.Repeat([]string{name}, len(g.Routes))...)
		w.rules, w.ruleOf = append(w.rules, g.Rules...), append(w.ruleOf, slices.Repeat([]string{name}, len(g.Rules))...)
	}
	return w, now.Groups != nil
}

// set gives the host the wanted routes and rules, and records what it refused. It returns false if that should be
// tried again.
func (r *RouteReconciler) set(want wantedRoutes) bool {
	out, err := r.kernel.SetRoutes(want.routes, want.rules)
	if err = errors.Join(err, out.Stuck); err != nil {
		r.Log.Error("cannot change this host's routes and rules", "error", err)
	}
	if out.Added+out.Removed > 0 {
		r.Log.Info("routes and rules changed", "added", out.Added, "removed", out.Removed)
	}
	problems := map[string]string{}
	for i, err := range out.Routes {
		problems[want.routeOf[i]] = fmt.Sprintf("route %v: %v", want.routes[i], err)
	}
	for i, err := range out.Rules {
		problems[want.ruleOf[i]] = fmt.Sprintf("rule %v: %v", want.rules[i], err)
	}
	r.mu.Lock()
	same := maps.Equal(r.problems, problems)
	r.problems = problems
	r.mu.Unlock()
	if !same {
		for _, name := range slices.Sorted(maps.Keys(problems)) {
			r.Log.Warn("a group is held without all of its routes", "group", name, "problem", problems[name])
		}
		r.Reports.Outdated.Notify()
	}
	return err == nil && len(problems) == 0
}

// AddTo adds to a report, by group, why some of its routes and rules are missing here.
func (r *RouteReconciler) AddTo(report *health.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	report.RouteProblems = health.FirstFew(r.problems)
}
