package hold

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"vipd/cluster/health"
	"vipd/cluster/internal/clustertest"
	"vipd/cluster/internal/parttest"
	"vipd/cluster/lease"
	"vipd/cluster/machine"
	"vipd/vip"
	"vipd/vip/iproute"
)

// fakeRouter records its calls, and refuses some.
type fakeRouter struct {
	machine.Kernel
	mu      sync.Mutex
	refuses map[string]bool // routes
	told    []string
}

func (f *fakeRouter) SetRoutes(routes []iproute.Route, rules []iproute.Rule) (vip.RouteOutcome, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := vip.RouteOutcome{Routes: map[int]error{}}
	var list []string
	for i, r := range routes {
		text := r.String()
		if list = append(list, text); f.refuses[text] {
			out.Routes[i] = errors.New("in the way")
		}
	}
	for _, r := range rules {
		list = append(list, r.String())
	}
	f.told = append(f.told, strings.Join(list, ", "))
	return out, nil
}

func (f *fakeRouter) last() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.told) == 0 {
		return "nothing was said"
	}
	return f.told[len(f.told)-1]
}

// There are no routes before the active groups are known, then those of the active groups, and none in the end. A refused
// route is a problem of its group alone.
func TestRoutesFollowTheAddresses(t *testing.T) {
	view := clustertest.ClusterOf(t, "a")
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Routes = []iproute.Route{{To: netip.MustParsePrefix("10.9.0.0/16"), Hops: []iproute.Hop{{Interface: "eth0"}}}}
	web.Rules = []iproute.Rule{{From: netip.MustParsePrefix("10.0.0.1/32"), Table: 100, Priority: 5}}
	db := clustertest.Group("db", "10.0.0.2/24")
	db.Routes = []iproute.Route{{To: netip.MustParsePrefix("10.8.0.0/16"), Hops: []iproute.Hop{{Interface: "eth1"}}}}
	view = clustertest.Grow(t, view, clustertest.Groups(web, db))

	b, router := parttest.Base(view), &fakeRouter{refuses: map[string]bool{"10.9.0.0/16 dev eth0": true}}
	p := NewRouteReconciler(b, lease.NewGate(b.Clock, &clustertest.KernelFence{}, b.Log), router)
	ctx, end := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	hold := func(want string, names ...string) {
		t.Helper()
		now := ActiveGroups{Groups: map[string]uint64{}}
		for _, name := range names {
			now.Groups[name] = 1
		}
		p.SetActive(now)
		clustertest.Eventually(t, fmt.Sprintf("%q is said", want), func() bool { return router.last() == want })
	}
	hold("")
	hold("10.8.0.0/16 dev eth1", "db")
	hold("10.8.0.0/16 dev eth1, 10.9.0.0/16 dev eth0, from 10.0.0.1 table 100 priority 5", "web", "db")
	problems := func() map[string]string {
		var report health.Report
		p.AddTo(&report)
		return report.RouteProblems
	}
	clustertest.Eventually(t, "a problem is told", func() bool { return len(problems()) == 1 })
	clustertest.Diff(t, "problems", map[string]string{"web": "route 10.9.0.0/16 dev eth0: in the way"}, problems())
	router.mu.Lock()
	router.refuses = nil
	router.mu.Unlock()
	clustertest.Eventually(t, "it was tried again", func() bool { return problems() == nil })
	hold("10.9.0.0/16 dev eth0, from 10.0.0.1 table 100 priority 5", "web")
	end()
	clustertest.Check(t, clustertest.Await(t, "the end", done))
	clustertest.Diff(t, "at the end", "", router.last())
	p.fence.KeepForRestart()
	clustertest.Check(t, p.Run(ctx))
	clustertest.Diff(t, "kept for a restart", "10.9.0.0/16 dev eth0, from 10.0.0.1 table 100 priority 5", router.last())
}
