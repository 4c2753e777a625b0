package hook

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"vipd/cluster/internal/clustertest"
	"vipd/cluster/loop"
	"vipd/vip"
	"vipd/vip/iproute"
)

// The host has the routes of the served groups. A route that the kernel refuses concerns only its own group.
func TestRoutesFollowTheServedGroups(t *testing.T) {
	route := func(prefix, link string) []iproute.Route {
		return []iproute.Route{{To: netip.MustParsePrefix(prefix), Hops: []iproute.Hop{{Interface: link}}}}
	}
	web := clustertest.Group("web", "10.0.0.1/24")
	web.Routes = route("10.9.0.0/16", "eth0")
	web.Rules = []iproute.Rule{{From: netip.MustParsePrefix("10.0.0.1/32"), Table: 100, Priority: 5}}
	db := clustertest.Group("db", "10.0.0.2/24")
	db.Routes = route("10.8.0.0/16", "eth1")
	const ofWeb, ofDB = "10.9.0.0/16 dev eth0, from 10.0.0.1 table 100 priority 5", "10.8.0.0/16 dev eth1"

	for kept, atTheEnd := range map[bool]string{false: "", true: ofWeb} {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t, web, db)
			installed := "the previous process's"
			refused := "10.9.0.0/16 dev eth0"
			setRoutes := func(routes []iproute.Route, rules []iproute.Rule) (vip.RouteOutcome, error) {
				s.mu.Lock()
				defer s.mu.Unlock()
				outcome := vip.RouteOutcome{Routes: map[int]error{}}
				var texts []string
				for i, r := range routes {
					texts = append(texts, r.String())
					if r.String() == refused {
						outcome.Routes[i] = errors.New("file exists")
					}
				}
				for _, r := range rules {
					texts = append(texts, r.String())
				}
				installed = strings.Join(texts, ", ")
				return outcome, nil
			}
			expect := func(when, want string) {
				t.Helper()
				synctest.Wait()
				s.locked(func() { clustertest.Diff(t, "routes "+when, want, installed) })
			}
			routes := NewRoutes(RoutesOptions{
				Node: "a", Log: clustertest.Quiet(), Replica: s.raft, Holder: s, SetRoutes: setRoutes,
				KeptForRestart: func() bool { return kept }, HostChanged: new(loop.Topic), StatusChanged: new(loop.Topic),
			})
			ctx, cancel := context.WithCancel(t.Context())
			go func() { _ = routes.Run(ctx) }()

			expect("before the served groups are known", "the previous process's")
			s.serve("db")
			expect("of one group", ofDB)
			s.serve("web", "db")
			expect("of both groups", ofDB+", "+ofWeb)
			status := routes.Status()
			if len(status) != 1 || status[0].Subject != "web" || status[0].Detail != "route "+refused+": file exists" {
				t.Errorf("conditions: %v", status)
			}
			s.locked(func() { refused = "" })
			time.Sleep(2 * routeRetryInterval)
			clustertest.Diff(t, "conditions after a retry", 0, len(routes.Status()))
			s.serve("web")
			cancel()
			expect("at the end", atTheEnd)
		})
	}
}
