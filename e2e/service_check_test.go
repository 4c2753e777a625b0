package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cluster/core/state"
	"vipd/e2e/harness"
)

// serveHTTP runs a web server on port 80 of a node's host until the returned function is called.
func (s *scenario) serveHTTP(n *harness.Node) (stop func()) {
	s.Helper()
	var listener net.Listener
	s.Must(n.Host.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":80")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ReadTimeout: waitTimeout}
	go func() { _ = server.Serve(listener) }()
	stop = func() { _ = server.Close() }
	s.Cleanup(stop)
	return stop
}

func (s *scenario) awaitCondition(at *harness.Node, code condition.Code, subject string) {
	s.Helper()
	s.Await(fmt.Sprintf("%s reports %s", at, code), func(context.Context) error {
		if conditions := s.status(at).Conditions; !conditions.Has(code, subject) {
			return fmt.Errorf("conditions = %v", conditions)
		}
		return nil
	})
}

// A check of the virtual IP finds the two faults that no probe of the address can: a standby's firewall that lacks the
// service's port, and a service that has died.
func TestServiceCheck(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	holder, standby := s.Nodes[0], s.Nodes[1]
	stopService := s.serveHTTP(holder)
	s.serveHTTP(standby)
	site := state.Check{
		Name: "site", HTTP: &state.HTTPCheck{URL: "http://" + web4.String() + "/", Status: http.StatusOK},
		About: state.AboutService, Interval: 200 * time.Millisecond, Timeout: time.Second, Rise: 1, Fall: 1,
	}
	g := harness.Group("web", web4.String()+"/24")
	g.Nodes = []string{holder.Name, standby.Name}
	g.Priorities = map[string]int{holder.Name: 110}
	g.Preempt = false // The drill itself has to bring the group back.
	g.Checks = []state.CheckUse{{Name: site.Name}}
	_, err := api.Call(s.Wait(), holder.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{site}})
	s.Must(err)
	s.Must(s.AwaitHolder(s.Wait(), "web", holder))
	s.awaitCheck(site.Name, standby, "ok")

	s.nft(standby, `table inet site {
		chain input { type filter hook input priority 0; iifname eth0 tcp dport 80 reject with tcp reset; }
	}`)
	s.Await("a drill is possible", func(ctx context.Context) error {
		_, err := api.Call(ctx, standby.Client, api.DrillPlanRequest{Group: "web"})
		return err
	})
	result, err := api.Call(s.Wait(), standby.Client, api.DrillRequest{Group: "web"})
	s.Must(err)
	if result.Passed || result.Groups[0].Downtime != 0 || !result.Conditions.Has(condition.ServiceUnreachable, "web") {
		s.Errorf("a drill with the port closed on the standby: %+v", result)
	}
	s.Must(s.AwaitHolder(s.Wait(), "web", holder))
	s.awaitCondition(holder, condition.ServiceFailed, "web")
	if tolerance := s.status(holder).FaultTolerance; tolerance.Nodes != 0 {
		s.Errorf("after that drill, the fault tolerance is %+v", tolerance)
	}
	s.Await("the history has the time on the standby as downtime, which ends soon after the silence", func(context.Context) error {
		events := s.history(holder)
		endsEarly := func(e state.Event) bool {
			return e.EndsOutage() && e.Duration > 2*time.Second && e.Duration < 5*time.Second
		}
		if !slices.ContainsFunc(events, endsEarly) {
			return fmt.Errorf("events = %+v", events)
		}
		return nil
	})

	s.nft(standby, "delete table inet site")
	stopService()
	s.Must(s.AwaitHolder(s.Wait(), "web", standby))
	s.Must(s.AwaitGroup(s.Wait(), "web", "is served", func(g api.GroupStatus) bool { return g.State == api.GroupServing }))
}

// The standby's firewall drops the service's port, which a client notices only when its check times out. The takeover must
// not be recorded as the end of the outage meanwhile.
func TestTakeoverThatClientsCannotReach(t *testing.T) {
	t.Parallel()
	s := formCluster(t, 3)
	holder, standby := s.Nodes[0], s.Nodes[1]
	s.serveHTTP(holder)
	s.serveHTTP(standby)
	site := state.Check{
		Name: "site", HTTP: &state.HTTPCheck{URL: "http://" + web4.String() + "/", Status: http.StatusOK},
		About: state.AboutService, Interval: 200 * time.Millisecond, Timeout: 2 * time.Second, Rise: 1, Fall: 1,
	}
	g := harness.Group("web", web4.String()+"/24")
	g.Nodes = []string{holder.Name, standby.Name}
	g.Priorities = map[string]int{holder.Name: 110}
	g.Checks = []state.CheckUse{{Name: site.Name}}
	_, err := api.Call(s.Wait(), holder.Client, api.ApplyRequest{Groups: []state.Group{g}, Checks: []state.Check{site}})
	s.Must(err)
	s.Must(s.AwaitHolder(s.Wait(), "web", holder))
	// Downtime counts from the last time that the service worked, and is unknown if the standby has never seen it work.
	s.awaitCheck(site.Name, holder, "ok")
	s.nft(standby, "table inet site { chain input { type filter hook input priority 0; iifname eth0 tcp dport 80 drop; }; }")
	s.Await("the group can be moved", func(ctx context.Context) error {
		_, err := api.Call(ctx, standby.Client, api.MoveRequest{Group: "web", Node: standby.Name})
		return err
	})
	s.awaitCondition(standby, condition.ServiceUnreachable, "web")
	s.nft(standby, "delete table inet site")

	s.Await("the history has the time on the standby as downtime", func(context.Context) error {
		events := s.history(holder)
		for _, e := range events {
			if e.Node == standby.Name && e.Group == "web" && e.From != "" && e.Duration > 0 && e.Duration < site.Timeout {
				s.Fatalf("clients never reached the standby, but the history has %+v", e)
			}
		}
		if !slices.ContainsFunc(events, func(e state.Event) bool { return e.EndsOutage() && e.Duration > site.Timeout }) {
			return fmt.Errorf("events = %+v", events)
		}
		return nil
	})
}
